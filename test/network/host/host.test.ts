import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import net, {
  type AddressInfo,
  connect,
  createServer,
  type NetConnectOpts,
  type Socket,
  type TcpNetConnectOpts,
} from 'node:net'
import os from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Connection, StreamMuxer } from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import * as assert from 'uvu/assert'
import { isError } from '../../../node/base/errors.ts'
import { limits } from '../../../node/base/limits.ts'
import { createHost, type Host } from '../../../node/network/host/host.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { ports } from '../friends/member.ts'

const test = suite('host')
const echo = '/test/echo'

interface Told {
  address: string
  reason: string
}

async function host(mesh = 'test mesh', told: Told[] = [], seed = ports.random.bytes(32), from = ports): Promise<Host> {
  const made = await createHost({
    seed,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mesh,
    ports: from,
    onRefused: (address, reason) => told.push({ address, reason }),
  })
  await made.libp2p.handle(echo, (stream) => {
    stream.addEventListener('message', ({ data }) => void stream.send(data))
  })
  return made
}

/** Resolves when an echo has come back over the connection that the two hosts use. */
async function echoed(from: Host, to: Host): Promise<void> {
  const stream = await (from.connectionOf(to.id) as Connection).newStream(echo)
  const bytes = byteStream(stream)
  await bytes.write(Uint8Array.of(1))
  await bytes.read({ signal: AbortSignal.timeout(limits.dialTimeoutMs) })
  await stream.close()
}

function portOf(one: Host): number {
  return Number(one.addresses()[0]?.split('/')[4])
}

/** A port that leads to another one until it is held: then nothing passes any more, and no end is told, as when power fails. */
async function wireTo(port: number) {
  let isHeld = false
  const sockets: Socket[] = []
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    sockets.push(near, far)
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on('data', (piece) => isHeld || to.write(piece)).on('error', () => undefined)
      from.on('close', () => isHeld || to.destroy())
    }
  }).listen(0)
  await once(server, 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    hold: () => {
      isHeld = true
    },
    close: () => {
      for (const socket of sockets) socket.destroy()
      server.close()
    },
  }
}

// The first: what others leave would be counted.
test('a program whose host has stopped ends at once', async () => {
  const timers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length
  const before = timers()
  const one = await host()
  assert.ok(timers() > before)
  // Until gossipsub's heart beats.
  await sleep(200)
  await one.stop()
  await until(() => timers() <= before, 700, 'no timer is left')
})

test('two peers that dial each other at the same moment are left with one connection', async ({ use }) => {
  const [a, b] = [use(await host()), use(await host())]
  const [there, back] = [a.addresses()[0] as string, b.addresses()[0] as string]
  await Promise.all([a.dial(back), b.dial(there)])
  const only = (one: Host) => (one.libp2p.getConnections().length === 1 ? one.libp2p.getConnections()[0] : undefined)
  await until(() => only(a) && only(b) && only(a)?.direction !== only(b)?.direction)
  assert.equal(a.connected(), [b.id])
})

test('a peer that comes back while its last connection still looks alive is left the new one', async ({ use }) => {
  // Both ways, since it is for the lower id to close a duplicate, and ids are drawn.
  for (const isLower of [true, false]) {
    const seeds = [ports.random.bytes(32), ports.random.bytes(32)] as const
    const two = [use(await host('test mesh', [], seeds[0])), use(await host('test mesh', [], seeds[1]))] as const
    const of = two[0].id < two[1].id === isLower ? 0 : 1
    const [a, before, seed] = [two[of], two[1 - of] as Host, seeds[1 - of] as Uint8Array]
    const wire = use(await wireTo(portOf(a)))
    await before.dial(`/ip4/127.0.0.1/tcp/${wire.port}`)
    await until(() => a.connectionOf(before.id))
    wire.hold()
    await before.stop()
    await sleep(limits.staleMs + 100)
    assert.is(a.libp2p.getConnections().length, 1)

    const after = use(await host('test mesh', [], seed))
    const lost: string[] = []
    after.onDisconnect((peer) => lost.push(peer))
    await after.dial(a.addresses()[0] as string)
    await until(() => a.libp2p.getConnections().length === 1)
    await sleep(limits.duplicateMs)
    await echoed(a, after)
    assert.equal(lost, [])
  }
})

test('a dial says who is there, and connecting and hanging up are told once', async ({ use }) => {
  const [a, b] = [use(await host()), use(await host())]
  const seen: string[] = []
  a.onConnect((peer) => seen.push(`+${peer}`))
  a.onDisconnect((peer) => seen.push(`-${peer}`))
  assert.is(await a.dial(b.addresses()[0] as string), b.id)
  assert.is(a.connectionOf(b.id)?.direction, 'outbound')
  await echoed(a, b)
  assert.ok(a.traffic().sent > 500 && a.traffic().received > 500)
  assert.ok(a.receivedFrom(b.id) > 500)
  await a.hangUp(b.id)
  await until(() => seen.length === 2)
  assert.equal(seen, [`+${b.id}`, `-${b.id}`])
})

