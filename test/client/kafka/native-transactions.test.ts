/** KafkaJS and the JavaScript API share transactions and transactional ids. */
import kafkajs from 'kafkajs'
import * as assert from 'uvu/assert'
import { serveKafka } from '../../../node/kafka.ts'
import { acquainted, codeOf, meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('kafka and native transactions')

test(
  "a native producer fences Kafka's, an operator aborts Kafka's transaction, and Kafka's consumer sees only the commit",
  async ({ use }) => {
    const [serving, producing, operating] = await meshOf(use, 3)
    await acquainted([serving, producing, operating])
    const { address } = use(await serveKafka({ peer: serving, listen: '127.0.0.1:0' }))
    const kafka = new kafkajs.Kafka({ brokers: [address], logLevel: kafkajs.logLevel.NOTHING })
    await serving.log('orders').create()
    const begin = async (transactionalId: string) => {
      const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
      await producer.connect()
      use(() => producer.disconnect())
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'orders', messages: [{ value: 'aborted' }] })
      return transaction
    }
    const transactions = [await begin('shop'), await begin('stuck')]
    await operating.abortTransaction('stuck')
    const record = { key: Buffer.of(255), value: null, time: 1_000 }
    await producing.producer('shop').transaction((tx) => tx.appendRaw(producing.log('orders'), record))
    for (const transaction of transactions) assert.is.not(await codeOf(transaction.commit()), 'none')

    const consumer = kafka.consumer({ groupId: 'audit', maxWaitTimeInMs: 200 })
    const received: kafkajs.KafkaMessage[] = []
    await consumer.connect()
    use(() => consumer.disconnect())
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void received.push(message) })
    await until(() => received.length > 0, 60_000, 'the committed record')
    assert.equal(
      received.map(({ key, value, timestamp }) => ({ key, value, time: Number(timestamp) })),
      [record],
    )
  },
  { deadlineMs: 120_000 },
)

test.run()
