import * as assert from 'uvu/assert'
import { advertiseRetention } from '../../../node/network/presence/advertised-retention.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('presence')

test('a card says since when a peer keeps more than in an earlier run', async () => {
  const state = await openState(null)
  const runs: [rule: { maxAgeMs?: number; maxBytes?: number }, relaxedAt: number | undefined, since: number][] = [
    [{ maxAgeMs: 1_000, maxBytes: 2_000 }, undefined, 0],
    [{ maxAgeMs: 1_000, maxBytes: 1_000 }, undefined, 0],
    [{ maxAgeMs: 500, maxBytes: 1_500 }, 2, 2],
    [{ maxAgeMs: 500, maxBytes: 1_500 }, 2, 2],
    [{ maxBytes: 1_500 }, 4, 4],
    [{ maxBytes: 1_000 }, 4, 4],
  ]
  for (const [now, [rule, relaxedAt, since]] of runs.entries())
    assert.equal(await advertiseRetention(rule, { state, role: 'peer', now }), {
      rule: { ...rule, ...(relaxedAt && { relaxedAt }) },
      since,
    })
  await state.close()
})

test('a peer that removed by age alone has what is younger, and a command with its folder removes nothing', async () => {
  const state = await openState(null)
  await advertiseRetention({ maxAgeMs: 700 }, { state, role: 'peer', now: 1_000 })
  await advertiseRetention({}, { state, role: 'guest', now: 2_000 })
  const told = await advertiseRetention({ maxAgeMs: 3_000 }, { state, role: 'peer', now: 3_000 })
  assert.equal(told, { rule: { maxAgeMs: 3_000, relaxedAt: 2_300 }, since: 2_300 })
  const right = await advertiseRetention({}, { state, role: 'peer', now: 2_000 })
  assert.is(right.since, 2_000, 'where the clock was ahead')
  await state.close()
})

test('a rule of before that cannot be read is none', async () => {
  const state = await openState(null)
  await state.put('retention', Buffer.from('{'))
  assert.equal(await advertiseRetention({ maxBytes: 1 }, { state, role: 'peer', now: 1 }), {
    rule: { maxBytes: 1 },
    since: 1,
  })
  await state.close()
})

test.run()