test('a peer whose machine has no quick AES agrees with others on the cipher that all have', async ({ use }) => {
  const network = (prologue: Uint8Array) => {
    const parts = ports.network(prologue)
    return { ...parts, connectionEncrypters: parts.connectionEncrypters?.slice(-1) ?? [] }
  }
  const [a, b] = [use(await host()), use(await host('test mesh', [], undefined, { ...ports, network }))]
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    assert.is(await from.dial(to.addresses()[0] as string), to.id)
    assert.is(from.connectionOf(to.id)?.encryption, '/noise/v2')
    await echoed(from, to)
    await from.hangUp(to.id)
    await until(() => to.connected().length === 0)
  }
})

test('a peer is dialled at those of its addresses that can be its own', async ({ use }) => {
  const [a, b, c] = [use(await host()), use(await host()), use(await host())]
  const [ofB, ofC] = [b.addresses()[0] as string, c.addresses()[0] as string]
  assert.is(await a.dial(b.id, ['no address', ofC, ofB.split('/p2p/')[0] as string]), b.id)
  const error = await a.dial(c.id, [ofB]).catch((reason) => reason)
  assert.match(String(error), 'no address is known')
})

test('a peer that has the same address as we, as on the bridge of its containers, is not looked for at ours', async ({
  use,
}) => {
  const told: Told[] = []
  const [a, b] = [use(await host('test mesh', told)), use(await host())]
  const ours = (a.addresses()[0] as string).replace(a.id, b.id)
  assert.match(String(await a.dial(b.id, [ours]).catch((reason) => reason)), 'now belongs to this peer')
  assert.is(await a.dial(b.id, [ours, ...b.addresses()]), b.id)
  assert.equal(told, [])
})

test('each address of a name has a second to answer', async ({ use }) => {
  const { connect } = net
  use({ close: () => Object.assign(net, { connect }) })
  const given: NetConnectOpts[] = []
  Object.assign(net, {
    connect: (options: NetConnectOpts) => {
      given.push(options)
      return connect(options)
    },
  })
  const [a, b] = [use(await host()), use(await host())]
  await a.dial(`/dns4/localhost/tcp/${portOf(b)}`)
  assert.is((given[0] as TcpNetConnectOpts).autoSelectFamilyAttemptTimeout, 1_000)
})

test('a peer names the public addresses of its machine as well as the private ones, each once', async ({ use }) => {
  const { networkInterfaces } = os
  use({ close: () => Object.assign(os, { networkInterfaces }) })
  const addresses = ['127.0.0.1', '10.0.0.7', '8.8.8.8', '8.8.8.8'].map((address) => ({ address, family: 'IPv4' }))
  Object.assign(os, { networkInterfaces: () => ({ eth0: addresses }) })
  const options = { seed: ports.random.bytes(32), mesh: 'test mesh', ports, onRefused: () => undefined }
  const a = use(await createHost({ ...options, listen: ['/ip4/0.0.0.0/tcp/0'] }))
  const named = ['127.0.0.1', '10.0.0.7', '8.8.8.8'].map((ip) => `/ip4/${ip}/tcp/${portOf(a)}/p2p/${a.id}`)
  assert.equal(a.addresses(), named)
})

test('a silent connection is replaced by another one, and one that works after all is kept', async ({ use }) => {
  const [a, b] = [await host(), await host()]
  for (const each of [a, b]) use(() => each.stop())
  await a.dial(b.addresses()[0] as string)
  const ids = () => a.libp2p.getConnections().map(({ id }) => id)
  const [first] = ids()
  await Promise.all([a.reconnect(b.id, undefined), echoed(a, b)])
  await until(() => ids().length === 1)
  assert.is(ids()[0], first)
  await a.reconnect(b.id, undefined)
  await until(() => ids().length === 1 && ids()[0] !== first)
  // The side that was dialled needs an address.
  const [second] = ids()
  await b.reconnect(a.id, undefined)
  assert.equal(ids(), [second])
  await sleep(500)
  await b.reconnect(a.id, a.addresses()[0])
  await until(() => ids().length === 1 && ids()[0] !== second)
})

test('another cluster secret is refused on both sides, in words', async ({ use }) => {
  const [atA, atB]: [Told[], Told[]] = [[], []]
  const [a, b] = [use(await host('one', atA)), use(await host('two', atB))]
  const error = await a.dial(b.addresses()[0] as string).catch((reason) => reason)
  assert.instance(error, Error)
  await until(() => atA.length === 1 && atB.length === 1)
  assert.is(atA[0]?.reason, 'does not share our cluster secret, or is not a Grapevine peer')
  assert.is(atB[0]?.reason, 'broke off the handshake: it probably has another secret')
  assert.equal([...a.connected(), ...b.connected()], [])
})

