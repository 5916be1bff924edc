import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, TopicName } from '../../../node/base/types.ts'
import { decodeFrame, type FrameOf } from '../../../node/base/wire/frame.ts'
import type { FrameBytes, Link } from '../../../node/network/host/link.ts'
import { WantServer } from '../../../node/network/sync/serve.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { simulate } from '../../../sim/index.ts'
import { valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sync')

/** A link that is never full. */
function listening() {
  const frames: FrameBytes[] = []
  const closed: string[] = []
  const link = {
    open: true,
    sendMany: (some: readonly FrameBytes[]) => frames.push(...some) > 0,
    writable: async () => {},
    close: (reason: string) => closed.push(reason),
  } as unknown as Link
  return { link, closed, answers: () => frames.map((frame) => decodeFrame(frame.subarray())) }
}

function want(id: number): FrameOf<'want'> {
  const feed = '00'.repeat(16) as FeedId
  return { type: 'want', id, topic: 'orders' as TopicName, feed, from: 1, to: 9, budget: 1_000 }
}

test('a want that comes just when the last one is finished is answered', async () => {
  for (let turns = 0; turns < 20; turns++) {
    const { link, answers } = listening()
    const server = new WantServer(link, () => undefined)
    server.onWant(want(1))
    for (let turn = 0; turn < turns; turn++) await null
    server.onWant(want(2))
    await new Promise((resolve) => setImmediate(resolve))
    const ended = answers().map((frame) => frame?.type === 'end' && frame.id)
    assert.equal(ended, [1, 2], `after ${turns} turns`)
  }
})

test('feeds take turns, however fast the friend stores one of them', async () => {
  const { link, answers } = listening()
  const batch = { head: { bytes: new Uint8Array(200) }, body: new Uint8Array(limits.chunkBytes) }
  const log = { newestPending: () => undefined, read: async () => batch }
  const server = new WantServer(link, () => log as unknown as TopicLog)
  const large = { to: 2, budget: limits.wantBytes }
  server.onWant({ ...want(1), ...large })
  server.onWant({ ...want(2), ...large, from: 3, to: 3 })
  server.onWant({ ...want(3), ...large, feed: '01'.repeat(16) as FeedId })
  await new Promise((resolve) => setImmediate(resolve))
  const told = answers().map(
    (frame) => (frame?.type === 'batch' || frame?.type === 'end') && `${frame.type} ${frame.id}`,
  )
  assert.equal(told, ['batch 1', 'batch 3', 'batch 1', 'end 1', 'batch 3', 'end 3', 'batch 2', 'end 2'])
})

test('other feeds have turns between the pieces of a large body, but no other large body begins', async () => {
  const { link, answers } = listening()
  const chunks: Record<string, number> = { large: 3, small: 1, other: 2 }
  const read = async (feed: FeedId) => {
    const body = new Uint8Array((chunks[feed] as number) * limits.chunkBytes)
    return { head: { bytes: new Uint8Array(200) }, body }
  }
  const server = new WantServer(link, () => ({ newestPending: () => undefined, read }) as unknown as TopicLog)
  const ask = (id: number, feed: string, from: number, to: number) =>
    server.onWant({ ...want(id), feed: feed as FeedId, from, to, budget: limits.wantBytes })
  ask(1, 'large', 1, 1)
  ask(2, 'large', 2, 2)
  ask(3, 'other', 1, 1)
  ask(4, 'small', 1, 4)
  await new Promise((resolve) => setImmediate(resolve))
  const told = answers().map((frame) => frame !== undefined && 'id' in frame && `${frame.type} ${frame.id}`)
  assert.equal(told.slice(0, 6), ['batch 1', 'batch 4', 'chunk 1', 'batch 4', 'chunk 1', 'end 1'])
  assert.equal(told.slice(6, 12), ['batch 3', 'batch 4', 'chunk 3', 'end 3', 'batch 4', 'end 4'])
  assert.equal(told.slice(12), ['batch 2', 'chunk 2', 'chunk 2', 'end 2'])
})

test('the rest of a large body is not sent once its want is cancelled', async () => {
  const { link, answers } = listening()
  const batch = { head: { bytes: new Uint8Array(200) }, body: new Uint8Array(9 * limits.chunkBytes) }
  const log = { newestPending: () => undefined, read: async () => batch }
  const server = new WantServer(link, () => log as unknown as TopicLog)
  const { sendMany } = link
  link.sendMany = (frames) => {
    if (answers().length === 2) server.onCancel(1)
    return sendMany(frames)
  }
  server.onWant(want(1))
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(
    answers().map((frame) => frame?.type),
    ['batch', 'chunk', 'chunk'],
  )
})

test('a batch that the disk cannot read is answered as unknown, and the link stays', async () => {
  const { link, answers, closed } = listening()
  const firstFrom = (_: FeedId, seq: number) => seq
  const log = {
    firstFrom,
    newestPending: () => undefined,
    read: () => Promise.reject(Object.assign(new Error('EIO'), { code: 'EIO' })),
  }
  const server = new WantServer(link, () => log as unknown as TopicLog)
  server.onWant(want(1))
  await new Promise((resolve) => setImmediate(resolve))
  assert.equal(answers(), [{ type: 'end', id: 1, reason: 'unknown', base: 0 }])
  assert.equal(closed, [])
})

test('small records do not wait for a large one on a slow line', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const large = b.topic('films', { codec: 'bytes' }).subscribe()
    const small = b.topic<number>('orders').subscribe()
    await Promise.all([large.ready, small.ready])
    await world.link(a, b, { bytesPerSecond: 1_000_000 })
    const film = randomBytes(8_000_000)
    const published = a.topic('films', { codec: 'bytes' }).publish(film)
    for (let second = 1; second < 8; second++) {
      await world.sleep(1_000)
      const begun = world.now
      await a.topic('orders').publish(second)
      await valuesOf(small, 1)
      assert.ok(world.now - begun < 1_000, `${world.now - begun} ms`)
    }
    await published
  }))

test.run()
