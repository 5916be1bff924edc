/** Consumers receive the messages of topics and partitions that appear after they have subscribed. */
import * as assert from 'uvu/assert'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { adminOf, clusterOf } from '../pulsar-admin/client.ts'
import { PulsarClient, pulsarMesh } from './client.ts'

const test = suite('pulsar')
const slow = { deadlineMs: 60_000 }
const full = (name) => `persistent://public/default/${name}`

test(
  'added partitions have the durable subscriptions of the topic, whichever API adds them',
  async ({ use }) => {
    const { peers, admins, brokers } = await clusterOf(use)
    const [admin, path] = [adminOf(admins[0]), 'persistent/public/default/t']
    const client = await PulsarClient.open(use, brokers[1])
    await admin(`PUT ${path}/partitions`, 2)
    await admin(`PUT ${path}/subscription/s`)
    await client.consumer('t-partition-0', 'reader', { type: 'exclusive', isDurable: false })
    assert.is(await admin(`POST ${path}/partitions`, 3), 204)
    await until(async () => (await adminOf(admins[2])(`GET ${path}/partitions`)).partitions === 3, 10_000, 'growth')
    await peers[2].log('t').grow(4)
    for (const topic of ['t-partition-2', 't-partition-3']) {
      await (await client.producer(topic)).send(topic)
      const consumer = await client.consumer(topic, 's', { initialPosition: 0 })
      assert.is((await consumer.take(1))[0].text, topic)
      assert.equal(await admin(`GET persistent/public/default/${topic}/subscriptions`), ['s'])
    }
  },
  slow,
)

test(
  'a watcher learns of the matching topics that other peers create, grow and delete',
  async ({ use }) => {
    const { peers, clients } = await pulsarMesh(use)
    const watch = (watcherId, pattern, namespace = 'public/default') =>
      clients[0].request('watch', { watcherId, namespace, pattern })
    const update = async () => {
      await until(() => clients[0].notices.length > 0, 10_000, 'an update')
      const { watcherId, added = [], deleted = [] } = clients[0].notices.shift()
      return [watcherId, added, deleted]
    }
    await clients[0].producer('shop-a')
    assert.equal((await watch(1, full('shop-.'))).topics, [full('shop-a')])
    await clients[1].producer('shop-other')
    await clients[1].producer('non-persistent://public/default/shop-n')
    const log = peers[1].log('shop-b', { partitions: 2 })
    await log.create()
    const partitions = [0, 1, 2].map((at) => full(`shop-b-partition-${at}`))
    assert.equal(await update(), [1, partitions.slice(0, 2), []])
    await log.grow(3)
    assert.equal(await update(), [1, partitions.slice(2), []])
    await watch(2, 'public/default/shop-b')
    await clients[0].request('unwatch', { watcherId: 1 })
    await log.delete()
    assert.equal(await update(), [2, [], partitions])
    assert.equal(clients[0].notices, [])
    assert.is(await codeOf(watch(3, '(a)\\1')), 'NotAllowedError')
    assert.is(await codeOf(watch(3, '.*', 'no/where')), 'TopicNotFound')
  },
  slow,
)

test.run()
