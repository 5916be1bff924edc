/** Pulsar's protocol through three peers, and its messages as other protocols see them. */
import { once } from 'node:events'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import * as assert from 'uvu/assert'
import { encodeFrame } from '../../../node/gateway/pulsar/frames.ts'
import { serveKafka } from '../../../node/kafka.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { batchOf, PulsarClient, pulsarMesh } from './client.ts'

const test = suite('pulsar')
const patient = { deadlineMs: 90_000 }
const textsOf = (messages) => messages.map(({ text }) => text)
const codeOf = (promise) =>
  promise.then(
    () => 'accepted',
    ({ code }) => code,
  )

test(
  'the API, Kafka and Pulsar each read what all three have written, also through a queue',
  async ({ use }) => {
    const { peers, clients } = await pulsarMesh(use)
    const producer = await clients[0].producer('mixed')
    const message = (value) => ({ value, key: 'k', properties: [{ key: 'from', value }] })
    await producer.send(batchOf([message('pulsar 1'), message('pulsar 2')]))
    const log = peers[1].log('mixed', { codec: 'text' })
    await log.append('api', { key: 'k', headers: { from: 'api' } })
    const server = use(await serveKafka({ peer: peers[2], listen: '127.0.0.1:0' }))
    const kafka = new Kafka({ brokers: [server.address], logLevel: logLevel.NOTHING })
    const [writer, reader] = [
      kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }),
      kafka.consumer({ groupId: 'g', maxWaitTimeInMs: 100 }),
    ]
    use(() => Promise.all([writer.disconnect(), reader.disconnect()]))
    await writer.connect()
    await writer.send({ topic: 'mixed', messages: [{ key: 'k', value: 'kafka', headers: { from: 'kafka' } }] })

    const expected = ['pulsar 1', 'pulsar 2', 'api', 'kafka'].map((value, offset) => `${offset} k ${value} ${value}`)
    const seen = { pulsar: [], api: [], kafka: [], queue: [] }
    const consumer = await clients[1].consumer('mixed', 's', { type: 'exclusive' })
    for (const { id, index, key, text, properties } of await consumer.take(4))
      seen.pulsar.push(`${id.entryId + index} ${key} ${text} ${properties.from}`)
    for await (const { offset, key, value, headers } of log.read({ from: 'earliest' }))
      if (seen.api.push(`${offset} ${key} ${value} ${headers.from}`) === 4) break
    await reader.subscribe({ topic: 'mixed', fromBeginning: true })
    await reader.run({
      eachMessage: async ({ message: { offset, key, value, headers } }) =>
        void seen.kafka.push(`${offset} ${key} ${value} ${headers.from}`),
    })
    await log.bind({ queue: 'jobs', from: 'earliest' })
    for await (const record of peers[0].queue('jobs', { codec: 'text' }).consume()) {
      const { value, headers } = record
      await record.ack()
      if (seen.queue.push(`${headers['x-log-offset']} ${headers['x-log-key']} ${value} ${headers.from}`) === 4) break
    }
    await until(() => seen.kafka.length === 4, 30_000)
    assert.equal(
      { ...seen, queue: seen.queue.sort() },
      { pulsar: expected, api: expected, kafka: expected, queue: expected },
    )
  },
  patient,
)

test(
  'a batch comes again without its acknowledged messages, and an old id can still be acknowledged',
  async ({ use }) => {
    const { peers, clients } = await pulsarMesh(use)
    const producer = await clients[0].producer('batches')
    const ids = [await producer.send(batchOf(['a', 'b', 'c'])), await producer.send(batchOf(['d', 'e']))]
    const first = await clients[1].consumer('batches', 'my.subscription')
    await first.take(5)
    await first.ack([{ id: { ...ids[0], ackSet: [0b101] } }])
    await first.close()
    const second = await clients[2].consumer('batches', 'my.subscription', { permits: 0 })
    await second.ack([{ id: ids[1] }])
    second.flow(10)
    assert.equal(textsOf(await second.take(2)), ['a', 'c'])
    assert.is((await peers[0].log('batches').group('pulsar:my.subscription').status()).lag, 2)
  },
  patient,
)

