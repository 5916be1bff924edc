import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId } from '../../../node/base/types.ts'
import { SendWindow } from '../../../node/network/sync/send-window.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { fakeFriendOf, sealed, topic } from './fake-friend.ts'

const test = suite('sync')
const [one, two] = ['1', '2'] as FeedId[] as [FeedId, FeedId]

test('a friend gets bodies until too many are unconfirmed, and again once it has confirmed all', () => {
  const pushed = new SendWindow()
  const half = limits.pushedBytesMax / 8
  const takes = (seq: number, feed = one) => pushed.takesBody(feed, seq, half, true)
  for (let seq = 1; seq <= 8; seq++) assert.ok(takes(seq), `batch ${seq}`)
  assert.not(takes(9), 'one too many')
  assert.ok(takes(1, two), 'of another feed')
  pushed.onStored(one, 8)
  assert.not(takes(10), 'batch 9 has to be fetched first')
  pushed.onStored(one, 10)
  assert.ok(takes(11))
})

test('each confirmation makes room for more, though more was sent meanwhile', () => {
  const pushed = new SendWindow()
  for (let seq = 1; seq <= 100; seq++) {
    assert.ok(pushed.takesBody(one, seq, limits.pushedBodyBytesMax, true), `batch ${seq}`)
    pushed.onStored(one, seq - 2)
  }
})

test('a body that is too large, or finds the link full, is not sent, and neither are those after it', () => {
  for (const [bytes, hasRoom] of [
    [limits.pushedBodyBytesMax + 1, true],
    [1, false],
  ] as const) {
    const pushed = new SendWindow()
    assert.not(pushed.takesBody(one, 1, bytes, hasRoom))
    assert.not(pushed.takesBody(one, 2, 1, true))
    pushed.onStored(one, 2)
    assert.ok(pushed.takesBody(one, 3, 1, true))
  }
})

test('an author that does not wait for confirmations gets one for several batches', async ({ use }) => {
  const peer = await peerOf(use, { carry: [topic] })
  const fake = await fakeFriendOf(use, peer)
  const feed = fake.feed()
  const push = (isPatient: boolean) => {
    const { head, body } = sealed(feed, 'x')
    fake.send({ type: 'pushed', isPatient, head: head.bytes, body })
    return head.fields.seq
  }
  const told: number[] = []
  const hearsUpTo = async (seq: number) => {
    while (told.at(-1) !== seq) told.push((await fake.hears('stored', (stored) => stored.feed === feed.feed)).seq)
  }
  for (let i = 0; i < 10; i++) push(true)
  await hearsUpTo(10)
  assert.ok(told.length <= 2, `told of ${told}: it may be time to tell in the middle of it, once`)
  push(true)
  await hearsUpTo(push(false))
})

test.run()
