/**
 * Compaction, retention, transactions, deduplication, compression, delays, seeking, clearing and stats, each with the
 * others. Every topic deduplicates, and every entry is compressed and sent twice.
 */
import { deflateSync } from 'node:zlib'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { batchOf } from '../pulsar/client.ts'
import { begin, eventually, pathOf, pick, settlesAt, storiesOf, textsOf, threeOf } from './bench.ts'

const test = suite('pulsar pairs')
const together = storiesOf(test)
const inAnHour = () => ({ deliverAt: Date.now() + 3_600_000 })
const noRetention = { retentionTimeInMinutes: 0, retentionSizeInMB: 0 }

/** The first letter of a text is its key. */
function entryOf(texts, metadata = {}) {
  const batch = batchOf(texts.map((value) => ({ key: value[0], value })))
  return {
    ...batch,
    value: deflateSync(batch.value),
    compression: 2,
    uncompressedSize: batch.value.length,
    ...metadata,
  }
}

/** A topic with the subscription `s`. Its producer, its consumers and its administrator use different peers. */
async function topicOf([a, b, c], t) {
  const admin = (line, body) => c.admin(line.replace(' ', ` ${pathOf(t)}/`), body)
  await admin('PUT subscription/s')
  await admin('POST deduplicationEnabled', true)
  await eventually(async () => (await a.admin(`GET ${pathOf(t)}/deduplicationEnabled`)) === true)
  const producer = await a.client.producer(t, { name: 'p' })
  let sequenceId = 0
  const send = async (texts, { transaction, ...metadata } = {}) => {
    const entry = entryOf(texts, { sequenceId: sequenceId++, ...metadata })
    const [id, again] = await Promise.all([0, 1].map(() => producer.send(entry, { transaction })))
    assert.is(again.entryId, -1)
    return id
  }
  const end = (transaction, outcome) =>
    a.client.request('endTransaction', { transaction, isAborted: outcome === 'abort' })
  const consumer = (name = 's', options = {}) => b.client.consumer(t, name, options)
  return {
    ...{ admin, producer, send, end, consumer },
    begin: () => begin(a.client),
    counts: async () => pick(await c.subscription(t), 'msgBacklog msgDelayed'),
    stored: async () => (await admin('GET internalStats')).numberOfEntries,
    async sendIn(outcome, texts, metadata = {}) {
      const transaction = await begin(a.client)
      const id = await send(texts, { transaction, ...metadata })
      await end(transaction, outcome)
      return id
    },
    /** Unlike a reader, this does not hold back retention. */
    async oldest() {
      const response = await fetch(`${c.endpoint}/admin/v2/${pathOf(t)}/examinemessage?initialPosition=earliest`)
      return (await response.text()).slice(0, 20)
    },
    /** Returns the small messages before `z`. Each replica compacts in its own time, so a test must repeat this. */
    async replay() {
      const reader = await consumer(`reader-${sequenceId++}`, { isDurable: false })
      await eventually(() => reader.received.some(({ key }) => key === 'z'))
      await reader.close()
      return reader.received.filter(({ key, value }) => key !== 'z' && value.length < 1_000)
    },
    /** Returns what a consumer receives before a new message with the text `last`. */
    async before(last, receiver) {
      await send([last])
      await eventually(() => textsOf(receiver.received).includes(last))
      return textsOf(receiver.received.splice(0)).slice(0, -1)
    },
  }
}

