import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Clock } from '../../../node/base/ports.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { decodeFrame } from '../../../node/base/wire/frame.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import type { FrameBytes, Link } from '../../../node/network/host/link.ts'
import { Fetch } from '../../../node/network/sync/fetch.ts'
import { WantServer } from '../../../node/network/sync/serve.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { simulate } from '../../../sim/index.ts'
import { valuesOf } from '../../helper/mesh.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sync')

const topic = 'orders' as TopicName
const friend = 'friend' as PeerId

/** One end of a link without delay. */
function end(take: (frame: ReturnType<typeof decodeFrame>) => void): Link {
  const sendMany = (frames: readonly FrameBytes[]) => {
    for (const frame of frames) take(decodeFrame(frame.subarray()))
    return true
  }
  const send = (frame: FrameBytes) => sendMany([frame])
  return { peer: friend, open: true, hasRoom: true, send, sendMany, writable: async () => {}, close: () => {} }
}

for (const mib of [1, 3, 10, 16]) {
  test(`batches of ${mib} MiB come one after the other, and none of them waits for a timer`, async () => {
    const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, 1, new Uint8Array(8))
    const value = crypto.getRandomValues(new Uint8Array(65_536))
    const batches = Array.from({ length: 5 }, (_, time) => {
      const large = Buffer.concat(Array.from({ length: mib * 16 - (mib === 16 ? 1 : 0) }, () => value))
      return seal(writer, [{ value: large, time }], { time, tick: 0 })
    })
    const log = {
      read: async (_: unknown, seq: number) => batches[seq - 1],
      newestPending: () => undefined,
      feeds: new Map(),
    } as unknown as TopicLog
    const here: Batch[] = []
    const fetch = new Fetch({
      clock: { now: () => 0 } as Clock,
      linkOf: () => wanting,
      knownHead: () => undefined,
      onBatch(_topic, batch) {
        here.push(batch)
        const bytes = batch.body.length + batch.head.bytes.length
        setImmediate(() => fetch.onStored(topic, writer.feed, bytes, batch.head.fields.seq))
      },
    })
    const serving = end((frame) => {
      if (frame?.type === 'batch') fetch.onBatchFrame(friend, frame)
      if (frame?.type === 'chunk') fetch.onChunkFrame(friend, frame)
      if (frame?.type === 'end') fetch.onEndFrame(friend, frame)
    })
    const server = new WantServer(serving, () => log)
    let most = 0
    const wanting: Link = end((frame) => {
      if (frame?.type === 'want') server.onWant(frame)
      if (frame?.type === 'more') server.onMore(frame)
      if (frame?.type === 'more') most = Math.max(most, frame.budget)
    })
    fetch.input({ type: 'offered', peer: friend, topic, feed: writer.feed, base: 1, last: 5, held: 0 })
    for (let turn = 0; turn < 100 && here.length < 5; turn++) await new Promise((resolve) => setImmediate(resolve))
    assert.equal(
      here.map(({ head, body }) => [head.fields.seq, body.length]),
      batches.map(({ head, body }) => [head.fields.seq, body.length]),
    )
    assert.ok(most <= limits.wantBytes + limits.bodyBytesMax, 'no more than was stored is asked for')
  })
}

test('a peer with a slow line to the publisher keeps up through others', () =>
  simulate({ peers: 3 }, async (world) => {
    const [publisher, quick, slow] = world.peers
    const near = quick.topic('films', { codec: 'bytes' }).subscribe()
    const far = slow.topic('films', { codec: 'bytes' }).subscribe()
    await Promise.all([near.ready, far.ready])
    // By then the publisher knows both, and is the first to announce a film to them.
    await world.sleep(10_000)
    await world.link(publisher, slow, { bytesPerSecond: 100_000 })
    for (let second = 0; second < 8; second++) {
      await publisher.topic('films', { codec: 'bytes' }).publish(randomBytes(500_000), { confirm: 0 })
      await world.sleep(1_000)
    }
    const begun = world.now
    await valuesOf(far, 8)
    assert.ok(world.now - begun < 10_000, `${world.now - begun} ms late`)
  }))

test.run()
