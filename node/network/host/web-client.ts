/** Sends HTTP requests to the addresses that the caller has checked. It uses no proxy, and follows no redirect. */
import http from 'node:http'
import https from 'node:https'
import { isIP, type LookupFunction } from 'node:net'
import { limits } from '../../base/limits.ts'
import type { WebAnswer, WebRequest } from '../../base/ports.ts'

const pooling = { keepAlive: true, timeout: limits.pushIdleMs }

export class WebClient {
  readonly #agents = { plain: new http.Agent(pooling), secure: new https.Agent(pooling) }
  #isClosed = false

  post(asked: WebRequest, mayRepeat = true): Promise<WebAnswer> {
    const { url, addresses, headers, body, signal } = asked
    const [library, agent] = url.protocol === 'https:' ? [https, this.#agents.secure] : [http, this.#agents.plain]
    return new Promise((resolve, reject) => {
      let answer: WebAnswer | undefined
      let failure: NodeJS.ErrnoException = Object.assign(new Error('closed without an answer'), { code: 'ECONNRESET' })
      const request = library.request(url, { method: 'POST', agent, headers, signal, lookup: lookupOf(addresses) })
      request.on('response', (response) => {
        answer = { status: response.statusCode ?? 0, retryAfter: response.headers['retry-after'] }
        let bytes = 0
        response.on('data', ({ length }) => {
          bytes += length
          if (bytes > limits.pushAnswerBytesMax) request.destroy()
        })
      })
      request.on('error', (error) => {
        failure = error
      })
      request.on('close', () => {
        // The server may have closed an idle connection just as this request was written to it.
        const isStale = request.reusedSocket && failure.code === 'ECONNRESET' && mayRepeat && !this.#isClosed
        if (answer !== undefined) resolve(answer)
        else if (signal.aborted) reject(signal.reason)
        else if (isStale) resolve(this.post(asked, false))
        else reject(failure)
      })
      request.end(body)
    })
  }

  close(): void {
    this.#isClosed = true
    for (const agent of Object.values(this.#agents)) agent.destroy()
  }
}

/** A second DNS lookup could give other addresses than those that were checked. */
function lookupOf(addresses: readonly string[]): LookupFunction {
  const found = addresses.map((address) => ({ address, family: isIP(address) }))
  return (_, { all }, done) =>
    queueMicrotask(() => (all ? done(null, found) : done(null, found[0]?.address ?? '', found[0]?.family)))
}
