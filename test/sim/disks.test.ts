/** The record of real copies, the fault atlas, and the excuses that depend on them. */

import * as assert from 'uvu/assert'
import { confirmationOf, earlyConfirmations, excuseOfLoss } from '../../sim/check/durability.ts'
import { Ordered } from '../../sim/check/ordered.ts'
import { verdictOf } from '../../sim/check/server-disks.ts'
import { troubleOf } from '../../sim/check/trouble.ts'
import { markOf, never, type StoredBatch } from '../../sim/disks/history.ts'
import { StoredPartition } from '../../sim/disks/partitions.ts'
import { drawPlan, type FaultEvent, type Plan } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'
import { Made } from './made.ts'
import { passing, patient } from './seeds.ts'

const test = suite('sim')

/** Returns a batch that each of the peers has synced at the given time. */
function batchOn(times: Record<string, number>): StoredBatch {
  const batch: StoredBatch = { topic: 't', feed: 'f'.repeat(32), seq: 1, term: 1, copies: [] }
  for (const [peer, syncedAt] of Object.entries(times))
    batch.copies.push({ batch, peer, disk: peer, syncedAt, endedAt: never, isDestroyed: false })
  return batch
}

test('a loss is excused only if the promised copies existed, and all were destroyed', () => {
  const judge = (secondAt: number, destroyed: string[]) => {
    const made = new Made()
    const { disks } = made.history
    const batch = batchOn({ a: 1, b: secondAt })
    disks.isWatched = true
    disks.mark(markOf(batch.feed, 1), batch)
    made.now = 10
    const confirmation = confirmationOf(made.publish(1))
    for (const copy of batch.copies) if (destroyed.includes(copy.peer)) disks.destroy(copy, 20)
    return [earlyConfirmations(made.evidence, [confirmation]).length, excuseOfLoss(made.evidence, confirmation)]
  }
  assert.equal(judge(5, ['a']), [0, undefined])
  assert.equal(judge(5, ['a', 'b']), [0, 'every copy was destroyed'])
  assert.equal(judge(11, ['a', 'b']), [1, undefined])
})

test('one disk is excused only if the other member of a pair has died on the same machine', () => {
  const judge = (what: string, machine?: string, more = []) => {
    const { history, evidence } = new Made()
    const peers = ['a', 'b', ...more].map((name) => ({ name, machine, join: ['a'] }))
    Object.assign(evidence.plan, { peers })
    history.names.set('A', 'a').set('B', 'b')
    history.reported.push({ peer: 'a', at: 1, event: { type: 'friend-joined', peer: 'B' } })
    history.peerNotes.push({ peer: 'b', at: 9_000, what })
    return verdictOf(evidence, ['a'], 10_000, 10_010)
  }
  assert.is(judge('killed', 'laptop'), 'one member of a pair was known to be down')
  assert.is(judge('started', 'laptop'), 'early')
  assert.is(judge('killed'), 'early')
  assert.is(judge('killed', 'laptop', ['c']), 'early')
})

test('one disk of three members is excused only between their removal and the next meeting', () => {
  const judge = (removed: string[], metAgainAt = 20_000) => {
    const { history, evidence } = new Made()
    Object.assign(evidence.plan, { peers: ['a', 'b', 'c'].map((name) => ({ name, join: ['a'] })) })
    history.names.set('B', 'b').set('C', 'c').set('C2', 'c')
    for (const [peer, at] of Object.entries({ B: 1, C: 2, C2: metAgainAt }))
      history.reported.push({ peer: 'a', at, event: { type: 'friend-joined', peer } })
    for (const id of removed) history.removals.set(id, 5_000)
    return verdictOf(evidence, ['a'], 4_000, 10_000)
  }
  assert.is(judge(['B', 'C']), 'the operator had removed all other members')
  assert.is(judge(['B']), 'early')
  assert.is(judge(['B', 'C'], 6_000), 'early')
})

test('a partition is lost when half of its voters are damaged at once, and not after a repair', () => {
  const partition = new StoredPartition()
  const voters = ['a', 'b', 'c']
  partition.terms.push({ term: 1, at: 0, voters, before: voters })
  for (const disk of ['a', 'x']) partition.onHarm({ at: 10, disk, destroyed: [] })
  assert.equal(
    voters.map((disk) => partition.survives(disk)),
    [true, false, false],
  )
  partition.batches.push(batchOn({ b: 9_000, a: 9_010 }))
  partition.onHarm({ at: 10_000, disk: 'b', destroyed: [] })
  assert.is(partition.lostAt, never)
  partition.onHarm({ at: 11_000, disk: 'c', destroyed: [] })
  assert.is(partition.lostAt, 11_000)
})

test('a lost partition excuses neither other partitions nor its own past', () => {
  const isFound = (partition: number, at: number) => {
    const made = new Made()
    const { evidence, history } = made
    evidence.plan = drawPlan(1, { workload: ['log'], damage: 'any' })
    history.logNames.learn('a', { name: 'log/ledger/id', value: '{}' } as never)
    history.partitions.set('$logs.id.0', Object.assign(new StoredPartition(), { lostAt: 100 }))
    made.now = at
    for (const id of [1, 2]) history.logs.see('ledger', partition, 0, id, 'read')
    return new Ordered(evidence).verdict().length > 0
  }
  assert.equal([isFound(0, 50), isFound(0, 150), isFound(1, 150)], [true, false, true])
})

test('a fault excuses only its own peers and its own time', () => {
  const made = new Made()
  made.now = 10_000
  made.history.fault({ kind: 'pause', at: 0, forMs: 0, peer: 'a' }).endedAt = 11_000
  const of = (peer: string, at: number) => troubleOf(made.evidence, [peer], at, at)
  assert.is(of('a', 12_000), 'fault: pause')
  assert.equal([of('b', 12_000), of('a', 9_000), of('a', 40_000)], [undefined, undefined, undefined])
})

test(
  'when all disks are wiped, the atlas spares the last copy, and without it the loss is counted',
  async () => {
    const run = (damage: Plan['damage']) => {
      const plan = drawPlan(1, { peers: 3, seconds: 6, faults: 'none', workload: ['pubsub'], damage })
      const timeline = plan.peers.map(({ name: peer }): FaultEvent => ({ kind: 'wipe', at: 5_000, forMs: 500, peer }))
      return passing({ ...plan, timeline })
    }
    const spared = (await run('survivable')).stats
    assert.is(spared.lost, 0)
    assert.ok(spared.damage.done > 0 && spared.damage.withheld > 0)
    const { stats, coverage } = await run('any')
    const { excused } = coverage.find(({ check }) => check === 'confirmed records survive')
    assert.ok(stats.lost > 0)
    assert.equal(excused, { 'every copy was destroyed': stats.lost })
  },
  patient,
)

test.run()
