/** The patches to libp2p's transports and raw connections. */

import { once } from 'node:events'
import net from 'node:net'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { Uint8ArrayList } from 'uint8arraylist'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { watchUpgrader } from '../../../node/network/host/transport.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { loopbackHost } from './loopback.ts'

const test = suite('host/transport')

for (const transport of ['tcp/0', 'tcp/0/ws'])
  test(`both sides count their bytes over ${transport}`, async ({ use }) => {
    const [a, b] = [await loopbackHost(use), await loopbackHost(use, { listen: [`/ip4/127.0.0.1/${transport}`] })]
    await a.dial(b.addresses()[0])
    await until(() => a.receivedFrom(b.id) > 0 && b.receivedFrom(a.id) > 0)
    await until(() => a.traffic().sent === b.traffic().received && b.traffic().sent === a.traffic().received)
  })

test("a dial bypasses libp2p's dial queue", async ({ use }) => {
  const [a, b] = [await loopbackHost(use), await loopbackHost(use)]
  const queued = spy(use, a.libp2p, 'dial')
  assert.is(await a.dial(b.addresses()[0]), b.id)
  assert.is(queued.callCount(), 0)
})

test('a connection that sends too much before its handshake is aborted', async ({ use }) => {
  const { watch } = (await loopbackHost(use)).libp2p.services.parts
  const [from, to] = multiaddrConnectionPair()
  await watchUpgrader({ upgradeInbound() {}, upgradeOutbound() {} }, watch).upgradeInbound(to, {})
  from.send(new Uint8Array(limits.helloBytesMax + 1))
  await until(() => to.status === 'aborted')
})

test('the pieces of a frame reach the socket in one write', async ({ use }) => {
  const [a, b] = [await loopbackHost(use), await loopbackHost(use)]
  const upgrades = spy(use, a.libp2p.services.parts.components.upgrader, 'upgradeOutbound')
  await a.dial(b.addresses()[0])
  const [raw] = upgrades.calls[0].arguments
  const writes = spy(use, raw.socket, '_writev')
  raw.send(new Uint8ArrayList(new Uint8Array(2), new Uint8Array(2)))
  assert.is(writes.callCount(), 1)
})

test('both sides notice a second host with their identity, and a host that dials itself does not', async ({ use }) => {
  const noticed = []
  const twin = (name) => loopbackHost(use, { seed: Buffer.alloc(32, 1), onTwin: () => noticed.push(name) })
  const [a, b] = [await twin('a'), await twin('b')]
  const failureAt = (host) => a.dial(host.addresses()[0].split('/p2p/')[0]).catch(({ message }) => message)
  assert.not.match(await failureAt(a), 'same identity')
  assert.match(await failureAt(b), 'same identity')
  await until(() => noticed.length === 2)
  assert.equal(noticed.sort(), ['a', 'b'])
})

test('a listener does not share its port with other workers of node:cluster', async ({ use }) => {
  const listens = spy(use, net.Server.prototype, 'listen')
  await loopbackHost(use)
  assert.is(listens.calls[0].arguments[0].exclusive, true)
})

test('two hosts that punch a hole dial from the agreed ports, and one of them acts as the listener', async ({
  use,
}) => {
  const [a, b] = [await loopbackHost(use), await loopbackHost(use, { listen: [] })]
  await b.dial(a.addresses()[0])
  await until(() => a.connectionOf(b.id))
  // A failed dial-back tells each host its own IP address.
  spy(use, a.libp2p.services.parts.addressManager, 'getAddressesWithMetadata', () => [])
  await Promise.all([a.wide.isReachableFrom(a.connectionOf(b.id)), b.wide.isReachableFrom(b.connectionOf(a.id))])
  // This server joins the two dials, as TCP's simultaneous open does.
  const ends = []
  const server = net.createServer((end) => {
    use(() => end.destroy())
    if (ends.push(end.on('error', () => undefined)) === 2) end.pipe(ends[0]).pipe(end)
  })
  use(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const dials = spy(use, net, 'connect', () => net.createConnection(server.address().port, '127.0.0.1'))

  await a.wide.holePunch.start(a.connectionOf(b.id))
  const punchedAt = ({ libp2p, wide }) =>
    until(() => libp2p.getConnections().find((each) => wide.holePunch.isPunched(each)))
  assert.equal([(await punchedAt(a)).direction, (await punchedAt(b)).direction], ['outbound', 'inbound'])
  const [one, other] = dials.calls.map((call) => call.arguments[0])
  assert.equal([one.localPort, other.localPort], [other.port, one.port])
})

test('the bytes of a dial are found under its dialled address', async ({ use, signal }) => {
  const [a, b] = [await loopbackHost(use), await loopbackHost(use)]
  const { transportManager, watch } = a.libp2p.services.parts
  const address = multiaddr(b.addresses()[0])
  await transportManager.dial(address, { signal })
  assert.ok(watch.trafficOf.get(address)?.received > 0)
})

test('a stopped host has cancelled the timers of libp2p and gossipsub', async ({ use }) => {
  const timers = spy(use, globalThis, 'setTimeout')
  const host = await loopbackHost(use)
  await until(() => host.libp2p.services.pubsub.heartbeatTicks > 0)
  await host.stop()
  const left = timers.calls.filter(({ result, arguments: [, ms] }) => ms > 100 && result.hasRef() && !result._destroyed)
  assert.equal(
    left.map(({ stack }) => stack.stack),
    [],
  )
})

test.run()
