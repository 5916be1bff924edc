/** KafkaJS writes to a compacted topic, and each of three peers reads the records that are left. */
import { isDeepStrictEqual } from 'node:util'
import kafkajs from 'kafkajs'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { clusterOf } from './cluster.ts'

const test = suite('client')

test(
  'a topic that is too small to be compacted for its size is compacted after max.compaction.lag.ms',
  async (tools) => {
    const { brokers, peers } = await clusterOf(tools)
    const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
    const [admin, producer] = [kafka.admin(), kafka.producer({ idempotent: true })]
    for (const client of [admin, producer]) {
      tools.use(() => client.disconnect())
      await client.connect()
    }
    const configEntries = [
      { name: 'cleanup.policy', value: 'compact' },
      { name: 'max.compaction.lag.ms', value: '100' },
    ]
    await admin.createTopics({ topics: [{ topic: 'prices', configEntries }] })
    const send = (key: string, value: string) => producer.send({ topic: 'prices', messages: [{ key, value }] })
    const allPeersKeep = async (offsets: number[]) => {
      for (const { client } of peers) {
        const read = async () => {
          const found: number[] = []
          for await (const { offset } of client.log('prices').read({ from: 'earliest' })) {
            found.push(offset)
            if (offset === offsets.at(-1)) break
          }
          return found
        }
        await until(async () => isDeepStrictEqual(await read(), offsets), 60_000, `the offsets are ${offsets}`)
      }
    }

    await send('tea', '1')
    await send('milk', '2')
    await send('tea', '3')
    await allPeersKeep([1, 2])
    await send('milk', '4')
    await allPeersKeep([2, 3])
  },
  { deadlineMs: 180_000 },
)

test.run()
