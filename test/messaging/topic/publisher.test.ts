import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import type { Outgoing, PeerId, TopicName } from '../../../node/base/types.ts'
import { expandBody } from '../../../node/base/wire/compress.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { openRecords } from '../../../node/base/wire/record.ts'
import { codecOf } from '../../../node/messaging/topic/codec.ts'
import { Confirmations } from '../../../node/messaging/topic/confirm.ts'
import { BatchLinger } from '../../../node/messaging/topic/linger.ts'
import { openBatch } from '../../../node/messaging/topic/message.ts'
import { Publisher } from '../../../node/messaging/topic/publisher.ts'
import { PublicTopic } from '../../../node/messaging/topic/topic.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { handClock } from '../../helper/clock.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('topic')
const name = 'orders' as TopicName
const key = signingKeyOf(new Uint8Array(32).fill(3))

/** A publisher over a log whose commits end when the test says so. */
function room({ breathe }: { breathe?: () => Promise<void> | undefined } = {}) {
  const clock = handClock()
  const hybrid = new HybridClock(() => clock.now())
  const commits: { batch: Batch; done: () => void; failed: (error: unknown) => void }[] = []
  const sent: Batch[] = []
  /** Whether nobody waits for what was sent. */
  const patience: boolean[] = []
  const announced: Batch[] = []
  let feeds = 0
  const newLog = () =>
    ({
      append: ([batch]: readonly Batch[]) =>
        new Promise<void>((done, failed) => {
          commits.push({ batch: batch as Batch, done, failed })
        }),
    }) as unknown as TopicLog
  let log = newLog()
  /** The log is handed to its keepers, and the next publish opens a new one. */
  const giveAway = () => {
    log = newLog()
  }
  const confirmations = new Confirmations(clock, () => 0)
  /** Who keep up: they are sent what is not on disk yet. */
  const friends: ReadonlySet<PeerId> = new Set(['ann' as PeerId])
  const linger = new BatchLinger(clock)
  const publisher = new Publisher({
    linger,
    openLog: async () => log,
    newWriter: () => new FeedWriter(key, name, clock.now(), new Uint8Array(8).fill(++feeds)),
    stamp: () => hybrid.stamp(),
    send: (batch, isPatient) => {
      sent.push(batch)
      patience.push(isPatient)
      return friends
    },
    announce: (batch, to) => {
      assert.is(to, friends)
      announced.push(batch)
    },
    confirmations,
    meter: undefined,
    onFailed: () => {},
    seekCarriers: () => {},
  })
  const topic = new PublicTopic<Uint8Array>({
    name,
    codec: codecOf('bytes'),
    writer: () => publisher,
    confirmTimeoutMs: 1000,
    breathe: breathe ?? (() => clock.breathe()),
    assertOpen: () => {},
    subscribe: () => {
      throw new Error('not here')
    },
    respond: () => {
      throw new Error('there are no responders here')
    },
    group: () => {
      throw new Error('not here')
    },
  })
  /** Resolves with the commit under way. */
  const commit = (number: number) => until(() => commits[number - 1], 2000, `commit ${number}`)
  /** Lets every commit through as it comes. */
  const flow = () => {
    let open = true
    const next = async () => {
      for (let at = commits.length; open; at++)
        ((await until(() => commits[at] ?? !open, 10_000)) as { done?: () => void }).done?.()
    }
    for (const { done } of commits) done()
    void next().catch(() => undefined)
    return () => {
      open = false
    }
  }
  return {
    clock,
    linger,
    commits,
    commit,
    sent,
    patience,
    announced,
    publisher,
    confirmations,
    topic,
    flow,
    giveAway,
  }
}

const bytes = (count: number) => new Uint8Array(count)
const valuesIn = ({ head, body }: Batch) => {
  const records = openRecords(expandBody(head.fields, body), head.fields.count)
  return Array.from({ length: records.count }, (_, i) => records.value(i))
}
const turn = () => new Promise<void>((resolve) => setImmediate(resolve))

test('a record is copied as it is published, and stays as it was in what is sealed', async () => {
  const { topic, commit, commits, flow } = room()
  const value = bytes(300).fill(1)
  const published = [topic.publish(value)]
  value.fill(2)
  await commit(1)
  published.push(topic.publish(value), topic.publish(value))
  value.fill(3)
  const stop = flow()
  await Promise.all(published)
  stop()
  const held = commits.map(({ batch }) => valuesIn(batch).map((each) => new Set(each)))
  assert.equal(held, [[new Set([1])], [new Set([2]), new Set([2])]])
})

