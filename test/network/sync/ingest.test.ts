import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { Ingest, type IngestEvents } from '../../../node/network/sync/ingest.ts'
import type { ForkProof } from '../../../node/storage/feed/chain.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'
import { forged } from './fake-friend.ts'

const test = suite('sync')
const topic = 'orders' as TopicName

for (const [says, outcome] of [
  ['stored', undefined],
  ['refused by the disk', new Error('full')],
] as const) {
  test(`bodies count as waiting until they are ${says}`, async () => {
    const appending = Promise.withResolvers<void>()
    const log = { topic, feeds: new Map(), append: () => appending.promise, flush: () => {} } as unknown as TopicLog
    const idle = Promise.withResolvers<void>()
    const ignore = () => undefined
    const events: IngestEvents = {
      onStored: ignore,
      onBad: ignore,
      onRewind: ignore,
      onFork: ignore,
      onSuspect: ignore,
      onStorageError: ignore,
      onFull: ignore,
      onIdle: () => idle.resolve(),
    }
    const ingest = new Ingest(events)
    const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, 1, new Uint8Array(8))
    let bytes = 0
    for (let time = 0; time < 3; time++) {
      const batch = seal(writer, [{ value: new Uint8Array(100), time }], { time, tick: 0 })
      bytes += batch.body.length
      ingest.offer(log, { batch, source: 'friend' as PeerId, mayBegin: false, isPatient: false })
    }
    assert.is(ingest.waitingBytes, bytes)
    if (outcome === undefined) appending.resolve()
    else appending.reject(outcome)
    await idle.promise
    assert.is(ingest.waitingBytes, 0)
  })
}

test('after the disk refused a batch, the same one is stored and another one with its number proves a fork', async () => {
  const stored: number[] = []
  const forks: ForkProof[] = []
  let isFull = true
  const append = async (batches: readonly Batch[]) => {
    if (isFull) throw new Error('full')
    stored.push(...batches.map(({ head }) => head.fields.seq))
  }
  const log = { topic, feeds: new Map(), append, flush: () => {} } as unknown as TopicLog
  let idle = Promise.withResolvers<void>()
  const ignore = () => undefined
  const ingest = new Ingest({
    onStored: ignore,
    onBad: ignore,
    onRewind: ignore,
    onFork: (_, proof) => forks.push(proof),
    onSuspect: ignore,
    onStorageError: ignore,
    onFull: ignore,
    onIdle: () => idle.resolve(),
  })
  const offer = async (value: number) => {
    const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, 1, new Uint8Array(8))
    const batch = seal(writer, [{ value: new Uint8Array([value]), time: 1 }], { time: 1, tick: 0 })
    idle = Promise.withResolvers()
    ingest.offer(log, { batch, source: 'friend' as PeerId, mayBegin: false, isPatient: false })
    await idle.promise
  }
  await offer(1)
  isFull = false
  await offer(2)
  assert.equal(stored, [])
  assert.equal(
    forks.map(({ seq }) => seq),
    [1],
  )
  await offer(1)
  assert.equal(stored, [1])
  assert.is(forks.length, 1)
})

test('a wrong signature counts against the author, not against peers that pass the batch on', async () => {
  const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, 1, new Uint8Array(8))
  const { head, body } = seal(writer, [{ value: new Uint8Array(1), time: 1 }], { time: 1, tick: 0 })
  const batch = { head: forged(head), body }
  const log = { topic, feeds: new Map(), flush: () => {} } as unknown as TopicLog
  for (const [source, blamed] of [
    ['friend' as PeerId, []],
    [head.author, [head.author]],
  ] as const) {
    const bad: PeerId[] = []
    const passedOver: unknown[] = []
    const idle = Promise.withResolvers<void>()
    const ignore = () => undefined
    const ingest = new Ingest({
      onStored: ignore,
      onBad: (peer) => bad.push(peer),
      onRewind: (_log, _feed, peer) => passedOver.push(peer),
      onFork: ignore,
      onSuspect: ignore,
      onStorageError: ignore,
      onFull: ignore,
      onIdle: () => idle.resolve(),
    })
    ingest.offer(log, { batch, source, mayBegin: false, isPatient: false })
    await idle.promise
    assert.equal(bad, blamed)
    assert.equal(passedOver, [source])
  }
})

test('a friend whose batch does not verify is passed over at once, before the disk is read for a proof', async () => {
  const [left, right] = [1, 2].map((value) => {
    const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, 1, new Uint8Array(8))
    const next = () => seal(writer, [{ value: new Uint8Array([value]), time: 1 }], { time: 1, tick: 0 })
    return [next(), next()] as const
  }) as [readonly [Batch, Batch], readonly [Batch, Batch]]
  const { head } = left[0]
  const reading = Promise.withResolvers<Batch['head']>()
  const feeds = new Map([[head.feed, { last: 1, hash: head.hash, nextIndex: 1 }]])
  const log = { topic, feeds, head: () => reading.promise, flush: () => {} } as unknown as TopicLog
  const passedOver: unknown[] = []
  const fork = Promise.withResolvers<ForkProof>()
  const ignore = () => undefined
  const ingest = new Ingest({
    onStored: ignore,
    onBad: ignore,
    onRewind: (_log, _feed, peer) => passedOver.push(peer),
    onFork: (_, proof) => fork.resolve(proof),
    onSuspect: ignore,
    onStorageError: ignore,
    onFull: ignore,
    onIdle: ignore,
  })
  ingest.offer(log, { batch: right[1], source: 'friend' as PeerId, mayBegin: false, isPatient: false })
  assert.equal(passedOver, ['friend'])
  reading.resolve(head)
  assert.is((await fork.promise).seq, 1)
})

test('a full topic refuses new feeds and says so once, and again after it had room', async () => {
  const feeds = { size: 0, get: () => undefined }
  const log = { topic, feeds, append: async () => {}, flush: () => {} } as unknown as TopicLog
  const told: TopicName[] = []
  const ignore = () => undefined
  let idle = Promise.withResolvers<void>()
  const ingest = new Ingest({
    onStored: ignore,
    onBad: ignore,
    onRewind: ignore,
    onFork: ignore,
    onSuspect: ignore,
    onStorageError: ignore,
    onFull: (full) => told.push(full.topic),
    onIdle: () => idle.resolve(),
  })
  const { feedsPerTopicMax: most } = limits
  const counts: number[] = []
  for (const [started, size] of [most, most, most - 1, most].entries()) {
    feeds.size = size
    const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, started, new Uint8Array(8))
    const batch = seal(writer, [{ value: new Uint8Array(1), time: 1 }], { time: 1, tick: 0 })
    idle = Promise.withResolvers()
    ingest.offer(log, { batch, source: 'friend' as PeerId, mayBegin: false, isPatient: false })
    await idle.promise
    counts.push(told.length)
  }
  assert.equal(counts, [1, 1, 1, 2])
})

test.run()
