/** Records and acknowledgements that travel together, and what is left of a batch when its client ends. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import WebSocket from 'ws'
import { consumerDeliveryHead } from '../../node/gateway/http/delivery-frame.ts'
import { openFrame } from '../../node/gateway/http/frame.ts'
import { connectPeer, type Gateway, type GroupOptions, type Peer, startGateway } from '../../node/index.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('gateway/batches')
/** Too long for a record to come back by itself. */
const options: GroupOptions = { from: 'earliest', leaseMs: 60_000, maxReceives: 2 }
const count = 40

async function place(use: TestTools['use']) {
  const local = await peerOf(use)
  const gateway = use(await startGateway({ peer: local }))
  await local.topic<number>('jobs').publishMany(Array.from({ length: count }, (_, value) => ({ value })))
  return { local, gateway }
}

const work = (peer: Peer) => peer.topic<number>('jobs').group('work', options)

/** Runs a program with `records` of the group and `kill()`. Resolves with the signal that ended it. */
async function consumeWith(gateway: Gateway, program: string): Promise<string | null> {
  const code = `
    import { connectPeer } from ${JSON.stringify(new URL('../../node/index.ts', import.meta.url).href)}
    const kill = () => process.kill(process.pid, 'SIGKILL')
    const peer = await connectPeer(${JSON.stringify({ api: gateway.address, token: gateway.token })})
    const records = peer.topic('jobs').group('work', ${JSON.stringify(options)}).consume({ concurrency: ${count} })
    ${program}
    await peer.drain()
    await peer.close()`
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], { stdio: 'inherit' })
  const [, signal] = await once(child, 'exit')
  return signal
}

test('of a batch in the buffer of a killed client only the records that it had taken count as tried', async ({
  use,
}) => {
  const { local, gateway } = await place(use)
  const program = `
    for (let taken = 0; taken < 3; taken++) {
      await records.next()
      await new Promise((resolve) => setTimeout(resolve, 100))
    }
    kill()`
  assert.is(await consumeWith(gateway, program), 'SIGKILL')
  const attempts: number[] = []
  for await (const { value, attempt } of work(local).consume({ concurrency: count })) {
    attempts[value] = attempt
    if (attempts.filter(Boolean).length === count) break
  }
  assert.equal(
    attempts,
    Array.from({ length: count }, (_, value) => (value < 3 ? 2 : 1)),
  )
})

test('a record that ends each process in the middle of a batch becomes a dead letter, and no other does', async ({
  use,
}) => {
  const { local, gateway } = await place(use)
  const program = `
    let idle = setTimeout(() => records.return(), 3_000)
    for await (const record of records) {
      if (record.value === 20) kill()
      record.ack().catch(() => undefined)
      idle.refresh()
    }`
  let killed = 0
  while ((await consumeWith(gateway, program)) === 'SIGKILL') killed++
  // Its first end does not count, as any record of the batch may have caused it.
  assert.is(killed, 3)
  const dead = await work(local).deadLetters()
  assert.equal(
    dead.map(({ value }) => value),
    [20],
  )
  assert.is((await work(local).status()).lag, 0)
})

test('a record that may have ended a client is read only when the peer knows that it was taken', async ({ use }) => {
  const { gateway } = await place(use)
  assert.is(await consumeWith(gateway, 'await records.next(); kill()'), 'SIGKILL')

  const clients: Socket[] = []
  const proxy = createServer((client) => {
    const [host, port] = gateway.address.split(':')
    const upstream = connect(Number(port), host)
    clients.push(client)
    for (const socket of [client, upstream]) socket.on('error', () => undefined)
    client.pipe(upstream).pipe(client)
  }).listen(0, '127.0.0.1')
  use(() => proxy.close())
  await once(proxy, 'listening')
  const { port } = proxy.address() as AddressInfo
  const remote = use(await connectPeer({ api: `127.0.0.1:${port}`, token: gateway.token }))
  const records = work(remote).consume({ concurrency: count })[Symbol.asyncIterator]()
  await records.next()
  for (const client of clients) client.pause()
  let isRead = false
  const next = records.next().then(() => {
    isRead = true
  })
  await delay(200)
  assert.not.ok(isRead)
  for (const client of clients) client.resume()
  await next
})

test('a client that does not ask for batches gets each record in a message of its own', async ({ use }) => {
  const { gateway } = await place(use)
  const heads: Record<string, number[]> = { '': [], '?batches': [] }
  for (const [query, counts] of Object.entries(heads)) {
    const headers = { authorization: `Bearer ${gateway.token}` }
    const socket = new WebSocket(`ws://${gateway.address}/v1/consume${query}`, { headers })
    use(() => socket.terminate())
    socket.on('message', (data: Buffer, isBinary: boolean) => {
      if (!isBinary) return
      const { runs } = openFrame(data, consumerDeliveryHead).head
      counts.push(runs.reduce((sum, run) => sum + run.count, 0))
    })
    await once(socket, 'open')
    socket.send(JSON.stringify({ topic: 'jobs', group: 'work', options, concurrency: count }))
    await until(() => counts.reduce((sum, each) => sum + each, 0) === count, 10_000, 'all records')
    socket.send('{"type":"end"}')
    await once(socket, 'close')
  }
  assert.equal(heads[''], new Array(count).fill(1))
  assert.ok((heads['?batches']?.length ?? count) < count / 2, `${heads['?batches']}`)
})

test('each acknowledgement of a batch has an answer of its own', async ({ use }) => {
  const { local, gateway } = await place(use)
  const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  const records = work(remote).consume({ concurrency: count })[Symbol.asyncIterator]()
  const acks: Promise<string>[] = []
  for (let taken = 0; taken < count; taken++) {
    const { value: record } = await records.next()
    acks.push(codeOf(record?.ack()))
    if (taken === 5) acks.push(codeOf(record?.ack()))
  }
  assert.equal(await Promise.all(acks), [
    ...new Array(6).fill('none'),
    'LeaseLost',
    ...new Array(count - 6).fill('none'),
  ])

  const queue = remote.queue<number>('tasks')
  await Promise.all(Array.from({ length: 10 }, (_, task) => queue.send(task)))
  const received = await queue.receive({ max: 10, waitMs: 5_000 })
  await local
    .queue('tasks')
    .byReceipt(received[0]?.receipt ?? '')
    .ack()
  const codes = await Promise.all(received.map((record) => codeOf(record.ack())))
  assert.equal(codes, ['LeaseLost', ...new Array(received.length - 1).fill('none')])
})

test.run()
