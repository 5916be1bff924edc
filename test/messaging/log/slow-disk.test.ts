/** Elections and commits that overlap with a slow write. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { Cluster } from './cluster.ts'

const test = suite('log')

async function settledCluster(seed = 1) {
  const cluster = new Cluster({ seed })
  cluster.begin()
  await cluster.play(3_000)
  const leader = cluster.machines.find(({ partition }) => partition.isLeading)
  assert.is(leader.partition.voters.length, 3)
  return { cluster, leader, follower: cluster.machines.find((machine) => machine !== leader) }
}

test('a candidate leads only after its own vote is on disk', async () => {
  const { cluster, leader, follower } = await settledCluster()
  const { partition } = follower
  follower.promiseDelayMs = 300
  partition.onMessage(leader.id, { type: 'invite', term: partition.term })
  // A batch that arrives during the write makes the candidate look at its votes.
  leader.partition.confirm(() => {})
  for (let left = 1_000; left > 0 && !partition.isLeading; left--) await cluster.play(1)
  assert.ok(partition.isLeading)
  assert.is(follower.promised.candidate, follower.id)
})

test('a founder does not lead a term in which it has voted for another replica', async () => {
  const cluster = new Cluster({ seed: 1 })
  const [founder, rival] = cluster.machines
  founder.promiseDelayMs = 300
  cluster.begin()
  while (founder.partition === undefined) await cluster.play(1)
  founder.partition.tick()
  founder.partition.onMessage(rival.id, { type: 'claim', term: 5, isPreVote: false })
  await cluster.play(5_000)
  assert.is(founder.partition.stored.chain.opening(5), undefined)
  assert.ok(founder.partition.term > 5)
})

test('a write that is queued while the leader renews its term is confirmed only after its commit', async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const { cluster, leader, follower } = await settledCluster(seed)
    const { partition } = leader
    const { term } = partition
    partition.onMessage(follower.id, { type: 'ahead', term: term + 1 })
    partition.tick()
    let wasCommitted: boolean | undefined
    partition.setRegister({ name: 'queued', expect: 0, value: Buffer.from('1') }, () => {
      wasCommitted = partition.stored.registers.committed('queued') !== undefined
    })
    await cluster.play(1_000)
    assert.ok(partition.term > term)
    assert.is(wasCommitted, true, `seed ${seed}`)
  }
})

test.run()
