/** Programs use three peers with @platformatic/kafka. */
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { clusterOf } from './cluster.ts'

const test = suite('client')
const readCommitted = 1

for (const groupProtocol of ['classic', 'consumer'] as const)
  test(
    `@platformatic/kafka produces, consumes with the ${groupProtocol} group protocol and commits transactions`,
    async (tools) => {
      const { use } = tools
      const cluster = { clientId: 'shop', bootstrapBrokers: (await clusterOf(tools)).brokers }
      const admin = use(new Admin(cluster))
      await admin.createTopics({ topics: ['orders'], partitions: 3, replicas: 3 })
      await admin.createTopics({ topics: ['bills'], partitions: 1, replicas: 3 })
      const committed = async () => {
        const [group] = await admin.listConsumerGroupOffsets({ groups: ['orders'] })
        const partitions = group?.topics.flatMap((topic) => topic.partitions) ?? []
        return partitions.reduce((sum, { committedOffset }) => sum + Number(committedOffset), 0)
      }
      const take = async (topic: string, count: number) => {
        const group = { groupId: topic, groupProtocol, autocommit: false, isolationLevel: readCommitted }
        const consumer = new Consumer({ ...cluster, ...group, deserializers: stringDeserializers, maxWaitTime: 200 })
        use(() => consumer.close(true))
        const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
        const messages = []
        for await (const message of stream.iterator({ destroyOnReturn: false }))
          if (messages.push(message) === count) break
        stream.resume()
        return { consumer, messages }
      }

      const writing = { ...cluster, serializers: stringSerializers, idempotent: true }
      const producer = use(new Producer(writing))
      const sent = []
      for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
        const values = Array.from({ length: 10 }, (_, at) => `${compression} ${at}`)
        await producer.send({ compression, messages: values.map((value) => ({ topic: 'orders', key: value, value })) })
        sent.push(...values)
      }
      const { consumer, messages } = await take('orders', sent.length)
      assert.equal(messages.map(({ value }) => value).sort(), sent.sort())

      const biller = use(new Producer({ ...writing, transactionalId: 'biller' }))
      // With the consumer protocol, this client sends the generation 0 instead of the member's epoch in a transaction.
      const addsOffsets = groupProtocol === 'classic'
      const ordered = messages.filter(({ partition }) => partition === 0)
      for (const [value, order] of [['first', ordered[0]], ['aborted', ordered[1]], ['last']] as const) {
        const transaction = await biller.beginTransaction()
        await transaction.send({ messages: [{ topic: 'bills', value }] })
        if (addsOffsets && order !== undefined) {
          await transaction.addConsumer(consumer)
          await transaction.addOffset(order)
        }
        await (value === 'aborted' ? transaction.abort() : transaction.commit())
      }
      assert.equal(
        (await take('bills', 2)).messages.map(({ value }) => value),
        ['first', 'last'],
      )
      assert.is(await committed(), addsOffsets ? 1 : 0)
      for (const message of messages) await message.commit()
      assert.is(await committed(), sent.length)
    },
    { deadlineMs: 120_000 },
  )

test.run()
