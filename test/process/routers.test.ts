/** Three peers behind masquerading routers, and two peers with public addresses. */
import * as assert from 'uvu/assert'
import { Internet, type RouterPorts, whyNoRouters } from '../../sim/real/hosts/internet.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { friendOf, patienceMs, type SitePeer, startOn } from './sites.ts'

const test = suite('routers')
const reason = whyNoRouters()
const testOnHosts = (name: string, act: (tools: TestTools) => Promise<void>) =>
  reason ? test.skip(name, reason) : test(name, act, { deadlineMs: 240_000 })

async function startCluster(tools: TestTools, ports: RouterPorts, more = {}) {
  const internet = await Internet.on(tools)
  const options = { join: [1, 2].map((n) => `/ip4/203.0.113.${n}/tcp/4001`), expectPeers: 5, ...more }
  const hosts = [await internet.publicHost(1), await internet.publicHost(2)]
  for (const n of [1, 2, 3]) hosts.push((await internet.site(n, ports)).host)
  const peers = await Promise.all(hosts.map((host) => startOn(tools, host, options)))
  return { publics: peers.slice(0, 2), sites: peers.slice(2) }
}

function connectionsBetween(sites: SitePeer[]) {
  return Promise.all(sites.flatMap((a) => sites.filter((b) => b !== a).map((b) => friendOf(a, b))))
}

/** Sends each number until it is confirmed, and then waits until the consumer has every confirmed number. */
async function work(sender: SitePeer, consumer: SitePeer, numbers: number[]) {
  for (const n of numbers)
    await until(async () => (await sender.call('work', n).catch(() => -1)) === n * n, patienceMs, `${n} is confirmed`)
  await hasReceived(consumer, numbers)
}

function hasReceived(consumer: SitePeer, numbers: number[]) {
  const hasAll = async () => {
    const { topic, queue, log } = await consumer.call('received')
    return [topic, queue, log].every((values) => numbers.every((n) => values.includes(n)))
  }
  return until(hasAll, patienceMs, `${numbers} have arrived`)
}

testOnHosts(
  'peers behind routers that randomise ports work through relays, and survive the loss of a relay',
  async (tools) => {
    const { publics, sites } = await startCluster(tools, 'random')
    const [a, b, c] = sites
    const hasTwoRelays = async (peer: SitePeer) => (await peer.call('status')).reachability.relays.length === 2
    for (const peer of sites) await until(() => hasTwoRelays(peer), patienceMs, 'two reservations')
    await until(async () => (await connectionsBetween(sites)).every((each) => each?.relay), patienceMs)
    assert.is((await a.call('status')).reachability.observedAddress, '/ip4/203.0.113.101')
    assert.equal((await publics[0].call('status')).reachability.relays, [])

    await a.call('createLog')
    await c.call('consume')
    await work(a, c, [1, 2, 3])
    await Promise.all(sites.map((peer) => peer.call('serve', '127.0.0.1')))
    await b.call('answerRpc')
    assert.is(await a.call('callRpc', 'shop'), 'hello shop')
    await b.call('produce', ['x', 'y'])
    await c.call('joinGroup')
    await until(async () => new Set((await c.call('received')).kafka).size === 2, patienceMs, 'the group has read')
    const saysWhy = async () =>
      (await connectionsBetween(sites)).every((each) => /hole punching/.test(each?.whyRelayed))
    await until(saysWhy, patienceMs, 'every relayed connection has a reason')

    const { relay } = await friendOf(a, c)
    await publics.find(({ id }) => id === relay)?.kill()
    const killedAt = Date.now()
    await work(a, c, [4])
    process.stdout.write(`work went on ${Date.now() - killedAt} ms after the relay was killed\n`)
    await hasReceived(c, [1, 2, 3, 4])
    assert.is(await a.call('callRpc', 'again'), 'hello again')
    await b.call('produce', ['z'])
    await until(async () => (await c.call('received')).kafka.includes('z'), patienceMs, 'the group has read on')
    process.stdout.write(`AMQP and Kafka went on after ${Date.now() - killedAt} ms\n`)
    await until(
      async () => (await connectionsBetween(sites)).every((each) => each?.relay && each.relay !== relay),
      patienceMs,
    )

    const rotated = await a.call('rotate', [relay])
    assert.equal(rotated.peers.map(({ state }) => state).sort(), ['excluded', ...Array(4).fill('rotated')])
    await work(b, c, [5])
  },
)

testOnHosts(
  'peers behind routers that keep ports connect directly, and go on without the public peers',
  async (tools) => {
    const { publics, sites } = await startCluster(tools, 'keep', { keep: 5 })
    const [a, , c] = sites
    await until(async () => (await connectionsBetween(sites)).every((each) => each && !each.relay), patienceMs)
    assert.match((await friendOf(a, c)).addresses[0], '/ip4/203.0.113.103/')
    // With five voters, which `keep` gives the queue, the three sites are a majority.
    await a.call('createLog', 5)
    await c.call('consume')
    await work(a, c, [1, 2])
    await Promise.all(publics.map((peer) => peer.kill()))
    const killedAt = Date.now()
    await work(a, c, [3])
    process.stdout.write(`work went on ${Date.now() - killedAt} ms after the public peers were killed\n`)
    await hasReceived(c, [1, 2, 3])
  },
)

test.run()