together('through three peers', threeOf, {
  async 'a transaction stores a message once, also if it comes again through another peer'(all, t) {
    const [topic, [, b, c]] = [await topicOf(all, t), all]
    const transaction = await topic.begin()
    await topic.send(['a plain'])
    await topic.send(['b once'], { transaction })
    await topic.producer.close()
    await eventually(async () => (await b.admin(`GET ${pathOf(t)}/deduplicationEnabled`)) === true)
    const second = await b.client.producer(t, { name: 'p' })
    assert.is(Number(second.lastSequenceId), 1)
    assert.is((await second.send(entryOf(['b twice'], { sequenceId: 1 }), { transaction })).entryId, -1)
    await (await c.client.producer(t)).send(entryOf(['c other'], { sequenceId: 1 }), { transaction })
    await topic.end(transaction, 'commit')
    assert.is((await second.send(entryOf(['b outside'], { sequenceId: 1 }))).entryId, -1)
    await second.send(entryOf(['d last'], { sequenceId: 2 }))
    assert.equal(textsOf(await (await topic.consumer()).take(4)), ['a plain', 'b once', 'c other', 'd last'])
    assert.is((await c.stats(t)).msgInCounter, 4)
  },

  async 'a message that follows a refused one of an ended transaction is not lost'(all, t) {
    const topic = await topicOf(all, t)
    const [ended, open] = [await topic.begin(), await topic.begin()]
    await topic.send(['a aborted'], { transaction: ended })
    await all[1].client.request('endTransaction', { transaction: ended, isAborted: true })
    await settlesAt(topic.stored, 2)
    const outcomeOf = (producer, text, sequenceId, transaction) =>
      producer.send(entryOf([text], { sequenceId }), { transaction }).catch(({ code }) => code)
    assert.is(await outcomeOf(topic.producer, 'b late', 1, ended), 'NotAllowedError')
    assert.is(await outcomeOf(topic.producer, 'c kept', 2, open), 'closed')
    const again = await eventually(() => all[0].client.producer(t, { name: 'p' }).catch(() => undefined))
    await outcomeOf(again, 'c kept', 2, open)
    await topic.end(open, 'commit')
    assert.equal(textsOf(await (await topic.consumer()).take(1)), ['c kept'])
  },

  async 'a seek keeps delays, and brings back neither aborted messages nor duplicates'(all, t) {
    const topic = await topicOf(all, t)
    const first = await topic.send(['a', 'b'], { publishTime: 1_000 })
    const aborted = await topic.sendIn('abort', ['c aborted'], { publishTime: 2_000 })
    await topic.sendIn('commit', ['d delayed'], { publishTime: 3_000, ...inAnHour() })
    await topic.sendIn('abort', ['e delayed and aborted'], { publishTime: 4_000, ...inAnHour() })
    const due = await topic.sendIn('commit', ['f due'], { publishTime: 5_000, deliverAt: Date.now() + 200 })
    let consumer = await topic.consumer()
    await consumer.ack(await consumer.take(3))
    await settlesAt(topic.counts, [1, 1])
    for (const [to, expected] of [
      [{ id: first }, ['a', 'b', 'f due']],
      [{ id: aborted }, ['f due']],
      [{ time: 1_500 }, ['f due']],
    ]) {
      await consumer.ask('seek', to)
      consumer = await topic.consumer()
      assert.equal(textsOf(await consumer.take(expected.length)), expected)
      await settlesAt(topic.counts, [expected.length + 1, 1])
    }
    await consumer.ask('seek', { id: due })
    consumer = await topic.consumer()
    assert.equal(await topic.before('z', consumer), ['f due'])
    await settlesAt(topic.counts, [2, 0])
  },

  async 'clearing outlasts an aborted acknowledgement and a resend, but not a seek'(all, t) {
    const topic = await topicOf(all, t)
    await topic.send(['a', 'b'])
    await topic.sendIn('commit', ['c'])
    await topic.send(['d delayed'], inAnHour())
    const [consumer, transaction] = [await topic.consumer(), await topic.begin()]
    await consumer.ack((await consumer.take(3)).slice(2), { transaction })
    await topic.admin('POST subscription/s/skip_all')
    await topic.end(transaction, 'abort')
    assert.is((await topic.producer.send(entryOf(['a', 'b'], { sequenceId: 0 }))).entryId, -1)
    await settlesAt(topic.counts, [0, 0])
    assert.equal(await topic.before('e', consumer), [])
    await consumer.ask('seek', { time: 0 })
    assert.equal(await topic.before('z', await topic.consumer()), ['a', 'b', 'c', 'e'])
    await settlesAt(topic.counts, [6, 1])
  },

  async 'as in Pulsar, markers and aborted messages count as backlog until a consumer passes them'(all, t) {
    const topic = await topicOf(all, t)
    await topic.sendIn('commit', ['a', 'b'])
    await topic.sendIn('abort', ['c aborted', 'd aborted'])
    await topic.sendIn('commit', ['e'])
    await settlesAt(topic.counts, [8, 0])
    await topic.admin('POST subscription/s/skip/1')
    assert.equal(await topic.before('z', await topic.consumer()), ['b', 'e'])
    await settlesAt(topic.counts, [3, 0])
  },

  async 'clearing passes an open transaction, but retention leaves its messages'(all, t) {
    const topic = await topicOf(all, t)
    await topic.admin('POST retention', noRetention)
    await topic.send(['a removed'])
    const transaction = await topic.begin()
    await topic.send(['b', 'c'], { transaction })
    await topic.admin('POST subscription/s/skip_all')
    await settlesAt(topic.stored, 2)
    const late = await topic.consumer('late')
    await topic.end(transaction, 'commit')
    assert.equal(await topic.before('y', late), ['b', 'c'])
    assert.equal(await topic.before('z', await topic.consumer()), ['y'])
  },

  async 'retention keeps delayed messages and sequence ids, and a half removed abort stays hidden'(all, t) {
    const topic = await topicOf(all, t)
    await topic.admin('POST retention', noRetention)
    const [removed, transaction] = [await topic.sendIn('commit', ['a', 'b']), await topic.begin()]
    await topic.send(['c aborted'], { transaction })
    await topic.send(['d delayed'], inAnHour())
    await topic.send(['e aborted'], { transaction })
    await topic.end(transaction, 'abort')
    const consumer = await topic.consumer()
    await consumer.ack(await consumer.take(2))
    await settlesAt(topic.stored, 3)
    assert.is((await topic.producer.send(entryOf(['a', 'b'], { sequenceId: 0 }))).entryId, -1)
    await consumer.ask('seek', { id: removed })
    assert.equal(await topic.before('y', await topic.consumer()), [])
    await settlesAt(topic.counts, [2, 1])
    assert.equal(await topic.before('z', await topic.consumer('all', { type: 'exclusive' })), ['d delayed', 'y'])
  },

  async 'retention keeps a message whose acknowledgement is pending, and expiry ends a delay'(all, t) {
    const topic = await topicOf(all, t)
    await topic.admin('POST retention', noRetention)
    for (const text of ['a', 'b']) await topic.send([text])
    const [consumer, transaction] = [await topic.consumer(), await topic.begin()]
    const [a, b] = await consumer.take(2)
    await consumer.ack([b], { transaction })
    await consumer.ack([a])
    await settlesAt(topic.stored, 1)
    await topic.end(transaction, 'abort')
    assert.equal(textsOf(await consumer.take(1)), ['b'])
    await topic.send(['c delayed'], inAnHour())
    await settlesAt(topic.counts, [2, 1])
    await topic.admin('POST messageTTL?messageTTL=1')
    await settlesAt(topic.counts, [0, 0])
    await settlesAt(topic.stored, 0)
  },

  async 'the compacted view ends at an open transaction, and outlasts clearing and seeking'(all, t) {
    const topic = await topicOf(all, t)
    await topic.send(['a old', 'b kept', 'c old'])
    await topic.sendIn('commit', ['a new'])
    await topic.send(['c delayed'], inAnHour())
    const transaction = await topic.begin()
    await topic.send(['b aborted'], { transaction })
    await settlesAt(topic.counts, [7, 0])
    await topic.admin('PUT compaction')
    await eventually(async () => (await all[1].admin(`GET ${pathOf(t)}/compaction`)).status === 'SUCCESS')
    await topic.end(transaction, 'abort')
    const [compacted, view] = [{ type: 'exclusive', readsCompacted: true }, ['b kept', 'a new', 'c delayed']]
    const reader = await topic.consumer('r', compacted)
    assert.equal(await topic.before('x', reader), view)
    await topic.admin('POST subscription/r/skip_all')
    await reader.ask('seek', { time: 0 })
    assert.equal(await topic.before('y', await topic.consumer('r', compacted)), [...view, 'x'])
    assert.equal(await topic.before('z', await topic.consumer()), ['a old', 'b kept', 'c old', 'a new', 'x', 'y'])
  },

  async 'compaction with retention keeps sequence ids and the newest committed value'(all, t) {
    const topic = await topicOf(all, t)
    await topic.admin('POST compactionThreshold', 1)
    await topic.admin('POST retention', noRetention)
    await topic.send(['a old', 'b kept'])
    await topic.sendIn('commit', ['a new'])
    await topic.sendIn('abort', ['b aborted'])
    for (let sent = 0; sent < 3; sent++)
      await topic.send(['f'], { ...batchOf([{ key: 'f', value: 'f'.repeat(3_000_000) }]), compression: undefined })
    await topic.send(['z'])
    await topic.admin('POST subscription/s/skip_all')
    await settlesAt(topic.oldest, 'b kept')
    await settlesAt(async () => textsOf(await topic.replay()), ['b kept', 'a new'])
    assert.is((await topic.producer.send(entryOf(['a new'], { sequenceId: 1 }))).entryId, -1)
  },

  async 'compaction with retention keeps delays, event times, chunks and encryption'(all, t) {
    const topic = await topicOf(all, t)
    await topic.admin('POST compactionThreshold', 1)
    await topic.admin('POST retention', noRetention)
    const [encryptionKeys, chunked] = [[Buffer.from('sealed')], { key: 'c', uuid: 'u', chunks: 2 }]
    const kept = [
      { value: 'timed', key: 'a', eventTime: 5, orderingKey: Buffer.from('o') },
      { value: 'secret', key: 'b', encryptionKeys },
      { value: 'a batch of secrets', key: 'b', count: 2, encryptionKeys },
      { value: 'first half', ...chunked, chunk: 0 },
      { value: 'second half', ...chunked, chunk: 1 },
    ]
    const large = { value: 'f'.repeat(3_000_000), key: 'f' }
    const replaced = { value: 'replaced', key: 'b', encryptionKeys }
    for (const message of [replaced, ...kept, { value: 'later', key: 'd', ...inAnHour() }, large, large, large])
      await topic.producer.send(message)
    await topic.producer.send({ value: 'z', key: 'z' })
    await topic.admin('POST subscription/s/skip_all')
    await settlesAt(topic.oldest, 'timed')
    const fields = 'value key eventTime orderingKey encryptionKeys count uuid chunk chunks'
    const read = async () =>
      (await topic.replay()).map(({ metadata, text }) => pick({ ...metadata, value: text }, fields))
    await settlesAt(
      read,
      kept.map((message) => pick(message, fields)),
    )
  },
})

test.run()
