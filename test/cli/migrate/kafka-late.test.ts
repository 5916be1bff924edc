/** A request of a killed `grapevine migrate --to kafka://…` reaches Kafka after the next run has begun. */
import { readdirSync } from 'node:fs'
import * as assert from 'uvu/assert'
import { Cluster } from '../../../cli/migrate/kafka/cluster.ts'
import { NewOffsets } from '../../../cli/migrate/kafka/new-offsets.ts'
import { readChunk } from '../../../cli/migrate/kafka/reading.ts'
import { createPeer } from '../../../node/index.ts'
import { addressOf, connect, contentsOf, create, produce } from '../../gateway/kafka/tools.ts'
import { suite, type TestTools } from '../../helper/suite.ts'

const test = suite('cli migrate kafka late')
const recordsOf = (...keys: string[]) => keys.map((key) => ({ key, value: '1' }))

async function endOf({ use, dir }: TestTools, name: string) {
  const address = await addressOf(use, use(await createPeer({ data: dir(), listen: [], discover: false })))
  const client = await connect(use, address)
  await create(client, 'orders')
  const end = { name, scheme: 'kafka', hosts: [address], query: new URLSearchParams(), tls: {} }
  const cluster = use(new Cluster(end))
  const place = { topic: (await cluster.topics()).get('orders'), partition: 0 }
  return { client, cluster, place }
}

for (const isLate of [true, false])
  test(`the way back skips nothing if the records of a ${isLate ? 'late' : 'lost'} request are gone`, async (tools) => {
    const [ours, kafka] = [await endOf(tools, 'Grapevine'), await endOf(tools, 'Kafka')]
    const way = { source: ours.cluster, destination: kafka.cluster, folder: tools.dir(), appends: false }
    const route = { from: ours.place, to: kafka.place }
    const copy = async (sink) => sink.store(await readChunk(ours.cluster, ours.place, sink.position), () => {})
    await produce(ours.client, 'orders', recordsOf('a', 'b', 'c'))

    const killed = await NewOffsets.open(way, route)
    const send = kafka.cluster.toLeader.bind(kafka.cluster)
    const held = Promise.withResolvers()
    kafka.cluster.toLeader = (...request) => new Promise(() => held.resolve(request))
    const stuck = copy(killed)
    const request = await Promise.race([held.promise, stuck])
    kafka.cluster.toLeader = send

    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 2 }] }]
    await ours.client.send('deleteRecords', { topics, timeoutMs: 10_000 })
    await produce(ours.client, 'orders', recordsOf('d', 'e'))
    const sink = await NewOffsets.open(way, route)
    if (isLate) await send(...request)
    while (sink.position < 5) await copy(sink)

    assert.is(await contentsOf(kafka.client, 'orders'), 'a=1 b=1 c=1 d=1 e=1')
    assert.is(sink.translate(3), 3)
    assert.is(readdirSync(way.folder).length, 1, 'only the journal stays')
  })

test.run()
