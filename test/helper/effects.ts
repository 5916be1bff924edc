/** Proves that each honoured option of a table has an effect. */
import * as assert from 'uvu/assert'

/**
 * `effects` has a row `[value, observe, with, without]` for each honoured option. `observe(given, context)` runs twice,
 * with `{ [name]: value }` and with `{}`, and must return `with` and `without`. All runs happen at the same time, so
 * each must use names of its own: `context.name` is unique. `prepare(tools)` gives the rest of the context, once.
 */
export function testEffects(test, { heading, rows }, prepare, effects) {
  const story = async (tools) => {
    const honoured = Object.keys(rows).filter((name) => rows[name].treatment === 'honoured')
    assert.equal(Object.keys(effects).sort(), honoured.sort())
    const context = await prepare(tools)
    const prove = async ([option, [value, observe, ...expected]], at) => {
      assert.not.equal(expected[0], expected[1])
      const run = async (given, turn) => observe(given, { ...context, name: `option-${at}-${turn}` })
      const seen = await Promise.all([{ [option]: value }, {}].map(run)).catch((error) => error.stack)
      return { seen: { option, seen }, expected: { option, seen: expected } }
    }
    const results = await Promise.all(Object.entries(effects).map(prove))
    assert.equal(
      results.map(({ seen }) => seen),
      results.map(({ expected }) => expected),
    )
  }
  test(`${heading.title}: each honoured option has its effect`, story, { deadlineMs: 60_000 })
}
