/** Seeds of linked meshes, and their judge. `node sim/mutant/seeds.ts FROM TO links` runs more, as does `short-links`. */
import * as assert from 'uvu/assert'
import { Ledger } from '../../sim/linked/ledger.ts'
import { runLinked } from '../../sim/linked/run.ts'
import { shares, suite } from '../helper/suite.ts'

const test = suite('linked')
const seeds = Array.from({ length: 24 }, (_, at) => at + 1)

for (const [tier, own] of shares(test, seeds, 4))
  for (const seed of own)
    tier(
      `seed ${seed} loses, repeats and reorders nothing`,
      async () => {
        const { violations, counts, faults } = await runLinked(seed)
        assert.equal(violations, [], [...violations, ...faults].join('\n'))
        assert.ok(counts.arrived > 100)
      },
      { deadlineMs: 180_000 },
    )

for (const [tier, own] of shares(test, [1, 2, 3, 4, 5, 6], 1))
  for (const seed of own)
    tier(
      `short seed ${seed} keeps each record and its schema through two paths and returning flows`,
      async () => {
        const { violations, counts, faults } = await runLinked(seed, 'short-links')
        assert.equal(violations, [], [...violations, ...faults].join('\n'))
        assert.ok(counts.arrived > 20)
      },
      { deadlineMs: 180_000 },
    )

for (const [stored, violation] of [
  ['0 1 2', undefined],
  ['0 2', 'lacks confirmed messages'],
  ['0 1 1 2', 'has messages twice'],
  ['0 2 1', 'before earlier ones'],
  ['0 1 2 3', 'nobody sent'],
])
  test(`the judge of 0 1 2, given ${stored}`, async () => {
    const ledger = new Ledger()
    for (let at = 0; at < 3; at++) await ledger.send('f', 'a', 0, async () => undefined)
    const values = stored.split(' ').map((n) => `a ${n}`)
    ledger.judge({ flow: 'f', mesh: 'hub', isExact: true, sourceOrder: 'always' }, values)
    assert.equal(
      ledger.violations.map((text) => text.includes(violation)),
      violation ? [true] : [],
    )
  })

test.run()
