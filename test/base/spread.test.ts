import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { spreadText } from '../../cli/print/spread.ts'
import { drawSpread } from '../../node/base/spread/drawing.ts'
import { Pace, spreadSeconds } from '../../node/base/spread/pace.ts'
import { isTraced, treeOf } from '../../node/base/spread/tree.ts'
import { suite } from '../helper/suite.ts'

const test = suite('spread')

test('why prints hops, times and ways, also behind a dead peer, a restarted peer and a cycle', () => {
  const sight = (peer, from?, at?, way?) => ({ peer, from, at, way, publisher: 'a', held: 'here', offset: 7, time: 0 })
  const sights = [
    sight('c', 'b', 25, 'forwarded'),
    sight('a'),
    sight('b', 'a', 10, 'pushed'),
    sight('d', 'dead', 4_000, 'repaired'),
    sight('restarted'),
    sight('x', 'y', 50, 'fetched'),
    sight('y', 'x', 60, 'fetched'),
  ]
  const lines = spreadText(sights, (peer) => peer).split('\n')
  assert.equal(lines, [
    'PEER          HOPS  AFTER  WAY             HELD',
    'a             0     -      published       at 7',
    '├? dead       ?     -      unknown         no answer',
    '│  └─ d       ?     4.0 s  repaired        at 7',
    '├? restarted  ?     -      unknown         at 7',
    '├─ b          1     10 ms  pushed          at 7',
    '│  └─ c       2     25 ms  forwarded       at 7',
    '└? x          ?     50 ms  fetched from y  at 7',
    '   └─ y       ?     60 ms  fetched         at 7',
    '',
  ])
})

test('any arrivals give a tree with each peer once, and a drawing with valid numbers', () => {
  const peer = fc.constantFrom(...'abcdefg')
  const arrival = fc.record(
    { peer, from: peer, afterMs: fc.integer({ min: -50, max: 9_000 }) },
    { requiredKeys: ['peer'] },
  )
  fc.assert(
    fc.property(fc.array(arrival), (arrivals) => {
      const tree = treeOf('a', arrivals)
      const peers = tree.map((branch) => branch.peer)
      assert.is(new Set(peers).size, peers.length)
      for (const each of arrivals) assert.ok(peers.includes(each.peer))
      for (const branch of tree.slice(1)) if (branch.hops !== undefined) assert.ok(isTraced(branch))
      const { source } = drawSpread(tree, { nameOf: (name) => name })
      assert.not.match(source, /NaN|undefined|Infinity/)
      for (const [, list] of source.matchAll(/keyTimes="(.*?)"/g)) {
        const times = list.split(';').map(Number)
        assert.equal(
          times,
          times.toSorted((x, y) => x - y),
        )
      }
    }),
  )
})

test('a repair after a minute leaves time to watch the first hops', () => {
  const arrivals = [10, 20, 30, 60_000].map((afterMs) => ({ peer: `p${afterMs}`, from: 'a', afterMs }))
  const pace = new Pace(treeOf('a', arrivals))
  assert.is(pace.secondOf(30), 3)
  assert.is(pace.secondOf(60_000), spreadSeconds)
  assert.is(pace.msOf(1.5), 15)
})

test.run()
