/** Makes one attempt at an HTTP endpoint, and connects only to the addresses that this peer may call. */
import { isIP } from 'node:net'
import { raceSignal, within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Web, WebRequest } from '../../base/ports.ts'
import { type Destinations, hostOf } from './destinations.ts'

export type Outcome =
  | { kind: 'accepted' }
  | { kind: 'failed'; problem: string; status?: number; retryAfter?: string | undefined }
  /** No request was sent, so the attempt does not count. */
  | { kind: 'refused'; problem: string }

export interface EndpointParts {
  web: Web
  destinations: Destinations
  /** A monotonic clock. */
  steady: Clock
}

export class Endpoint {
  readonly #url: URL
  readonly #parts: EndpointParts
  #lookup: { addresses: Promise<string[]>; until: number } | undefined

  constructor(url: URL, parts: EndpointParts) {
    this.#url = url
    this.#parts = parts
  }

  async post(content: Pick<WebRequest, 'headers' | 'body'>, timeoutMs: number): Promise<Outcome> {
    try {
      return await within(this.#parts.steady, timeoutMs, (signal) => this.#post({ ...content, signal }))
    } catch (error) {
      const { name, code = name } = Object(error)
      const problem =
        name === 'TimeoutError' ? `no answer came within ${timeoutMs} ms` : `the request failed with ${code}`
      return { kind: 'failed', problem }
    }
  }

  async #post(request: Omit<WebRequest, 'url' | 'addresses'>): Promise<Outcome> {
    const [{ web, destinations }, url] = [this.#parts, this.#url]
    const found = await raceSignal(this.#addresses(), request.signal)
    const addresses = found.filter((address) => destinations.allowsAddress(url, address))
    if (addresses.length === 0)
      return { kind: 'refused', problem: `${url.hostname} resolves to ${found[0]}, which is not allowed` }
    const { status, retryAfter } = await web.post({ ...request, url, addresses })
    if (status >= 200 && status < 300) return { kind: 'accepted' }
    const redirect = status >= 300 && status < 400 ? ', and redirects are not followed' : ''
    return { kind: 'failed', problem: `the endpoint answered with status ${status}${redirect}`, status, retryAfter }
  }

  /** A push has one lookup at a time, so that a silent name server cannot occupy the threads that all lookups share. */
  async #addresses(): Promise<string[]> {
    const [{ web, steady }, host] = [this.#parts, hostOf(this.#url)]
    if (isIP(host)) return [host]
    if (this.#lookup !== undefined && steady.now() < this.#lookup.until) return this.#lookup.addresses
    const addresses = web.resolve(host).finally(() => {
      this.#lookup = { addresses, until: steady.now() + limits.pushLookupMs }
    })
    this.#lookup = { addresses, until: Number.POSITIVE_INFINITY }
    return addresses
  }
}