test('an address that names who was there before is refused for that, not for the secret', async ({ use }) => {
  const told: Told[] = []
  const atB: Told[] = []
  const [a, b, before] = [use(await host('test mesh', told)), use(await host('test mesh', atB)), use(await host())]
  const error = await a.dial((b.addresses()[0] as string).replace(b.id, before.id)).catch((reason) => reason)
  const reason = 'is another peer than the address names: take a new invite'
  assert.is(error.message, `it ${reason}`)
  assert.equal(
    told.map((each) => each.reason),
    [reason],
  )
  await a.dial(b.addresses()[0] as string)
  await until(() => b.connected().length === 1)
  assert.equal(atB, [])
})

/** Unlike the time on the clock, this does not grow while other processes keep the machine busy. */
function processorMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

test('what talks without encrypting is cut at once, and costs the peer no time', async ({ use }) => {
  const a = use(await host())
  const before = processorMs()
  for (const hello of ['', '\x13/multistream/1.0.0\n']) {
    await new Promise<void>((resolve) => {
      // Never a whole length: the library would read on and on.
      const piece = Buffer.concat([Buffer.from(hello), Buffer.alloc(4_000_000, 0xff)])
      const socket = connect(portOf(a), '127.0.0.1', () => socket.write(piece))
      socket.on('error', () => undefined).on('close', () => resolve())
    })
  }
  assert.ok(processorMs() - before < 1_000, `${processorMs() - before} ms of processor time`)
})

test('streams of a peer that name no protocol cost no time', async ({ use }) => {
  const [a, b] = [use(await host()), use(await host())]
  await b.dial(a.addresses()[0] as string)
  const { muxer } = b.connectionOf(a.id) as unknown as { muxer: StreamMuxer }
  const before = processorMs()
  for (let i = 0; i < 8; i++) (await muxer.createStream()).send(new Uint8Array(200_000).fill(0xff))
  await echoed(b, a)
  assert.ok(processorMs() - before < 2_000, `${processorMs() - before} ms of processor time`)
})

test('garbage on the port is refused, reported once for an address, and leaves nothing behind', async ({ use }) => {
  const told: Told[] = []
  const a = use(await host('test mesh', told))
  const pieces = [
    Buffer.from('GET / HTTP/1.1\r\n\r\n'),
    randomBytes(5_000),
    Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n'),
    Buffer.concat([Buffer.from('\x13/multistream/1.0.0\n\x07/noise\n', 'latin1'), randomBytes(300)]),
    Buffer.alloc(0),
    Buffer.alloc(70_000, 255),
  ]
  for (let round = 0; round < 2; round++) {
    for (const piece of pieces) {
      await new Promise<void>((resolve) => {
        const socket = connect(portOf(a), '127.0.0.1', () => socket.end(piece))
        socket.on('error', () => undefined).on('close', () => resolve())
        socket.setTimeout(1_000, () => socket.destroy()).resume()
      })
    }
  }
  await until(() => told.length > 0)
  assert.is(told.length, 1)
  assert.equal(a.libp2p.getConnections(), [])
  const b = use(await host())
  assert.is(await b.dial(a.addresses()[0] as string), a.id, 'it still takes peers')
})

test('a server that is no peer is refused, and one that says nothing costs a bounded time', async ({ use }) => {
  const told: Told[] = []
  const a = use(await host('test mesh', told))
  const talker = use(
    createServer((socket) =>
      socket
        .on('error', () => undefined)
        .resume()
        .end('220 mail ready\r\n'),
    ).listen(0),
  )
  const mute = use(createServer((socket) => socket.on('error', () => undefined).resume()).listen(0))
  await until(() => talker.address() !== null && mute.address() !== null)
  const at = (server: typeof talker) => `/ip4/127.0.0.1/tcp/${(server.address() as { port: number }).port}`
  assert.instance(await a.dial(at(talker)).catch((reason) => reason), Error)
  assert.equal(
    told.map(({ reason }) => reason),
    ['is not a Grapevine peer'],
  )
  const late = a.dial(at(mute)).then(String, () => 'the usual timeout')
  assert.instance(await Promise.race([late, a.dial(at(mute), [], 300).catch((reason) => reason)]), Error)
})

test('who begins to answer and is too slow is not said to be of another mesh', async ({ use }) => {
  const told: Told[] = []
  const a = use(await host('test mesh', told))
  const slow = use(createServer().listen(0))
  const given = once(slow, 'connection').then(async ([socket]) => {
    socket.on('error', () => undefined).resume()
    socket.write('\x13/multistream/1.0.0\n')
    await once(socket, 'close')
  })
  const address = `/ip4/127.0.0.1/tcp/${(slow.address() as AddressInfo).port}`
  assert.instance(await a.dial(address, [], 1_000).catch((reason) => reason), Error)
  await given
  assert.equal(told, [])
})

test('listening where it is not possible says which address and why', async ({ use }) => {
  const first = use(await host())
  const taken = first.addresses()[0]?.split('/p2p/')[0] as string
  const options = { seed: ports.random.bytes(32), mesh: '', ports, onRefused: () => undefined }
  const error = await createHost({ ...options, listen: [taken] }).catch((reason) => reason)
  assert.ok(isError(error, 'ListenFailed'))
  assert.equal(error.data.addresses, [taken])
  assert.match(error.message, 'EADDRINUSE')
})

test.run()
