/** A `connectPeer` worker whose packets are held back, as in a network partition that no side is told of. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { connectPeer, createPeer, limits, startGateway } from '../../node/index.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

Object.assign(limits, { apiSilenceMs: 1_500 })

const test = suite('silent consumers')

/** `cut` holds back the bytes of all present connections. `heal` passes them on, one chunk at a time. */
async function setUp({ use }) {
  const peer = use(await createPeer({ data: null, listen: [], discover: false }))
  const gateway = use(await startGateway({ peer }))
  const pipes = []
  const proxy = createServer((client) => {
    const server = connect(Number(gateway.address.split(':').at(-1)), '127.0.0.1')
    for (const [from, to] of [
      [client, server],
      [server, client],
    ]) {
      const pipe = { to, held: undefined }
      pipes.push(pipe)
      from.on('data', (chunk) => (pipe.held ? pipe.held.push(chunk) : to.write(chunk)))
      from.on('error', () => undefined).on('close', () => pipe.held || to.destroy())
    }
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const states = []
  const onConnection = (state) => states.push(state)
  const client = use(
    await connectPeer({ api: `127.0.0.1:${proxy.address().port}`, token: gateway.token, onConnection }),
  )
  use(() => {
    proxy.close()
    for (const { to } of pipes) to.destroy()
  })
  const cut = () => {
    for (const pipe of pipes) pipe.held = []
  }
  const heal = () =>
    Promise.all(
      pipes.map(async (pipe) => {
        for (; pipe.held?.length > 0; await sleep(20)) pipe.to.write(pipe.held.shift())
        pipe.held = undefined
      }),
    )
  return { peer, client, cut, heal, states }
}

test('the jobs of a silent worker go to another worker, and it does not start them afterwards', async (tools) => {
  const { peer, client, cut, heal } = await setUp(tools)
  const queue = peer.queue('jobs', { visibilityMs: 600_000, maxInFlight: 1 })
  const [silent, healthy] = [[], []]
  client.queue('jobs').work(({ value }) => void silent.push(value))
  await queue.send('before')
  await until(async () => silent.length === 1 && (await queue.stats()).records === 0)
  cut()
  await queue.send('during')
  await until(async () => (await queue.stats()).inFlight === 1)
  const other = queue.work(({ value, attempt }) => void healthy.push([value, attempt]))
  await until(() => healthy.length === 1, 10_000, 'the job is lent again')
  await other.drain()
  await heal()
  await queue.send('after')
  await until(() => silent.includes('after'))
  assert.equal([silent, healthy], [['before', 'after'], [['during', 1]]])
})

test('a worker that hears nothing connects again', async (tools) => {
  const { peer, client, cut, states } = await setUp(tools)
  const queue = peer.queue('jobs', { visibilityMs: 1_000 })
  const done = []
  client.queue('jobs').work(({ value }) => void done.push(value))
  await queue.send('before')
  await until(async () => done.length === 1 && (await queue.stats()).records === 0)
  cut()
  await queue.send('during')
  await until(() => done.includes('during') && states.length === 2, 15_000, 'the worker is back')
  assert.equal(states, ['waiting', 'connected'])
})

test('a drain with a timeout ends although the peer does not answer', async (tools) => {
  const { peer, client, cut } = await setUp(tools)
  const started = Promise.withResolvers()
  const worker = client.queue('jobs', { visibilityMs: 600_000 }).work(({ signal }) => {
    started.resolve(signal)
    return once(signal, 'abort')
  })
  await peer.queue('jobs').send('endless')
  const signal = await started.promise
  cut()
  await worker.drain({ timeoutMs: 100 })
  assert.ok(signal.aborted)
})

test.run()
