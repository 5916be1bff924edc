import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Positions } from '../../../node/messaging/forward/positions.ts'
import { Rng } from '../../../sim/world/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('positions')

test('positions are a set, through any number of encodings', () => {
  for (let seed = 1; seed <= 100; seed++) {
    const [random, model] = [new Rng(seed), new Set()]
    const draw = () => ({ origin: random.pick(['a', 'b']), position: Math.floor(60 * random.float()) })
    let positions = new Positions()
    for (let step = 0; step < 80; step++) {
      const [added, asked] = [draw(), draw()]
      positions.add(added, false)
      model.add(JSON.stringify(added))
      if (random.float() < 0.3) positions = new Positions(positions.encode())
      assert.is(positions.has(asked), model.has(JSON.stringify(asked)), `seed ${seed}`)
    }
  }
})

test('an ordered source has one range, whatever it skips', () => {
  const positions = new Positions()
  for (const position of [5, 9, 2 ** 40]) positions.add({ origin: 'a', position }, true)
  const stored = new Positions(positions.encode())
  assert.equal(
    [0, 7, 2 ** 40, 2 ** 40 + 1].map((position) => stored.has({ origin: 'a', position })),
    [true, true, true, false],
  )
})

test('endless gaps forget the oldest ranges, and never claim a gap', () => {
  let positions = new Positions()
  for (let at = 0; at < 10 * limits.forwardRangesMin; at++) {
    positions.add({ origin: 'a', position: 2 * at }, false)
    positions = new Positions(positions.encode())
  }
  const known = Array.from({ length: 20 * limits.forwardRangesMin }, (_, position) => ({ origin: 'a', position }))
    .filter((place) => positions.has(place))
    .map(({ position }) => position / 2 - 9 * limits.forwardRangesMin)
  assert.equal(known, [...Array(limits.forwardRangesMin).keys()])
})

test.run()