test('publishMany publishes what was handed over, also where that waited for room while its memory was used again', async () => {
  const { topic, commits, flow, publisher } = room()
  const stop = flow()
  const frame = bytes(1_000_000)
  const frames = function* () {
    for (let i = 0; i < 30; i++) {
      yield { value: frame.fill(i) }
      frame.fill(255)
    }
  }
  const reusing = setInterval(() => frame.fill(255))
  const publishing = [topic.publishMany(frames())]
  publishing.push(
    topic.publishMany(
      (async function* () {
        yield* frames()
      })(),
    ),
  )
  await Promise.all(publishing)
  clearInterval(reusing)
  stop()
  const sent = commits.flatMap(({ batch }) => valuesIn(batch).map((value) => value[0] as number))
  const twice = Array.from({ length: 30 }, (_, i) => [i, i]).flat()
  assert.equal(
    sent.toSorted((a, b) => a - b),
    twice,
  )
  await publisher.idle()
})

test('the first record goes alone and at once; what comes meanwhile forms the next batch', async () => {
  const { topic, commit, commits, sent, announced } = room()
  const first = topic.publish(bytes(1))
  const one = await commit(1)
  assert.equal(sent, [one.batch], 'friends write it meanwhile')
  assert.is(one.batch.head.fields.count, 1)
  const rest = [topic.publish(bytes(1)), topic.publish(bytes(1)), topic.publish(bytes(1))]
  assert.is(commits.length, 1)
  assert.is(announced.length, 0, 'nobody is told of what is not on disk without having it')
  one.done()
  assert.equal(await first, { feed: one.batch.head.feed, seq: 1, index: 0, copies: 0 })
  const two = await commit(2)
  assert.is(two.batch.head.fields.count, 3)
  two.done()
  assert.equal(
    (await Promise.all(rest)).map(({ seq, index }) => [seq, index]),
    [
      [2, 1],
      [2, 2],
      [2, 3],
    ],
  )
  assert.equal(announced, [one.batch, two.batch])
})

/** A room whose friends have become late to store, a moment after a batch was sealed. */
async function lateRoom() {
  const all = room()
  const { topic, linger, clock, commit, publisher } = all
  const count = 100
  for (let seq = 1; seq <= count; seq++) {
    const published = topic.publish(bytes(1))
    ;(await commit(seq)).done()
    await published
    clock.pass(seq === 1 ? 1 : 60)
    linger.onStored('ann' as PeerId, seq, true)
  }
  clock.pass(limits.gatherMsMax)
  void topic.publish(bytes(1))
  ;(await commit(count + 1)).done()
  await publisher.idle()
  clock.pass(1)
  return { ...all, next: count + 2 }
}

test('where friends are late to store, a small batch waits for more', async () => {
  const { topic, clock, commit, commits, next } = await lateRoom()
  const gathered = [topic.publish(bytes(1))]
  await turn()
  gathered.push(topic.publish(bytes(1)))
  await turn()
  assert.is(commits.length, next - 1)
  clock.pass(limits.gatherMsMax)
  const { batch, done } = await commit(next)
  assert.is(batch.head.fields.count, 2)
  done()
  await Promise.all(gathered)
  clock.pass(1)

  const small = topic.publish(bytes(1))
  await turn()
  assert.is(commits.length, next)
  const large = topic.publish(bytes(limits.gatherBytesMax))
  ;(await commit(next + 1)).done()
  await Promise.all([small, large])
})

test('late friends may take their time for what nobody waits for', async () => {
  const { topic, clock, commit, patience, next } = await lateRoom()
  for (const [i, confirm] of [0, 0, 1, 0].entries()) {
    const published = topic.publish(bytes(1), { confirm, timeoutMs: 1 }).catch(() => undefined)
    await turn()
    clock.pass(limits.gatherMsMax)
    ;(await commit(next + i)).done()
    await turn()
    clock.pass(1)
    await published
  }
  assert.equal(patience.slice(-4), [true, true, false, true])
})

test('whoever publishes on hearing of the record before is not held up', async () => {
  const { topic, clock, commit, next } = await lateRoom()
  const first = topic.publish(bytes(1))
  await turn()
  clock.pass(limits.gatherMsMax)
  ;(await commit(next)).done()
  await first
  for (let number = next + 1; number <= next + 3; number++) {
    const published = topic.publish(bytes(1))
    ;(await commit(number)).done()
    await published
  }
})

