/** An HTTP endpoint on loopback, which records its requests. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { until } from '../../helper/until.ts'

export const loopback = { allowPush: ['loopback'] }

/** `answer` gets the response, and the number of the request from 1. */
export async function endpointOf(use, answer = (response, _count) => response.end()) {
  const requests = []
  const server = createServer(async (request, response) => {
    const body = await buffer(request).catch(() => undefined)
    if (body === undefined) return
    requests.push({ path: request.url, headers: request.headers, body, text: body.toString() })
    answer(response, requests.length)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  use(() => server.close().closeAllConnections())
  const { port } = server.address()
  return {
    port,
    url: `http://127.0.0.1:${port}/hook`,
    requests,
    /** Resolves with the request of this number. */
    request: (count) => until(() => requests[count - 1], 15_000, `request ${count}`),
  }
}

export const answering =
  (status, headers = {}) =>
  (response) =>
    response.writeHead(status, headers).end()
