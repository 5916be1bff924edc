/** A consumer without partitions takes over, although the group's coordinator fails together with the other members. */
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { clusterOf } from './cluster.ts'

const test = suite('kafka survivor')

/** After `die`, nothing that the consumer sends reaches a peer. */
async function consumerOf(use, brokers, topic) {
  const state = { isDead: false, owns: false, values: new Set(), sockets: [] }
  const socketFactory = ({ host, port, onConnect }) => {
    if (state.isDead) throw new Error('dead')
    const socket = connect({ host, port }, onConnect)
    state.sockets.push(socket)
    return socket
  }
  const consumer = new Kafka({ brokers, socketFactory, logLevel: logLevel.NOTHING }).consumer({
    ...{ groupId: topic, sessionTimeout: 6_000, heartbeatInterval: 1_000, maxWaitTimeInMs: 500 },
    retry: { restartOnFailure: async () => !state.isDead },
  })
  const die = () => {
    state.isDead = true
    for (const socket of state.sockets) socket.destroy(new Error('dead'))
  }
  use(() => {
    die()
    return consumer.disconnect()
  })
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    state.owns = payload.memberAssignment[topic] !== undefined
  })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void state.values.add(String(message.value)) })
  return Object.assign(state, { die })
}

test(
  'the last member of a group gets the partition, whichever peer dies with the others',
  async (tools) => {
    const { peers, brokers, restart } = await clusterOf(tools)
    const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    tools.use(() => Promise.all([admin.disconnect(), producer.disconnect()]))
    await producer.connect()
    for (const at of peers.keys()) {
      // Among six groups, the peer coordinates some. The members of each die at another moment of its failover.
      const topics = [0, 1, 2, 3, 4, 5].map((n) => `readings-${at}-${n}`)
      await admin.createTopics({ topics: topics.map((topic) => ({ topic, numPartitions: 1 })) })
      const groupOf = (topic) => Promise.all(brokers.map((broker) => consumerOf(tools.use, [broker], topic)))
      const groups = await Promise.all(topics.map(groupOf))
      await until(() => groups.every((group) => group.filter(({ owns }) => owns).length === 1), 60_000)
      const survivors = groups.map(
        (group) => group.find(({ owns }, home) => !owns && home === at) ?? group.find(({ owns }) => !owns),
      )
      const dying = groups.map(async (group, n) => {
        await sleep(1_500 * n)
        for (const each of group) if (each !== survivors[n]) each.die()
      })
      await sleep(3_000)
      await peers[at].kill()
      await Promise.all([restart(at), ...dying])
      for (const topic of topics) await producer.send({ topic, messages: [{ value: 'after' }] })
      await until(() => survivors.every(({ values }) => values.has('after')), 120_000, 'the survivors consume')
      for (const each of survivors) each.die()
    }
  },
  { deadlineMs: 400_000 },
)

test.run()
