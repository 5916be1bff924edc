/** Who gets a batch of a log at once, and who gets some together. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { QuickVoters } from '../../../node/messaging/log/consensus/quick-voters.ts'
import type { ReplicaId } from '../../../node/messaging/log/consensus/replica-id.ts'
import { Pushes } from '../../../node/messaging/log/transport/pushes.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const replicas = (names: string) => [...names].map((name) => `${name}/1` as ReplicaId)
const replica = (name: string) => replicas(name)[0] as ReplicaId

function quickVoters(voters: string) {
  const quick = new QuickVoters({ leader: replica('a'), voters: replicas(voters) })
  const first = (seq: number, now: number, isUrgent = false) => {
    const chosen = quick.choose(seq, isUrgent, now)
    return chosen === undefined ? 'all' : chosen.map(([name]) => name).join('')
  }
  return { quick, first }
}

test('batches that follow each other closely go first to as many voters as a majority needs, the quickest', () => {
  const { quick, first } = quickVoters('abc')
  assert.is(first(1, 0), 'all')
  assert.is(first(2, 1), 'all', 'nobody has answered yet')
  quick.onHeld(replica('c'), 2)
  quick.onHeld(replica('b'), 2)
  assert.is(first(3, 2), 'c')
  assert.is(first(4, 3, true), 'all', 'it has news')
  quick.onHeld(replica('b'), 3)
  quick.onHeld(replica('b'), 4)
  assert.is(first(5, 4), 'b')
  assert.is(first(6, 3 + limits.pushGatherMs), 'all', 'so that another voter can be the quickest')
})

test('with five voters, two get a batch first, and replicas that do not vote never', () => {
  const { quick, first } = quickVoters('abcde')
  first(1, 0)
  for (const name of 'xed') quick.onHeld(replica(name), 1)
  assert.is(first(2, 1), 'ed')
})

test('a replica that holds all but the batches on their way is level', () => {
  const { quick, first } = quickVoters('abc')
  first(1, 0)
  quick.onHeld(replica('b'), 1)
  for (const seq of [2, 3, 4]) first(seq, 1)
  first(5, limits.pushGatherMs)
  assert.is(quick.caughtUpSeq, 1)
})

test('batches that nobody waits for go together, in their order, before the next one or after a moment', () => {
  const clock = handClock()
  const sent: string[] = []
  const link = { hasRoom: true, send: (frame) => sent.push(frame), sendMany: (frames) => sent.push(...frames) }
  const pushes = new Pushes(link, clock)
  const push = (topic, seq, waitMs = 0) =>
    pushes.push({ head: { feed: topic, fields: { topic, seq } }, body: new Uint8Array(1) }, `${topic}${seq}`, waitMs)
  push('a', 2, limits.pushGatherMs)
  push('a', 3, limits.pushGatherMs)
  push('b', 1)
  assert.equal(sent, ['b1'])
  push('a', 4)
  assert.equal(sent.splice(0), ['b1', 'a2', 'a3', 'a4'])
  push('a', 5, limits.pushGatherMs)
  clock.pass(limits.pushGatherMs - 1)
  assert.equal(sent, [])
  clock.pass(1)
  assert.equal(sent, ['a5'])
  assert.is(clock.timers, 0)
})

test.run()