test(
  'a transaction commits or aborts its messages and acknowledgements together, through any peer',
  async ({ use }) => {
    const { clients } = await pulsarMesh(use)
    const [input, output] = [await clients[0].producer('in'), await clients[0].producer('out')]
    await input.send('order')
    const [worker, results] = [await clients[1].consumer('in', 's'), await clients[2].consumer('out', 's')]
    for (const isAborted of [true, false]) {
      const messages = await worker.take(1)
      const { transaction } = await clients[1].request('newTransaction', { timeoutMs: 60_000 })
      await output.send(isAborted ? 'aborted' : 'committed', { transaction })
      await worker.ack(messages, { transaction })
      const { transaction: rival } = await clients[1].request('newTransaction', { timeoutMs: 60_000 })
      assert.is(await codeOf(worker.ack(messages, { transaction: rival })), 'TransactionConflict')
      await clients[2].request('endTransaction', { transaction, isAborted })
      assert.is(await codeOf(output.send('late', { transaction })), 'NotAllowedError')
    }
    await output.send('end')
    assert.equal(textsOf(await results.take(2)), ['committed', 'end'])
    await until(async () => (await clients[1].request('consumerStats', worker)).backlog === 0, 20_000)
    assert.equal(worker.received, [])
  },
  patient,
)

test(
  'the names and the exclusive access of producers hold across peers',
  async ({ use }) => {
    const { clients } = await pulsarMesh(use)
    const [exclusive, fencing] = [{ accessMode: 1 }, { accessMode: 3 }]
    const named = await clients[0].producer('owned', { name: 'one' })
    assert.is(await codeOf(clients[1].producer('owned', { name: 'one' })), 'ProducerBusy')
    assert.is(await codeOf(clients[1].producer('owned', exclusive)), 'ProducerFenced')
    await named.close()
    const owner = await clients[1].producer('owned', exclusive)
    assert.is(await codeOf(clients[2].producer('owned')), 'ProducerBusy')
    await owner.send('kept')
    const usurper = await clients[2].producer('owned', fencing)
    owner.send('fenced').catch(() => undefined)
    await until(() => clients[1].notices.some(({ name }) => name === 'closeProducer'), 20_000)
    assert.is(
      await codeOf(clients[1].producer('owned', { ...exclusive, topicEpoch: owner.topicEpoch })),
      'ProducerFenced',
    )
    await usurper.send('new')
    assert.equal(textsOf(await (await clients[0].consumer('owned', 's')).take(2)), ['kept', 'new'])
  },
  patient,
)

test(
  'bad input gets an error, and only a malformed frame ends the connection',
  async ({ use }) => {
    const { servers, clients } = await pulsarMesh(use, 1)
    const [client] = clients
    const producer = await client.producer('careful')
    assert.is(await codeOf(client.producer('persistent://no/such/namespace')), 'TopicNotFound')
    assert.is(await codeOf(client.producer('a/b')), 'InvalidTopicName')
    assert.is(await codeOf(client.consumer('careful', 'x'.repeat(1_000))), 'NotAllowedError')
    assert.is(await codeOf(client.request('seek', { consumerId: 99 })), 'ConsumerNotFound')
    const frames = [
      Buffer.from('7fffffff', 'hex'),
      Buffer.from('0000000600000002ffff', 'hex'),
      encodeFrame('connect', { clientVersion: 'again' }),
    ]
    for (const frame of frames) {
      const other = await PulsarClient.open(use, servers[0].address)
      other.socket.write(frame)
      await once(other.socket, 'close')
      assert.match(other.notices[0].message, 'a frame is malformed')
    }
    assert.is((await producer.send('still open')).entryId, 0)
  },
  patient,
)

