/** A client with several addresses outlives its peer. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { connectPeer, startGateway } from '../../node/index.ts'
import { codeOf, meshOf, valuesOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('failover')
const slow = { deadlineMs: 90_000 }
const numbers = (count) => Array.from({ length: count }, (_, n) => n)

/** Stands in front of a peer's API. While `isMute`, the peer's answers are lost. */
async function proxyOf(use, address) {
  const sockets = new Set()
  const server = createServer((near) => {
    const far = connect(Number(address.split(':').at(-1)), '127.0.0.1')
    near.pipe(far)
    far.on('data', (bytes) => proxy.isMute || near.write(bytes))
    for (const socket of [near, far]) sockets.add(socket.on('error', () => {}).on('close', () => near.destroy()))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = () => {
    for (const socket of sockets) socket.destroy()
  }
  const close = () => {
    server.close()
    cut()
  }
  const proxy = { api: `127.0.0.1:${server.address().port}`, isMute: false, cut, close }
  return use(proxy)
}

async function clusterOf(use) {
  const peers = await meshOf(use, 3)
  const gateways = await Promise.all(peers.map(async (peer) => use(await startGateway({ peer }))))
  const proxies = await Promise.all(gateways.map(({ address }) => proxyOf(use, address)))
  const login = { api: proxies.map(({ api }) => api), token: gateways.map(({ token }) => token) }
  return { peers, proxies, login, client: use(await connectPeer(login)) }
}

const faults = {
  'stores a send and dies before it answers': async ({ peers, proxies }) => {
    await until(async () => (await peers[1].queue('jobs').stats()).records > 1)
    proxies[0].close()
  },
  hangs: () => {},
}
for (const [fault, act] of Object.entries(faults))
  test(
    `each send is stored once and in order if the peer ${fault}`,
    async ({ use }) => {
      const cluster = await clusterOf(use)
      const queue = cluster.client.queue('jobs')
      await queue.send(0)
      cluster.proxies[0].isMute = true
      const sending = [1, 2, 3].map((n) => queue.send(n))
      await act(cluster)
      await Promise.all([...sending, queue.send(4), queue.send(5)])
      assert.equal(
        (await queue.browse()).map(({ value }) => value),
        numbers(6),
      )
    },
    slow,
  )

test(
  'senders, workers and readers of results see no error while the peer shuts down',
  async ({ use }) => {
    const { peers, client } = await clusterOf(use)
    const queue = client.queue('jobs', { keepResultsMs: 60_000 })
    await using _ = queue.work(({ value }) => value, { concurrency: 4 })
    const run = async (n) => {
      await queue.send(n, { jobId: `job-${n}` })
      return queue.job(`job-${n}`).result()
    }
    const results = [await run(0)]
    const stopping = peers[0].drain().then(() => peers[0].close())
    for (let n = 1; n < 40; n++) results.push(await run(n))
    await stopping
    results.push(await run(40))
    assert.equal(results, numbers(41))
    await until(() => client.id !== peers[0].id)
  },
  slow,
)

test(
  'a subscription continues on the next peer without a gap or a repetition',
  async ({ use }) => {
    const { peers, proxies, client } = await clusterOf(use)
    const subscription = use(client.topic('news').subscribe({ from: 'earliest' }))
    const publish = (first) => Promise.all(peers.map((peer, n) => peer.topic('news').publish(first + n)))
    await publish(0)
    const before = await valuesOf(subscription, 3)
    proxies[0].close()
    await publish(3)
    assert.equal([...before, ...(await valuesOf(subscription, 3))].sort(), numbers(6))
  },
  slow,
)

test(
  'a call that was never sent goes to the next peer, and one that may have had its effect fails',
  async ({ use }) => {
    const { peers, proxies, login, client } = await clusterOf(use)
    await client.queue('jobs').send(0)
    proxies[0].isMute = true
    const committing = client.commit({ send: [{ queue: 'jobs', value: 1 }] })
    await until(async () => (await peers[1].queue('jobs').stats()).records === 2)
    proxies[0].close()
    assert.is(await codeOf(committing), 'CommitUnknown')
    const late = use(await connectPeer({ api: login.api.join(', '), token: login.token.join() }))
    proxies[1].close()
    assert.is(await late.queue('jobs').purge(), 2)
    proxies[2].close()
    assert.is(await codeOf(client.queue('jobs').send(2)), 'ApiFailed')
    assert.is(await codeOf(client.commit({ send: [{ queue: 'jobs', value: 3 }] })), 'ApiFailed')
    assert.is(await codeOf(connectPeer({ ...login, token: login.token.slice(1) })), 'InvalidOption')
  },
  slow,
)

test(
  'a commit ends on a peer that the client leaves because it is catching up',
  async ({ use }) => {
    const { peers, client } = await clusterOf(use)
    const commit = peers[0].commit.bind(peers[0])
    peers[0].commit = (work) => until(() => client.id !== peers[0].id, 60_000).then(() => commit(work))
    peers[0].isCaughtUp = (waitMs) => sleep(waitMs, false)
    await client.commit({ send: [{ queue: 'jobs', value: 1 }] })
    assert.is((await client.queue('jobs').stats()).records, 1)
  },
  slow,
)

test(
  'a client stays with a healthy peer after a broken connection',
  async ({ use }) => {
    const { peers, proxies, client } = await clusterOf(use)
    const queue = client.queue('jobs')
    await queue.send(0)
    const sending = queue.send(1)
    proxies[0].cut()
    await sending
    assert.equal([(await queue.stats()).records, (await client.status()).id], [2, peers[0].id])
  },
  slow,
)

test.run()
