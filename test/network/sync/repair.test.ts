/** Friends replace the batches that damage took from a log, and nothing else takes their place. */
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/base/types.ts'
import { decodeFrame } from '../../../node/base/wire/frame.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import type { FrameBytes, Link } from '../../../node/network/host/link.ts'
import { Repair } from '../../../node/network/sync/repair.ts'
import { fileHeaderBytes, frameBytes } from '../../../node/storage/store/frame.ts'
import { memoryDisk } from '../../../node/storage/store/memory.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { handClock } from '../../helper/clock.ts'
import { addressesOf, eventsOf, friendly, peerOf, peerOn, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { bytesOf, flipBit, rewrite, segments } from '../../storage/store/fixture.ts'
import { type FakeFriend, fakeFriendOf, sealed, topic } from './fake-friend.ts'

const test = suite('sync')

const earliest = (peer: Peer) => peer.topic<number | string>(topic).subscribe({ from: 'earliest' })

test('hundreds of lost batches are repaired before a reader skips them', async ({ use }) => {
  const ann = await peerOf(use, { carry: [topic] })
  const join = await addressesOf(ann)
  const disk = memoryDisk()
  const bob = await peerOn(use, { disk }, { join, carry: [topic] })
  await friendly(bob)
  const numbers = Array.from({ length: 600 }, (_, n) => n)
  for (const n of numbers) await ann.topic(topic).publish(n, { confirm: 0 })
  assert.equal(await valuesOf(use(earliest(bob)), 600), numbers)
  await bob.close()

  const [path = ''] = await segments(disk)
  const bytes = await bytesOf(disk, path)
  await rewrite(disk, path, bytes.fill(0x47, bytes.length / 4, bytes.length / 2))
  const again = await peerOn(use, { disk }, { join, carry: [topic] })
  const events = eventsOf(again)
  assert.equal(await valuesOf(use(earliest(again)), 600), numbers)
  assert.not.ok(events.some(({ type }) => type === 'damage-lost'))
  assert.equal(await bytesOf(disk, path).then(({ length }) => length), bytes.length)
})

test('lost batches of a forked feed do not come back from the other branch', async ({ use }) => {
  const disk = memoryDisk()
  const victim = await peerOn(use, { disk }, { carry: [topic] })
  const author = await fakeFriendOf(use, victim)
  const [left, right] = author.twins()
  const batches = ['one', 'two', 'three'].map((value) => sealed(left, value)) as [Batch, Batch, Batch]
  for (const batch of batches) await author.gives(batch)
  await victim.close()

  const [path = ''] = await segments(disk)
  for (const at of [0, frameBytes(batches[0])]) await flipBit(disk, path, (fileHeaderBytes + at + 100) * 8)
  const again = await peerOn(use, { disk }, { carry: [topic] })
  const events = eventsOf(again)
  const friend = await fakeFriendOf(use, again)
  friend.send({ type: 'digest', ask: 0, answer: 0, prints: [{ topic, held: true, print: new Uint8Array(8) }] })
  await answer(friend, [sealed(right, 'another one'), sealed(right, 'another two')], 2)
  await answer(friend, batches, 2)
  await answer(friend, batches, 1)
  await until(() => events.filter(({ type }) => type === 'damage-repaired').length === 2)
  assert.equal(await valuesOf(use(earliest(again)), 3), ['one', 'two', 'three'])
})

test('lost batches are asked for again though the clock was set back', () => {
  const clock = handClock()
  const asked: (string | undefined)[] = []
  const friend = { peer: 'ann', send: (frame: FrameBytes) => asked.push(decodeFrame(frame.subarray())?.type) }
  const repair = new Repair({ clock, onFork: () => undefined, friendsOf: () => [friend as unknown as Link] })
  const holes = () => [{ feed: '00'.repeat(16), first: 1, last: 1 }]
  const log = { topic, holes, giveUp: async () => 0, addRepairWait: () => {} } as unknown as TopicLog
  repair.tend([log], 1_000)
  clock.stand(-3_600_000)
  repair.tend([log], 1_000)
  assert.equal(asked.splice(0), ['want', 'cancel'], 'an answer is not waited for any longer')
  clock.stand(-3_600_000)
  repair.tend([log], 1_000)
  assert.equal(asked, ['want'], 'nor is a pause longer')
})

/** Waits for a want of a feed up to this batch, and answers it. */
async function answer(friend: FakeFriend, batches: readonly Batch[], last: number): Promise<void> {
  const { id, from } = await friend.hears('want', ({ to }) => to === last)
  for (const { head, body } of batches.slice(from - 1, last)) friend.send({ type: 'batch', id, head: head.bytes, body })
  friend.send({ type: 'end', id, reason: 'done', base: 0 })
}

test.run()
