/** Ordered logs through the local API of real peers. */
import * as assert from 'uvu/assert'
import { connectPeer, type LogRecord, startGateway } from '../../node/index.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway')

async function place(use: TestTools['use']) {
  const peer = await peerOf(use)
  const gateway = use(await startGateway({ peer }))
  const client = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  return { peer, gateway, client }
}

async function take<T>(records: AsyncIterable<LogRecord<T>>, count: number): Promise<LogRecord<T>[]> {
  const taken: LogRecord<T>[] = []
  for await (const record of records) if (taken.push(record) === count) break
  return taken
}

test('a log through the local API is as one in the process', async ({ use }) => {
  const { peer, client } = await place(use)
  const here = peer.log<{ id: number }>('orders')
  const log = client.log<{ id: number }>('orders')
  assert.is(await codeOf(log.append({ id: 0 })), 'NoLog')
  await log.create()
  assert.is(await codeOf(client.log('orders', { partitions: 2 }).create()), 'LogConflict')
  assert.equal(await client.logs(), [{ name: 'orders', partitions: 1, replicas: 3, isReadOnly: false }])
  assert.equal(await peer.logs(), await client.logs())

  const places = await Promise.all([1, 2, 3].map((id) => log.append({ id }, { key: `${id}`, headers: { a: 'b' } })))
  assert.equal(
    places.map(({ offset }) => offset),
    [0, 1, 2],
  )
  const conflict = await log.append({ id: 4 }, { key: '1', expect: null }).catch((error) => error)
  assert.equal([conflict.code, conflict.data], ['Conflict', { log: 'orders', partition: 0, offset: 0 }])
  assert.equal(await log.append({ id: 4 }, { key: '1', expect: 0 }), { partition: 0, offset: 3 })

  assert.equal(await take(log.read({ from: 'earliest' }), 4), await take(here.read({ from: 'earliest' }), 4))
  assert.equal(await log.latest('1'), await here.latest('1'))
  assert.is(await log.latest('none'), undefined)
  assert.equal(await log.status(), await here.status())
  assert.is(await codeOf(log.append({ id: 5 }, { partition: 9 })), 'InvalidOption')
  assert.throws(() => client.log('a b'), /not allowed/)
  await log.delete()
  assert.equal(await peer.logs(), [])
})

test('many records are appended in their order, also without a key to several partitions', async ({ use }) => {
  const { client } = await place(use)
  const log = client.log('numbers', { partitions: 3, codec: 'text' })
  await log.create()
  const values = Array.from({ length: 12_000 }, (_, at) => ({ value: `${at}` }))
  assert.equal(await log.appendMany(values), { appended: values.length })
  const records = await take(log.read({ from: 'earliest' }), values.length)
  assert.is(
    records.find(({ offset, value }, at) => offset !== at || value !== `${at}`),
    undefined,
  )
  assert.is(new Set(records.map(({ partition }) => partition)).size, 1)
})

test('a reader goes on in each partition when the API is back, with each record once', async ({ use }) => {
  const { peer, gateway, client } = await place(use)
  const log = peer.log<number>('parts', { partitions: 3 })
  await log.create()
  const append = (value: number) => log.append(value, { partition: value % 3 })
  const values: number[] = []
  let isReading = false
  const reading = (async () => {
    for await (const { value } of client.log<number>('parts').read())
      if (value === 0) isReading = true
      else if (values.push(value) === 12) break
  })()
  // `latest` begins when the reader has connected.
  await until(async () => {
    await append(0)
    return isReading
  })
  for (const value of [1, 2, 3]) await append(value)
  await until(() => values.length === 3)
  await gateway.close()
  for (const value of [4, 5, 6]) await append(value)
  use(await startGateway({ peer, listen: gateway.address, token: gateway.token }))
  await until(() => values.length === 6)
  for (const value of [7, 8, 9, 10, 11, 12]) await append(value)
  await reading
  assert.equal(
    values.toSorted((a, b) => a - b),
    Array.from({ length: 12 }, (_, at) => at + 1),
  )
})

test('a group on a log through the local API is one with those in the process', async ({ use }) => {
  const { peer, client } = await place(use)
  await peer.log('jobs').create()
  await peer.log<number>('jobs').appendMany([1, 2, 3].map((value) => ({ value, key: 'k' })))
  const remote = client.log<number>('jobs').group('work', { from: 'earliest' })
  const seen: string[] = []
  for await (const record of remote.consume({ concurrency: 10 })) {
    seen.push(`${record.partition} ${record.offset} ${record.id} ${record.value} ${record.attempt}`)
    if (record.value === 2 && record.attempt === 1) await record.nack()
    else await record.ack()
    if (record.value === 3) break
  }
  assert.equal(seen, ['0 0 0/0 1 1', '0 1 0/1 2 1', '0 1 0/1 2 2', '0 2 0/2 3 1'])
  await remote.drain()
  await until(async () => (await remote.status()).members.length === 0, 5_000, 'the first member has left')
  const status = await remote.status()
  assert.equal(JSON.stringify(status), JSON.stringify(await peer.log('jobs').group('work').status()))
  assert.equal([status.lag, status.partitions[0]?.next], [0, 3])
  await remote.seek(1, { partition: 0 })
  for await (const record of peer.log('jobs').group('work').consume()) {
    assert.is(record.offset, 1)
    await record.ack()
    break
  }
  const events = remote.events()[Symbol.asyncIterator]()
  const first = events.next()
  const strict = client.log<number>('jobs').group('work', { maxReceives: 1 })
  await until(async () => (await remote.status()).members.length === 0, 5_000, 'the member has left')
  await remote.seek(2, { partition: 0 })
  for await (const record of strict.consume()) {
    await record.nack()
    break
  }
  assert.equal((await first).value?.type, 'slot-taken')
  await events.return?.()
  assert.equal(
    (await remote.deadLetters()).map(({ value, key }) => [value, key]),
    [[3, 'k']],
  )
  assert.is(await remote.redrive({ max: 5 }), 1)
  assert.equal([(await remote.status()).lag, await remote.deadLetters()], [1, []])
  await remote.delete()
  assert.equal((await remote.status()).members, [])
  assert.throws(() => client.log('jobs').group('work', { leaseMs: 1 }), /leaseMs/)
})

test.run()