test(
  'a value that breaks the schema gets the refusal that each client library understands',
  async ({ use }) => {
    const { peers, servers, clients } = await pulsarMesh(use, 1)
    const consumer = await clients[0].consumer('checked', 's')
    await peers[0].schemas().register('checked-value', { format: 'json', schema: { type: 'number' } })
    await peers[0].schemas().setRequired('checked', true)
    const cases = [
      ['Pulsar-Java-v4', ['NotAllowedError', 5], ['1', '2']],
      ['Pulsar-CPP-v4', ['ChecksumError', 3], ['1', '2']],
      ['Pulsar Go v0', ['closed', undefined], ['1']],
    ]
    for (const [clientVersion, refusal, stored] of cases) {
      const producer = await (await PulsarClient.open(use, servers[0].address, { clientVersion })).producer('checked')
      const bad = batchOf(['0', 'x', '0'], { sequenceId: 3 })
      const sending = [producer.send('1'), producer.send(bad, { highestSequenceId: 5 }), producer.send('2')]
      const [, { reason }] = await Promise.allSettled(sending)
      assert.equal([reason.code, reason.sequenceId], refusal)
      await (await clients[0].producer('checked')).send('9')
      assert.equal(textsOf(await consumer.take(stored.length + 1)), [...stored, '9'])
    }
  },
  patient,
)

test(
  'a transaction cannot acknowledge a message that is already acknowledged',
  async ({ use }) => {
    const { clients } = await pulsarMesh(use)
    const [producer, client] = [await clients[0].producer('in'), clients[1]]
    const worker = await client.consumer('in', 's', { type: 'exclusive' })
    for (const message of ['plain', 'committed', batchOf(['a', 'b']), 'c', 'd']) await producer.send(message)
    const [plain, committed, a, , , d] = await worker.take(6)
    const commit = async (command) => {
      const { transaction } = await client.request('newTransaction', { timeoutMs: 60_000 })
      await worker.ack([], { ...command, transaction })
      await client.request('endTransaction', { transaction, isAborted: false })
    }
    const backlogIs = (count) =>
      until(async () => (await client.request('consumerStats', worker)).backlog === count, 20_000)
    const onlyA = { ids: [{ ...a.id, ackSet: [0b10] }] }
    await worker.ack([plain])
    await commit({ ids: [committed.id] })
    await commit(onlyA)
    await backlogIs(3)
    // The next consumer receives the batch without `a`, but the application may still have the first copy of `a`.
    await worker.close()
    Object.assign(worker, await client.consumer('in', 's', { type: 'exclusive' }))
    assert.equal(textsOf(await worker.take(3)), ['b', 'c', 'd'])
    for (const again of [{ ids: [plain.id] }, { ids: [committed.id] }, onlyA, { type: 1, ids: [committed.id] }])
      assert.is(await codeOf(commit(again)), 'TransactionConflict')
    await commit({ type: 1, ids: [d.id] })
    await backlogIs(0)
  },
  patient,
)

test(
  'the C++ client may settle messages before its consumer is open, and is told to try again after a refusal',
  async ({ use }) => {
    const { servers, clients } = await pulsarMesh(use, 1)
    const client = await PulsarClient.open(use, servers[0].address, { clientVersion: 'Pulsar-CPP-v4' })
    const producer = await clients[0].producer('early')
    const [acknowledged, returned] = [await producer.send('a'), await producer.send('b')]
    const request = { topic: 'early', subscription: 's', type: 0, initialPosition: 1 }
    client.socket.cork()
    const subscribing = client.request('subscribe', { ...request, consumerId: 70 })
    client.write('redeliver', { consumerId: 70, ids: [returned] })
    const acknowledging = client.request('ack', { consumerId: 70, type: 0, ids: [acknowledged] })
    client.socket.uncork()
    await Promise.all([subscribing, acknowledging])
    assert.is((await client.request('consumerStats', { consumerId: 70 })).backlog, 1)
    assert.equal(client.notices, [])

    assert.is(await codeOf(client.request('subscribe', { ...request, consumerId: 71 })), 'ConsumerBusy')
    await until(() => client.notices.length > 0, 20_000, 'the notice')
    assert.equal(client.notices, [{ name: 'closeConsumer', consumerId: 71, requestId: -1 }])
  },
  patient,
)

test.run()
