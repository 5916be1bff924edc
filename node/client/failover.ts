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
/** The last check before the client leaves. An earlier one may have failed because this process was busy. */
const lastProbeMs = 1_000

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
    this.#current = { ...first, left: this.#left.signal }
    this.#onMoved = onMoved
    this.#watch = setInterval(() => runTask('check the peer', this.#check()), probeEveryMs).unref()
  }

  get endpoint(): ApiEndpoint {
    return this.#current
  }

  get size(): number {
    return this.#endpoints.length
  }

  /** Call this when a request to `failed` has found its peer gone. Resolves with whether a peer is ready now. */
  async onFailed(failed: ApiEndpoint): Promise<boolean> {
    return failed !== this.#current || this.#look()
  }

  close(): void {
    clearInterval(this.#watch)
  }

  readonly #check = singleFlight(async (): Promise<void> => {
    const endpoint = this.#current
    const health = await healthOf(endpoint, probeMs)
    if (health === 'gone') await this.onFailed(endpoint)
    // A peer that is catching up takes seconds to say so. A short probe would take it for gone, and abort its requests.
    else if (health !== 'ready') await this.#leave(endpoint, probeMs)
  })

  readonly #look = singleFlight(() => this.#leave(this.#current, lastProbeMs))

  /** Probes `from` again, and moves to the first peer that turns out to be better off. */
  async #leave(from: ApiEndpoint, timeoutMs: number): Promise<boolean> {
    const health = await healthOf(from, timeoutMs)
    if (health === 'ready') return true
    const others = this.#endpoints.filter(({ url }) => url !== from.url)
    const probes = others.map(async (endpoint) => ({ endpoint, health: await healthOf(endpoint, probeMs) }))
    const firstWith = (wanted: Health) =>
      Promise.any(probes.map(async (probe) => ((await probe).health === wanted ? probe : Promise.reject())))
    // The rejections only say that no peer has that health.
    const better = await firstWith('ready')
      .catch(() => (health === 'alone' ? undefined : firstWith('alone')))
      .catch(() => undefined)
    if (from !== this.#current) return true
    if (better !== undefined) this.#moveTo(better.endpoint, health === 'unready' ? limits.drainMs : 0)
    return better !== undefined || health === 'alone'
  }

  #moveTo(endpoint: ApiEndpoint, graceMs: number): void {
    const left = this.#left
    const lost = connectionLost(`the client has left the peer at ${this.#current.url}`)
    this.#left = controller()
    this.#current = { ...endpoint, left: this.#left.signal }
    setTimeout(() => left.abort(lost), graceMs).unref()
    this.#onMoved()
  }
}

function controller(): AbortController {
  const left = new AbortController()
  setMaxListeners(0, left.signal)
  return left
}

async function healthOf(endpoint: ApiEndpoint, timeoutMs: number): Promise<Health> {
  try {
    const answer = await askJson(endpoint, 'GET /readyz/consumers', undefined, AbortSignal.timeout(timeoutMs))
    return answer.friends === 0 ? 'alone' : 'ready'
  } catch (error) {
    // The status 503 comes without the body of an error, and so without a cause.
    return isError(error, 'ApiFailed') && error.cause === undefined ? 'unready' : 'gone'
  }
}
