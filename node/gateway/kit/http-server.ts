/** Runs an HTTP API on a port of its own, over TLS if there is a certificate. */
import type { IncomingMessage, RequestListener, Server } from 'node:http'
import type { ServerOptions } from 'node:https'
import type { Access } from '../access.ts'
import type { Broker } from '../contract.ts'
import type { Served } from '../served.ts'
import { closeFront, createFront } from './http-front.ts'
import type { OpenServer } from './listener.ts'
import { beforeRequest, hasLeft, Stalls } from './stalls.ts'

export interface HttpApi {
  readonly broker: Broker
  readonly access: Access
  readonly served: Served
  readonly connectionsMax: number
  readonly options?: ServerOptions
  readonly onRequest: RequestListener
  /** Returns the body of status 503, with which a peer without a majority sends its clients elsewhere. */
  unavailable(reason: string): object
  /** Called before the server listens. */
  prepare?(server: Server): void
  /** Must close `served` and `access`. Called before the open sockets are destroyed. */
  close(): Promise<void> | void
}

/** Rejects with `ListenFailed`. */
export async function serveHttpApi(api: HttpApi): Promise<OpenServer> {
  const { broker, access, served } = api
  const stalls = new Stalls(broker.clock)
  const onRequest: RequestListener = (request, response) => {
    const waiting = beforeRequest(broker.view, stalls, request.method !== 'GET')
    if (waiting === undefined) return void api.onRequest(request, response)
    const refuse = (error: Error) => {
      const headers = { 'content-type': 'application/json', connection: 'close' }
      response.writeHead(503, headers).end(JSON.stringify(api.unavailable(error.message)))
    }
    // A client that has given up may have sent a later request to another peer.
    const answering = waiting.then(() => hasLeft(request) || api.onRequest(request, response), refuse)
    answering.catch(broker.clock.tasks.reporting('answer a request'))
  }
  const { certificate } = access
  const server = createFront({ ...api, certificate }, onRequest)
  api.prepare?.(server)
  const close = () => {
    stalls.close()
    return closeFront(server, () => api.close())
  }
  const address = await access.listen(server).catch(async (error) => {
    await close()
    throw error
  })
  access.watch(server, broker)
  const endpoint = `${certificate === undefined ? 'http' : 'https'}://${address}`
  served.open(endpoint, access, access.advertisedFor(address))
  return { address, endpoint, close, [Symbol.asyncDispose]: close }
}

/** Returns undefined as soon as the body exceeds `bytesMax`. */
export async function readBody(request: IncomingMessage, bytesMax: number): Promise<string | undefined> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request.iterator({ destroyOnReturn: false })) {
    bytes += chunk.length
    if (bytes > bytesMax) return undefined
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