test('stopping does not wait for what more might come', async () => {
  const { topic, publisher, commits, next } = await lateRoom()
  const queued = codeOf(topic.publish(bytes(1)))
  await turn()
  await publisher.stop()
  assert.is(await queued, 'PeerClosed')
  assert.is(commits.length, next - 1)
})

test('records published in one turn travel together', async () => {
  const { topic, commit } = room()
  const all = [topic.publish(bytes(1)), topic.publish(bytes(1))]
  const { batch, done } = await commit(1)
  assert.is(batch.head.fields.count, 2)
  done()
  await Promise.all(all)
})

test('a batch ends at its limit of bytes, and at its limit of records', async () => {
  const { topic, commit } = room()
  const all: Promise<unknown>[] = []
  for (let i = 0; i < 5; i++) all.push(topic.publish(bytes(Math.floor(0.29 * limits.batchBytesMax))))
  for (let i = 0; i < limits.batchRecordsMax + 5; i++) all.push(topic.publish(bytes(1)))
  const counts: number[] = []
  for (let number = 1; number <= 3; number++) {
    const { batch, done } = await commit(number)
    counts.push(batch.head.fields.count)
    assert.ok(batch.head.fields.rawBytes <= limits.batchBytesMax)
    done()
  }
  assert.equal(counts, [3, limits.batchRecordsMax, 7])
  await Promise.all(all)
})

test('publishMany takes a thousand of what is there at a time, without a promise for each', async () => {
  const { topic, commit } = room()
  const done = topic.publishMany(Array.from({ length: 2_500 }, () => ({ value: bytes(1) })))
  const counts: number[] = []
  for (let number = 1; number <= 2; number++) {
    const { batch, done } = await commit(number)
    counts.push(batch.head.fields.count)
    done()
  }
  assert.equal(counts, [1_000, 1_500])
  assert.equal(await done, { published: 2_500, confirmed: 2_500, copies: 0 })
})

test('what publishMany goes on with in the next turn fills a batch, but for the first, for some time', async () => {
  /** A turn in which what is due comes, and what is being written is. */
  const step = () => {
    for (const { done } of commits) done()
    clock.pass(0)
    return turn()
  }
  const { topic, clock, commits } = room({ breathe: step })
  const [first, slow, count] = [1_000, 6_000, 30_000]
  let isOver = false
  function* values() {
    for (let i = 0; i < count; i++) {
      if (i === first + limits.batchRecordsMax + slow) clock.pass(limits.fillMsMax)
      yield { value: bytes(1) }
    }
    isOver = true
  }
  const done = topic.publishMany(values())
  await until(() => isOver, 5_000)
  while (commits.length < 4) await step()
  await step()
  const afterPause = first + slow
  assert.equal(
    commits.map(({ batch }) => batch.head.fields.count),
    [first, limits.batchRecordsMax, afterPause, count - first - limits.batchRecordsMax - afterPause],
  )
  assert.is((await done).published, count)
})

test('records that were published together have outcomes of their own, and a refused one stops no other', async () => {
  const { topic, commit } = room()
  const outcomes: (string | number)[][] = []
  const values = [1, 2, limits.recordBytesMax + 1, 4, limits.batchBytesMax, 6].map((length) => ({
    value: bytes(length),
  }))
  topic.publishEach(
    values,
    {},
    {
      onDone: (first, count, { seq, index }) => outcomes.push([first, count, seq, index]),
      onFailed: (first, count, error) => outcomes.push([first, count, String((error as GrapevineError).code)]),
    },
  )
  ;(await commit(1)).done()
  ;(await commit(2)).failed(new GrapevineError('StorageFull', 'full', { path: '' }))
  ;(await commit(3)).done()
  await until(() => outcomes.length === 5, 2000, 'all outcomes')
  assert.equal(outcomes, [
    [2, 1, 'RecordTooLarge'],
    [0, 2, 1, 0],
    [3, 1, 1, 2],
    [4, 1, 'StorageFull'],
    [5, 1, 1, 0],
  ])
})

