/** The HTTP endpoints of a simulated world, and the port through which a peer reaches them. */
import { raceSignal } from '../../node/base/async.ts'
import type { Web } from '../../node/base/ports.ts'
import type { VirtualTime } from './time.ts'

/** A request that a simulated peer has sent to an endpoint. */
export interface SimulatedRequest {
  /** The name of the peer. */
  peer: string
  url: string
  /** The address that the peer has connected to. */
  address: string
  /** The names are in lower case. */
  headers: Readonly<Record<string, string>>
  body: Buffer
}

/** An HTTP server in a simulation. It runs outside all peers, and every peer reaches it. */
export interface SimulatedEndpoint {
  /** The addresses that its host name resolves to. A test may change them. Default: one public address. */
  addresses?: readonly string[]
  /** Returns the status, or the status and `Retry-After`. An error breaks the connection. */
  answer(request: SimulatedRequest): SimulatedAnswer | Promise<SimulatedAnswer>
}

/** The answer of a simulated endpoint. */
export type SimulatedAnswer = number | { status: number; retryAfter?: string }

export type Endpoints = Readonly<Record<string, SimulatedEndpoint>>

const publicAddress = '100.0.0.1'
const delayMs = 10

export function simulatedWeb(time: VirtualTime, endpoints: Endpoints, peer: string): Web {
  const failure = (code: string) => Object.assign(new Error(code), { code })
  // The timer belongs to the peer, so a peer that is dead or paused sends and receives nothing.
  const travel = () => new Promise<void>((resolve) => void time.set(resolve, delayMs))
  return {
    async resolve(host) {
      if (!Object.hasOwn(endpoints, host)) throw failure('ENOTFOUND')
      return [...(endpoints[host]?.addresses ?? [publicAddress])]
    },
    async post({ url, addresses: [address = ''], headers, body, signal }) {
      await travel()
      const endpoint = endpoints[url.hostname]
      if (endpoint === undefined) throw failure('ECONNREFUSED')
      const request = { peer, url: url.href, address, headers, body: Buffer.from(body) }
      const answering = time.apart(async () => endpoint.answer(request))
      const broken = (cause: unknown) => Promise.reject(Object.assign(failure('ECONNRESET'), { cause }))
      const answer = await raceSignal(answering.catch(broken), signal).finally(travel)
      return typeof answer === 'number' ? { status: answer } : answer
    },
    close() {},
  }
}
