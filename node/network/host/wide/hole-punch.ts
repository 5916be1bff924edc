/**
 * Opens a direct TCP connection between two peers behind routers. The peers agree on ports over their relayed
 * connection, and then dial each other at the same moment. See docs/internals/mesh.md, "Hole punching".
 */
import type { Connection, MultiaddrConnection, Stream, Transport, Upgrader } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { z } from 'zod'
import { sleep, within } from '../../../base/async.ts'
import { limits } from '../../../base/limits.ts'
import type { Clock, Random } from '../../../base/ports.ts'
import { converse } from './conversation.ts'

export const holePunchProtocol = '/grapevine/hole-punch/1'

/** Local ports are drawn from this range, which is below the ports that operating systems assign themselves. */
const ports = { first: 20_000, count: 12_000 }

const endpointShape = z.object({
  machine: z.string().regex(/^\/ip[46]\/[0-9a-f.:]+$/),
  port: z.int().min(1).max(65_535),
})
/** A peer that does not know its router's address declines. */
const answerShape = z.union([endpointShape, z.object({ declined: z.literal(true) })])
const needsTcp = 'hole punching needs a TCP connection to a relay'
const startShape = z.object({ start: z.literal(true) })

type Endpoint = z.infer<typeof endpointShape>

export interface HolePunchOptions {
  clock: Clock
  random: Random
  upgrader: Upgrader
  transportFor(address: Multiaddr): Transport | undefined
  /** Returns the public IP address of this peer's router as a multiaddr, if a friend has reported it. */
  observed(): string | undefined
  stopped: AbortSignal
}

export class HolePunch {
  readonly #options: HolePunchOptions
  /** The `timeline` of each punched connection, which libp2p's raw and upgraded connections have in common. */
  readonly #punched = new WeakSet<object>()

  constructor(options: HolePunchOptions) {
    this.#options = options
  }

  isPunched({ timeline }: Connection): boolean {
    return this.#punched.has(timeline)
  }

  async start(relayed: Connection): Promise<void> {
    const { clock } = this.#options
    const own = this.#newEndpoint()
    if (own === undefined) throw new Error(`${needsTcp}, and this peer has none`)
    const { remote, rttMs } = await within(clock, limits.dialTimeoutMs, async (signal) => {
      const stream = await relayed.newStream(holePunchProtocol, { signal })
      return converse(stream, signal, async ({ send, receive }) => {
        const sentAt = clock.now()
        await send(own)
        const answer = await receive(answerShape)
        if ('port' in answer) await send({ start: true })
        return { remote: answer, rttMs: clock.now() - sentAt }
      })
    }).catch((cause: unknown) => {
      throw new Error('the other peer did not answer the request for hole punching', { cause })
    })
    if ('declined' in remote) throw new Error(`${needsTcp}, and the other peer has none`)
    // The other peer dials when `start` arrives, which takes half a round trip.
    await sleep(clock, Math.min(rttMs / 2, limits.hangUpMs))
    await this.#dial(relayed, own, remote, 'outbound').catch((cause: unknown) => {
      throw new Error('hole punching failed, probably because a router changes the ports of connections', { cause })
    })
  }

  async answer(stream: Stream, relayed: Connection): Promise<void> {
    const own = this.#newEndpoint()
    await within(this.#options.clock, limits.dialTimeoutMs + limits.holePunchMs, (signal) =>
      converse(stream, signal, async ({ send, receive }) => {
        const remote = await receive(endpointShape)
        await send(own ?? { declined: true })
        if (own === undefined) return
        await receive(startShape)
        await this.#dial(relayed, own, remote, 'inbound')
      }),
    )
  }

  #newEndpoint(): Endpoint | undefined {
    const port = ports.first + Math.floor(this.#options.random.float() * ports.count)
    return endpointShape.safeParse({ machine: this.#options.observed(), port }).data
  }

  /** Both peers dial, so one of the two peers must take the part of the listener in the handshake. */
  async #dial(relayed: Connection, own: Endpoint, remote: Endpoint, part: Connection['direction']): Promise<void> {
    const { clock, transportFor, stopped } = this.#options
    const address = multiaddr(`${remote.machine}/tcp/${remote.port}/p2p/${relayed.remotePeer}`)
    const transport = transportFor(address)
    if (transport === undefined) throw new Error(`no transport can dial ${address}`)
    const local = { localPort: own.port, localAddress: remote.machine.startsWith('/ip6/') ? '::' : '0.0.0.0' }
    await within(clock, limits.holePunchMs, (late) =>
      transport.dial(address, {
        ...local,
        upgrader: this.#upgraderFor(part),
        signal: AbortSignal.any([late, stopped]),
      }),
    )
  }

  #upgraderFor(part: Connection['direction']): Upgrader {
    const { upgrader } = this.#options
    const upgradeOutbound = (connection: MultiaddrConnection, options: { signal: AbortSignal }) => {
      this.#punched.add(connection.timeline)
      connection.direction = part
      return part === 'outbound'
        ? upgrader.upgradeOutbound(connection, options)
        : upgrader.upgradeInbound(connection, options)
    }
    return Object.assign(Object.create(upgrader), { upgradeOutbound })
  }
}