test('values with the same headers become the same records as others', async () => {
  const { topic, commit } = room()
  const headers = { type: 'usual', name: 'Zoë' }
  const outcomes: number[][] = []
  const publish = (size: number) =>
    topic.publishAlike(
      [1, size, 3].map((length) => bytes(length)),
      headers,
      {},
      {
        onDone: (first, count, { index }) => outcomes.push([first, count, index]),
        onFailed: () => assert.unreachable('it failed'),
      },
    )
  const done = topic.publish(bytes(5), { headers })
  publish(2)
  const first = await commit(1)
  first.done()
  await done
  const records = openBatch(first.batch)
  assert.equal(
    Array.from({ length: 4 }, (_, at) => [records?.value(at), records?.headers(at)]),
    [5, 1, 2, 3].map((length) => [bytes(length), headers]),
  )
  publish(limits.batchBytesMax)
  for (const number of [2, 3, 4]) (await commit(number)).done()
  await until(() => outcomes.length === 4, 2000, 'all outcomes')
  assert.equal(outcomes, [
    [0, 3, 1],
    [0, 1, 4],
    [1, 1, 5],
    [2, 1, 6],
  ])
})

test('a failed commit fails its records and no others, and the next publish begins a new feed', async () => {
  const { topic, commit, announced } = room()
  const first = topic.publish(bytes(1))
  ;(await commit(1)).done()
  const { feed } = await first
  const lost = codeOf(topic.publish(bytes(1)))
  const failing = await commit(2)
  const next = topic.publish(bytes(1))
  failing.failed(new GrapevineError('StorageFull', 'full', { path: 'x' }))
  assert.is(await lost, 'StorageFull')
  const third = await commit(3)
  assert.is(third.batch.head.fields.seq, 1, 'a number is never used twice')
  third.done()
  assert.is.not((await next).feed, feed)
  assert.is(announced.length, 2)
})

test('a feed is not continued in a log that lacks its beginning', async () => {
  const { topic, commit, giveAway } = room()
  const feeds: string[] = []
  const seqs: number[] = []
  for (let number = 1; number <= 3; number++) {
    if (number === 3) giveAway()
    const published = topic.publish(bytes(1))
    ;(await commit(number)).done()
    const { feed, seq } = await published
    feeds.push(feed)
    seqs.push(seq)
  }
  assert.equal(seqs, [1, 2, 1])
  assert.is(feeds[1], feeds[0])
  assert.not.equal(feeds[2], feeds[0])
})

test('more than the queue holds is refused, until some of it is written', async () => {
  const { topic, publisher, flow } = room()
  const all: Promise<unknown>[] = []
  const piece = bytes(8 * 1024 * 1024)
  for (let queued = 0; queued < limits.publishQueueBytesMax; queued += piece.length) all.push(topic.publish(piece))
  assert.not.ok(publisher.hasRoom)
  assert.is(await codeOf(topic.publish(bytes(1))), 'QueueFull')
  const stop = flow()
  await publisher.room()
  all.push(topic.publish(bytes(1)))
  await Promise.all(all)
  stop()
})

test('a record of the largest size is a batch of its own; one byte more is refused and disturbs nobody', async () => {
  const { topic, commit } = room()
  const before = topic.publish(bytes(1))
  const large = topic.publish(bytes(limits.recordBytesMax))
  const refused = topic.publish(bytes(limits.recordBytesMax + 1)).catch((error) => error)
  const after = topic.publish(bytes(1))
  const counts: number[] = []
  for (let number = 1; number <= 3; number++) {
    const { batch, done } = await commit(number)
    counts.push(batch.head.fields.count)
    done()
  }
  assert.equal(counts, [1, 1, 1])
  assert.equal(
    (await Promise.all([before, large, after])).map(({ seq }) => seq),
    [1, 2, 3],
  )
  const error = (await refused) as GrapevineError<'RecordTooLarge'>
  assert.is(error.code, 'RecordTooLarge')
  assert.equal(error.data, { bytes: limits.recordBytesMax + 1, limitBytes: limits.recordBytesMax })
  assert.match(error.message, String(limits.recordBytesMax))
})

test('a key or headers beyond their limits are refused', async () => {
  const { topic } = room()
  assert.is(await codeOf(topic.publish(bytes(1), { key: 'k'.repeat(limits.keyBytesMax + 1) })), 'RecordTooLarge')
  assert.is(
    await codeOf(topic.publish(bytes(1), { headers: { a: 'x'.repeat(limits.headerBytesMax) } })),
    'RecordTooLarge',
  )
  assert.is(await codeOf(topic.publish(bytes(1), { headers: { a: 1 as unknown as string } })), 'InvalidOption')
})

test('a wish that makes no sense is refused', async () => {
  const { topic } = room()
  for (const confirm of [-1, 0.5, Number.NaN, 'all' as 'auto'])
    assert.is(await codeOf(topic.publish(bytes(1), { confirm })), 'InvalidOption')
  for (const timeoutMs of [0, -1, Number.NaN])
    assert.is(await codeOf(topic.publish(bytes(1), { timeoutMs })), 'InvalidOption')
})

