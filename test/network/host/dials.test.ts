import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { DialQueue } from '../../../node/network/host/dials.ts'
import { createHost, type Host } from '../../../node/network/host/host.ts'
import { handClock, turns } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { member, ports } from '../friends/member.ts'
import { silentAddresses } from './silent.ts'

const test = suite('host/dials')
const [ann, ben] = ['ann', 'ben'] as [PeerId, PeerId]
const at = (...ports: number[]) => ports.map((port) => multiaddr(`/ip4/192.0.2.${port}/tcp/4001`))

/** Dials that end when they are told to. */
function dialsByHand() {
  const clock = handClock()
  const tried: string[] = []
  const cut: string[] = []
  const received = new Map<Multiaddr, number>()
  const ends = new Map<string, PromiseWithResolvers<Connection>>()
  const dial = (address: Multiaddr, signal: AbortSignal) => {
    const end = Promise.withResolvers<Connection>()
    const name = nameOf(address)
    tried.push(name)
    ends.set(name, end)
    signal.addEventListener('abort', () => {
      cut.push(name)
      end.reject(new Error('aborted'))
    })
    return end.promise
  }
  const dials = new DialQueue({ clock, dial, receivedFrom: (address) => received.get(address) })
  return { clock, tried, cut, received, ends, dials }
}

function nameOf(address: Multiaddr): string {
  return address.toString().split('/')[2]?.split('.')[3] ?? ''
}

const patient = () => new AbortController().signal

test('while an address is silent the next is tried, and where one fails at once', async () => {
  const { clock, tried, cut, ends, dials } = dialsByHand()
  const dialled = dials.dial(ann, at(1, 2, 3, 4), patient())
  await turns()
  assert.equal(tried, ['1'])
  clock.pass(249)
  assert.equal(tried, ['1'])
  clock.pass(1)
  assert.equal(tried, ['1', '2'])
  ends.get('2')?.reject(new Error('refused'))
  await turns()
  assert.equal(tried, ['1', '2', '3'])
  const connection = {} as Connection
  ends.get('3')?.resolve(connection)
  assert.is(await dialled, connection)
  clock.pass(limits.dialTimeoutMs)
  await turns()
  assert.equal(tried, ['1', '2', '3'])
  assert.equal(cut, ['1'])
  assert.is(clock.timers, 0)
})

test('while an address answers no other is tried, and who was reached is not cut for being second', async () => {
  const { clock, tried, cut, received, ends, dials } = dialsByHand()
  const addresses = at(1, 2, 3)
  const dialled = dials.dial(ann, addresses, patient())
  await turns()
  clock.pass(250)
  for (const address of addresses.slice(0, 2)) received.set(address, 1)
  clock.pass(1_000)
  assert.equal(tried, ['1', '2'])
  ends.get('2')?.resolve({} as Connection)
  await dialled
  assert.equal(cut, [])
  ends.get('1')?.reject(new Error('late'))
  await turns()
})

test('a slow handshake goes on while the next address is tried', async () => {
  const { clock, tried, cut, received, ends, dials } = dialsByHand()
  const addresses = at(1, 2)
  const dialled = dials.dial(ann, addresses, patient())
  await turns()
  received.set(addresses[0] as Multiaddr, 20)
  clock.pass(limits.addressDialMs + 250)
  await turns()
  assert.equal([tried, cut], [['1', '2'], []])
  const connection = {} as Connection
  ends.get('1')?.resolve(connection)
  assert.is(await dialled, connection)
})

test('all of many addresses are tried in half of the time of a dial, and the reasons told are those of all', async () => {
  const { clock, tried, dials } = dialsByHand()
  const dialled = dials.dial(ann, at(...Array.from({ length: 40 }, (_, i) => i)), patient()).catch((error) => error)
  await turns()
  clock.pass(limits.dialTimeoutMs / 2)
  assert.is(tried.length, 40)
  for (let i = 0; i < 40; i++) {
    clock.pass(limits.addressDialMs)
    await turns()
  }
  const { message } = await dialled
  assert.match(message, '/ip4/192.0.2.0/tcp/4001 does not answer; /ip4/192.0.2.1/tcp/4001 does not answer')
})

test('two dials of one peer are one, at the addresses of both', async () => {
  const { clock, tried, ends, dials } = dialsByHand()
  const dialled = [dials.dial(ann, at(1), patient()), dials.dial(ann, at(1, 2), patient())]
  void dials.dial(ben, at(3), patient())
  await turns()
  clock.pass(250)
  assert.equal(tried, ['1', '3', '2'])
  ends.get('2')?.resolve({} as Connection)
  assert.is(new Set(await Promise.all(dialled)).size, 1)
  ends.get('3')?.resolve({} as Connection)
  await turns()
})

test('the address where a peer was last comes first, then others of that machine, and those of this one last', async () => {
  const { clock, tried, dials } = dialsByHand()
  const order = async () => {
    tried.length = 0
    const over = new AbortController()
    const addresses = [multiaddr('/ip4/127.0.0.1/tcp/4001'), ...at(1, 2, 3)]
    const dialled = dials.dial(ann, addresses, over.signal).catch(() => undefined)
    await turns()
    clock.pass(1_000)
    over.abort(new Error('enough'))
    await dialled
    await turns()
    return tried.join(' ')
  }
  assert.is(await order(), '1 2 3 1')
  dials.reached(ann, at(3)[0] as Multiaddr)
  assert.is(await order(), '3 1 2 1')
  dials.reached(ann, multiaddr('/ip4/192.0.2.2/tcp/50123'))
  assert.is(await order(), '2 1 3 1')
})

async function host(): Promise<Host> {
  const listen = ['/ip4/127.0.0.1/tcp/0']
  return createHost({ seed: ports.random.bytes(32), listen, mesh: 'test mesh', ports, onRefused: () => undefined })
}

/** Addresses where somebody takes the connection and says nothing, as what stands before a dead service does. */
async function muteAddresses(count: number) {
  const sockets: Socket[] = []
  const servers = Array.from({ length: count }, () =>
    createServer((socket) => sockets.push(socket)).listen(0, '127.0.0.1'),
  )
  await Promise.all(servers.map((server) => once(server, 'listening')))
  return {
    addresses: servers.map((server) => `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`),
    close() {
      for (const socket of sockets) socket.destroy()
      for (const server of servers) server.close()
    },
  }
}

for (const [what, make] of [
  ['do not answer', silentAddresses],
  ['take the connection and say nothing', muteAddresses],
] as const) {
  test(`a peer behind six addresses that ${what} is reached, and again after hanging up`, async ({ use }) => {
    const { addresses } = use(await make(6))
    const [a, b] = [use(await host()), use(await host())]
    // The tests above check the times and the order of the tries with a clock of their own.
    const reach = async () => assert.is(await a.dial(b.id, [...addresses, ...b.addresses()]), b.id)
    await reach()
    await a.hangUp(b.id)
    await until(() => b.connected().length === 0)
    await reach()
  })
}

test('a peer becomes a friend where six addresses of its invite do not answer', async ({ use }) => {
  const { addresses } = use(await silentAddresses(6))
  const known = use(await member())
  const invite = [...addresses.map((address) => `${address}/p2p/${known.id}`), ...known.host.addresses()]
  const coming = use(await member({ join: invite }))
  await until(() => coming.friendIds().length === 1, 10_000)
  assert.equal(
    coming.friends.joins().map(({ state }) => state),
    invite.map(() => 'friend'),
  )
})

test.run()
