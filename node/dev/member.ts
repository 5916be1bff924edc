/** One peer of a development cluster, with its listeners and its API. */
import type { FastifyInstance } from 'fastify'
import { sleep } from '../base/async.ts'
import { GrapevineError, isError } from '../base/errors.ts'
import type { Peer } from '../base/types.ts'
import { createPeer } from '../create.ts'
import { brokerOf } from '../gateway/contract.ts'
import { type Gateway, startGateway } from '../gateway/http/server.ts'
import type { ClientConnection } from '../gateway/kit/connection.ts'
import { systemClock } from '../network/host/system.ts'
import type { PeerOptions } from '../peer/options.ts'
import { labelOf, type Protocol, type Server, serve } from '../serve.ts'
import { addressOf, listenersOf, type Plan, reachableUrlOf } from './plan.ts'

export interface MemberParts {
  readonly plan: Plan
  readonly index: number
  readonly token: string
  readonly options: PeerOptions
  /** Returns the peer that each protocol serves. */
  wrap(peer: Peer): (protocol: Protocol) => Peer
  routes(app: FastifyInstance): void
}

const downMs = 1_000

export class Member {
  peer: Peer
  /** The URL of each listener. */
  readonly serves: Record<string, string> = {}
  gateway: Gateway | undefined
  readonly #parts: MemberParts
  readonly #servers: Server[] = []
  /** A restart opens the same ports again, even if they were chosen at random. */
  readonly #bound = new Map<string, string>()

  constructor(peer: Peer, parts: MemberParts) {
    this.peer = peer
    this.#parts = parts
  }

  get connections(): ClientConnection[] {
    return [...brokerOf(this.peer, 'dev').connections.open] as ClientConnection[]
  }

  /** Rejects with `ListenFailed`, and names all ports that are taken. */
  async listen(): Promise<void> {
    const { plan, index, wrap } = this.#parts
    const peerFor = wrap(this.peer)
    const taken: [protocol: string, address: string][] = []
    for (const listener of listenersOf(plan, index)) {
      const label = labelOf(listener)
      const listen = this.#bound.get(label) ?? listener.listen
      const server = await serve(peerFor(listener.protocol), { ...listener, listen }).catch((error) => {
        if (!isTaken(error)) throw error
        taken.push([listener.protocol, listen])
      })
      if (server === undefined) continue
      this.#servers.push(server)
      this.#bound.set(label, server.address)
      this.serves[label] = reachableUrlOf(server.endpoint)
    }
    if (taken.length > 0) throw takenError(taken)
  }

  /** Rejects with `ListenFailed`. */
  async openApi(): Promise<void> {
    const { plan, index, token, routes } = this.#parts
    const port = this.gateway?.address.split(':').at(-1)
    const listen = addressOf(plan, index).replace(/\d+$/, (usual) => port ?? usual)
    this.gateway = await startGateway({ peer: this.peer, listen, plain: true, token, routes }).catch((error) => {
      throw isTaken(error) ? takenError([['the console', listen]]) : error
    })
  }

  /** Stops without telling any client, and without handing over any work. `join` has the other peers' addresses. */
  async restart(join: string[]): Promise<void> {
    for (const connection of this.connections) connection.destroy()
    await this.close()
    await sleep(systemClock, downMs)
    this.peer = await createPeer({ ...this.#parts.options, join })
    await this.listen()
    await this.openApi()
  }

  async close(): Promise<void> {
    try {
      await Promise.all([this.gateway?.close(), ...this.#servers.splice(0).map((each) => each[Symbol.asyncDispose]())])
    } finally {
      await this.peer.close()
    }
  }
}

function isTaken(error: unknown): boolean {
  return isError(error, 'ListenFailed') && (error.cause as NodeJS.ErrnoException | undefined)?.code === 'EADDRINUSE'
}

function takenError(taken: readonly (readonly [string, string])[]): GrapevineError<'ListenFailed'> {
  const list = taken.map(([protocol, address]) => `${address} (${protocol})`).join(', ')
  const sentence = `another program listens on ${list}: stop that program, take free ports with --random-ports, or name the protocols that you need with --serve`
  return new GrapevineError('ListenFailed', sentence, { addresses: taken.map(([, address]) => address) })
}
