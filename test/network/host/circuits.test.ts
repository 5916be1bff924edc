/** The patches to @libp2p/circuit-relay-v2, and the stand-ins that it gets. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { systemNetwork } from '../../../node/network/host/system-network.ts'
import { movableClock } from '../../helper/clock.ts'
import { silentLog } from '../../helper/silent-log.ts'
import { spy } from '../../helper/spy.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { loopbackHost } from './loopback.ts'

const test = suite('host/circuits')

/** Two hosts are connected to a relay, and `hidden` has a reservation. */
async function relayed(use, ports = {}) {
  const start = () => loopbackHost(use, { ports })
  const [relay, hidden, caller] = [await start(), await start(), await start()]
  await relay.wide.circuits.startServer()
  for (const host of [hidden, caller]) await host.dial(relay.addresses()[0])
  await hidden.wide.circuits.reserve(relay.id)
  const call = () => caller.dial(`${relay.addresses()[0]}/p2p-circuit/p2p/${hidden.id}`)
  return { relay, hidden, caller, call }
}

test('the library finds all that it needs in the stand-ins', async ({ use }) => {
  // The library catches most errors, and only logs them.
  const logged = spy(use, silentLog.forComponent(''), 'error')
  const network = (prologue) => ({ ...systemNetwork(prologue), logger: silentLog })
  const { hidden, call } = await relayed(use, { network })
  assert.is(await call(), hidden.id)
  const errors = logged.calls.flatMap((each) => each.arguments).filter((each) => each instanceof TypeError)
  assert.equal(errors.map(String), [])
})

test('the library neither marks a relay for redialling nor dials it', async ({ use }) => {
  const { relay, hidden } = await relayed(use)
  for (const { tags } of await hidden.libp2p.peerStore.all()) assert.equal([...tags.keys()], [])
  await hidden.hangUp(relay.id)
  assert.match(await hidden.wide.circuits.reserve(relay.id).then(String, String), 'is not connected')
})

test('a relay that has refused the protocol is asked again', async ({ use }) => {
  const [relay, hidden] = [await loopbackHost(use), await loopbackHost(use)]
  await hidden.dial(relay.addresses()[0])
  assert.match(await hidden.wide.circuits.reserve(relay.id).catch(String), 'UnsupportedProtocolError')
  await relay.wide.circuits.startServer()
  await hidden.wide.circuits.reserve(relay.id)
})

test('the library keeps no timer to renew a reservation', async ({ use }) => {
  const { relay, caller } = await relayed(use)
  const [set, cleared] = [spy(use, globalThis, 'setTimeout'), spy(use, globalThis, 'clearTimeout')]
  await caller.wide.circuits.reserve(relay.id)
  const renewal = set.calls.find(({ arguments: [, ms] }) => ms > limits.reservationMs / 3)
  assert.ok(cleared.calls.some(({ arguments: [timer] }) => timer === renewal.result))
})

test("the library's timers do not end a renewed reservation", async ({ use }) => {
  const expiry = new AbortController()
  const { timeout } = AbortSignal
  spy(use, AbortSignal, 'timeout', (ms) => (ms === limits.reservationMs ? expiry.signal : timeout(ms)))
  const { relay, hidden, call } = await relayed(use)
  await hidden.wide.circuits.reserve(relay.id)
  expiry.abort()
  assert.is(await call(), hidden.id)
})

test("a reservation expires by the host's clock", async ({ use }) => {
  const clock = movableClock()
  const { relay, caller, call } = await relayed(use, { clock })
  clock.pass(limits.reservationMs)
  await caller.wide.circuits.reserve(relay.id)
  assert.match(await call().catch(String), 'NO_RESERVATION')
})

test('a reservation ends with its connection', async ({ use }) => {
  const { relay, hidden, call } = await relayed(use)
  await hidden.hangUp(relay.id)
  await until(() => !relay.connected().includes(hidden.id))
  await hidden.dial(relay.addresses()[0])
  await until(() => relay.connected().includes(hidden.id))
  assert.match(await call().catch(String), 'NO_RESERVATION')
})

function circuitAt(host, other) {
  return host.connectionOf(other.id).streams.findLast(({ protocol }) => protocol.includes('/circuit/relay/'))
}

test('the relay pauses a sender until the receiver reads again', async ({ use }) => {
  const { relay, hidden, caller, call } = await relayed(use)
  await call()
  const [sender, atRelay, receiver] = [circuitAt(caller, relay), circuitAt(relay, caller), circuitAt(hidden, relay)]
  // The bytes are not encrypted, so the receiver must not pass them on.
  spy(use, receiver, 'dispatchReadBuffer', () => receiver.readBuffer.consume(receiver.readBuffer.byteLength))
  receiver.pause()
  sender.send(new Uint8Array(3 * limits.relayBufferBytesMax))
  await until(() => atRelay.readStatus === 'paused')
  receiver.resume()
  await until(() => atRelay.readStatus === 'readable')
})

test.run()
