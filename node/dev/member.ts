/** One peer of a development cluster, with its listeners and its API. */
import type { FastifyInstance } from 'fastify'
import { GrapevineError, isError } from '../base/errors.ts'
import type { Peer } from '../base/types.ts'
import { type Gateway, startGateway } from '../gateway/http/server.ts'
import { labelOf, type Server, serve } from '../serve.ts'
import { addressOf, listenersOf, type Plan, reachableUrlOf } from './plan.ts'

export class Member {
  readonly peer: Peer
  /** The URL of each listener. */
  readonly serves: Record<string, string> = {}
  gateway: Gateway | undefined
  readonly #plan: Plan
  readonly #index: number
  readonly #servers: Server[] = []

  constructor(peer: Peer, plan: Plan, index: number) {
    this.peer = peer
    this.#plan = plan
    this.#index = index
  }

  /** Rejects with `ListenFailed`, and names all ports that are taken. */
  async listen(): Promise<void> {
    const taken: [protocol: string, address: string][] = []
    for (const listener of listenersOf(this.#plan, this.#index)) {
      const server = await serve(this.peer, listener).catch((error) => {
        if (!isTaken(error)) throw error
        taken.push([listener.protocol, listener.listen ?? ''])
      })
      if (server === undefined) continue
      this.#servers.push(server)
      this.serves[labelOf(listener)] = reachableUrlOf(server.endpoint)
    }
    if (taken.length > 0) throw takenError(taken)
  }

  /** Rejects with `ListenFailed`. */
  async openApi(token: string | undefined, routes: (app: FastifyInstance) => void): Promise<Gateway> {
    const listen = addressOf(this.#plan, this.#index)
    const options = { peer: this.peer, listen, plain: true, routes, ...(token && { token }) }
    this.gateway = await startGateway(options).catch((error) => {
      throw isTaken(error) ? takenError([['the console', listen]]) : error
    })
    return this.gateway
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
