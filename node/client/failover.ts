/**
 * Chooses among the peers of a client that has several addresses. The client stays with one peer until that peer is
 * gone, shuts down, hangs, or is cut off from all others. See docs/internals/gateways.md, "Local API and client".
 */
import { setMaxListeners } from 'node:events'
import { singleFlight } from '../base/async.ts'
import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import type { ApiEndpoint } from './endpoint.ts'
import { askJson, connectionLost } from './socket.ts'
import { runTask } from './tasks.ts'

/** How often the client checks its peer, and how long it waits for the answer. Both are guesses. */
const probeEveryMs = 1_000
const probeMs = 5_000

/** A peer that is `unready` still finishes what it has begun. */
type Health = 'gone' | 'unready' | 'alone' | 'ready'

export class Failover {
  readonly #endpoints: readonly ApiEndpoint[]
  readonly #onMoved: () => void
  readonly #watch: NodeJS.Timeout
  #current: ApiEndpoint
  #left = controller()

  constructor(endpoints: readonly ApiEndpoint[], first: ApiEndpoint, onMoved: () => void) {
    this.#endpoints = endpoints
    this.#current = first
    this.#onMoved = onMoved
    this.#watch = setInterval(() => runTask('check the peer', this.#check()), probeEveryMs).unref()
  }

  get endpoint(): ApiEndpoint {
    return this.#current
  }

  get size(): number {
    return this.#endpoints.length
  }

  /** Aborts when the client has given up the present peer, and with it all requests and connections to that peer. */
  get left(): AbortSignal {
    return this.#left.signal
  }

  /** Call this when a request to `failed` has found its peer gone. Resolves with whether the client has another. */
  async leave(failed: ApiEndpoint): Promise<boolean> {
    if (failed === this.#current) await this.#move('unready')
    return failed !== this.#current
  }

  close(): void {
    clearInterval(this.#watch)
  }

  readonly #check = singleFlight(async (): Promise<void> => {
    const endpoint = this.#current
    const health = await healthOf(endpoint)
    if (health !== 'ready' && endpoint === this.#current) await this.#move(health)
  })

  /** Moves to the first peer that turns out to be better off than the present one. */
  readonly #move = singleFlight(async (health: Health): Promise<void> => {
    const others = this.#endpoints.filter((each) => each !== this.#current)
    const probes = others.map(async (endpoint) => ({ endpoint, health: await healthOf(endpoint) }))
    const firstWith = (wanted: Health) =>
      Promise.any(probes.map(async (probe) => ((await probe).health === wanted ? probe : Promise.reject())))
    // The rejections only say that no peer has that health.
    const better = await firstWith('ready')
      .catch(() => (health === 'alone' ? undefined : firstWith('alone')))
      .catch(() => undefined)
    if (better === undefined) return
    const left = this.#left
    const lost = connectionLost(`the client has left the peer at ${this.#current.url}`)
    this.#current = better.endpoint
    this.#left = controller()
    if (health === 'unready') setTimeout(() => left.abort(lost), limits.drainMs).unref()
    else left.abort(lost)
    this.#onMoved()
  })
}

function controller(): AbortController {
  const left = new AbortController()
  setMaxListeners(0, left.signal)
  return left
}

async function healthOf(endpoint: ApiEndpoint): Promise<Health> {
  try {
    const answer = await askJson(endpoint, 'GET /readyz/consumers', undefined, AbortSignal.timeout(probeMs))
    return answer.friends === 0 ? 'alone' : 'ready'
  } catch (error) {
    // The status 503 comes without the body of an error, and so without a cause.
    return isError(error, 'ApiFailed') && error.cause === undefined ? 'unready' : 'gone'
  }
}
