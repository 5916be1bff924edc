import * as assert from 'uvu/assert'
import { drawPlan } from '../../sim/index.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')

test('the same seed is the same plan, and a plan is plain JSON', () => {
  for (let seed = 0; seed < 50; seed++) {
    const plan = drawPlan(seed)
    assert.equal(JSON.parse(JSON.stringify(plan)), plan)
    assert.equal(drawPlan(seed), plan)
    const { length } = drawPlan(seed, { shape: 'equal' }).peers
    assert.ok(length >= 3 && length <= 20)
  }
  assert.not.equal(drawPlan(1), drawPlan(2))
})

test('some publishers want more copies than there are keepers', () => {
  const wanted = new Set<number | 'auto'>()
  for (let seed = 0; seed < 300; seed++)
    for (const { confirm } of drawPlan(seed).workload.publishers) wanted.add(confirm)
  assert.equal([...wanted].sort(), [0, 1, 2, 3, 4, 5, 'auto'])
})

test('a wish is granted, and changes nothing else', () => {
  const plan = drawPlan(3, { peers: 7, seconds: 20, faults: ['kill'], workload: ['pubsub'] })
  assert.is(plan.peers.length, 7)
  assert.is(plan.safetyMs, 20_000)
  assert.equal([...new Set(plan.timeline.map(({ kind }) => kind))], ['kill'])
  assert.equal(plan.workload.kinds, ['pubsub'])
  assert.equal(drawPlan(3, { faults: 'none' }).timeline, [])
  assert.equal(drawPlan(3, { faults: 'none' }).workload, drawPlan(3).workload)
})

test('groups are drawn where they are asked for, and change nothing else', () => {
  for (let seed = 0; seed < 50; seed++) assert.is(drawPlan(seed).workload.groups, undefined)
  const { workload } = drawPlan(3, { workload: ['pubsub', 'group', 'durable'] })
  const without = drawPlan(3, { workload: ['pubsub', 'durable'] }).workload
  assert.equal(workload.readers, without.readers)
  assert.equal(
    workload.publishers.filter(({ topic }) => topic !== 'jobs'),
    without.publishers,
  )
  assert.ok((workload.groups ?? []).length > 0)
  assert.equal(drawPlan(3, { workload: ['group'] }).workload.groups, workload.groups)
})

test('queues and requests are drawn where they are asked for, each from a stream of its own', () => {
  const only = (kind: 'group' | 'queue' | 'fifo' | 'request') => drawPlan(3, { workload: [kind] }).workload
  assert.is(only('group').requests, undefined)
  assert.equal(
    drawPlan(3, { workload: ['group', 'queue', 'fifo'] }).workload.groups,
    (['group', 'queue', 'fifo'] as const).flatMap((kind) => only(kind).groups ?? []),
  )
  assert.equal(
    only('fifo').groups?.map(({ topic, type }) => [topic, type]),
    [['steps', 'key-shared']],
  )
  assert.equal(drawPlan(3, { workload: ['queue', 'request'] }).workload.requests, only('request').requests)
})

test('deletions are drawn where they are asked for, from a stream of their own', () => {
  for (let seed = 0; seed < 50; seed++) assert.is(drawPlan(seed).workload.deleters, undefined)
  const { workload } = drawPlan(3, { workload: ['pubsub', 'deletion'] })
  const without = drawPlan(3, { workload: ['pubsub'] }).workload
  assert.equal(workload.publishers.slice(0, without.publishers.length), without.publishers)
  assert.equal(workload.deleters, drawPlan(3, { workload: ['deletion'] }).workload.deleters)
  assert.ok((workload.deleters ?? []).length > 2)
})

test('most runs warm up before the first fault, and some do not', () => {
  const plans = Array.from({ length: 100 }, (_, seed) => drawPlan(seed, { workload: ['queue'] }))
  const cold = plans.filter(({ timeline }) => timeline.some(({ at }) => at < 10_000)).length
  assert.ok(cold > 3 && cold < 25, `${cold}`)
})

test('the gateways get quorum and FIFO queues, each with a partition of over 20 s', () => {
  const plans = Array.from({ length: 20 }, (_, seed) => drawPlan(seed, { workload: ['gateways'], shape: 'equal' }))
  for (const kind of ['quorum', 'fifo']) {
    const its = plans.filter(({ workload }) => workload.gateways?.queues.some((queue) => queue.kind === kind))
    assert.ok(its.length > 0)
    for (const { timeline } of its)
      assert.ok(timeline.some(({ kind, forMs }) => kind === 'partition' && forMs > 20_000))
  }
})

test.run()