test('publishMany waits by itself, tells how far it is, and counts once for each record', async () => {
  const { topic, flow, commits, publisher } = room()
  const stop = flow()
  const piece = bytes(500_000)
  let mostWaiting = 0
  function* many(): Generator<Outgoing<Uint8Array>> {
    for (let i = 0; i < 100; i++) {
      mostWaiting = Math.max(mostWaiting, i - commits.reduce((sum, { batch }) => sum + batch.head.fields.count, 0))
      yield { value: piece }
    }
  }
  const told: number[] = []
  const result = await topic.publishMany(many(), { onProgress: ({ published }) => told.push(published) })
  stop()
  assert.equal(result, { published: 100, confirmed: 100, copies: 0 })
  assert.is(told.at(-1), 100)
  assert.equal(
    told,
    [...told].sort((a, b) => a - b),
  )
  assert.ok(mostWaiting <= 20, `${mostWaiting} waited at once`)
  await publisher.idle()
})

test('many that publish many at once wait for one another', async () => {
  const { topic, flow, publisher } = room()
  const stop = flow()
  const values = Array.from({ length: 4 }, () => ({ value: bytes(limits.publishQueueBytesMax / 16) }))
  const stream = async function* () {
    yield* values
  }
  const all = Array.from({ length: 30 }, (_, i) => topic.publishMany(i % 2 === 0 ? values : stream()))
  for (const { published } of await Promise.all(all)) assert.is(published, values.length)
  stop()
  await publisher.idle()
})

test('publishMany of nothing is done at once', async () => {
  assert.equal(await room().topic.publishMany([]), { published: 0, confirmed: 0, copies: 0 })
})

test('publishMany ends with the first failure, after what was queued is dealt with', async () => {
  const { topic, commit } = room()
  async function* broken(): AsyncGenerator<Outgoing<Uint8Array>> {
    yield { value: bytes(1) }
    throw new Error('the source broke')
  }
  const ending = topic.publishMany(broken()).catch((error) => error.message)
  ;(await commit(1)).done()
  assert.is(await ending, 'the source broke')
})

test('publishMany tells of a failure while its source is quiet, and leaves the source', async () => {
  const { topic, commit } = room()
  const more = Promise.withResolvers<void>()
  let isLeft = false
  async function* source(): AsyncGenerator<Outgoing<Uint8Array>> {
    try {
      yield { value: bytes(1) }
      await more.promise
      yield { value: bytes(1) }
      assert.unreachable()
    } finally {
      isLeft = true
    }
  }
  const ending = codeOf(topic.publishMany(source()))
  ;(await commit(1)).failed(new GrapevineError('StorageFull', 'full', { path: 'x' }))
  assert.is(await ending, 'StorageFull')
  more.resolve()
  await turn()
  assert.ok(isLeft)
})

test('stopping fails what is queued, finishes what is being written, and does not wait for confirmations', async () => {
  const { topic, commit, publisher, confirmations } = room()
  const writing = codeOf(topic.publish(bytes(1), { confirm: 1, timeoutMs: 60_000 }))
  const { done } = await commit(1)
  const queued = codeOf(topic.publish(bytes(1)))
  confirmations.close()
  const stopped = publisher.stop()
  assert.is(await queued, 'PeerClosed')
  done()
  assert.is(await writing, 'PeerClosed')
  await stopped
})

test('what is no text in UTF-8 is refused, so that two keys or ids are not taken for one', async () => {
  const { topic } = room()
  const half = 'order-😀'.slice(0, 7)
  assert.is(await codeOf(topic.publish(new Uint8Array(1), { key: half })), 'InvalidOption')
  assert.is(await codeOf(topic.publish(new Uint8Array(1), { headers: { id: half } })), 'InvalidOption')
  assert.is(await codeOf(topic.publish(new Uint8Array(1), { headers: { [half]: 'id' } })), 'InvalidOption')
})

test('an error of who hears of the progress is that of the publishing', async () => {
  const { topic, commits } = room()
  const onProgress = () => {
    throw new Error('mine')
  }
  const publishing = topic
    .publishMany([{ value: new Uint8Array(1) }], { confirm: 0, onProgress })
    .catch(({ message }) => message)
  await until(() => commits.length === 1)
  commits[0]?.done()
  assert.is(await publishing, 'mine')
})

test.run()
