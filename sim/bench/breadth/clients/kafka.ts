/** Kafka, with one partition for each topic. Concurrent messages to one topic share a batch. */
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { inBatches } from '../../batches.ts'
import type { Client, Target } from '../client.ts'

/** Kafka's default limit for a batch is 1 MiB. */
const batchBytesMax = 1_000_000

export async function openKafka({ port }: Target): Promise<Client> {
  const retry = { retries: 20, initialRetryTime: 20, maxRetryTime: 1_000 }
  const kafka = new Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: logLevel.NOTHING, retry })
  const admin = kafka.admin()
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await Promise.all([admin.connect(), producer.connect()])
  return {
    log: {
      // Sending retries until the topic has a leader.
      declare: (topic) =>
        admin.createTopics({ topics: [{ topic, numPartitions: 1, replicationFactor: 1 }], waitForLeaders: false }),
      sender: (topic, bytesMax) =>
        inBatches(Math.floor(batchBytesMax / bytesMax), (bodies) =>
          producer.send({ topic, messages: bodies.map((value) => ({ value })) }),
        ),
      async consume(topic, inbox) {
        const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 100 })
        consumer.on(consumer.events.CRASH, ({ payload }) => void (payload.restart || inbox.fail(payload.error)))
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({
          autoCommit: false,
          async eachBatch({ batch }) {
            const offset = String(Number(batch.lastOffset()) + 1)
            const acked = consumer.commitOffsets([{ topic, partition: batch.partition, offset }])
            for (const { value } of batch.messages) inbox.take(String(value), acked)
            await acked
          },
        })
        return () => consumer.disconnect()
      },
    },
  }
}
