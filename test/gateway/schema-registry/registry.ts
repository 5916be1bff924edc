import { serveSchemaRegistry } from '../../../node/schema-registry.ts'

/** Serves Confluent's API, and returns a function that sends a request and parses the answer. */
export async function registryOf(use, peer) {
  const { endpoint } = use(await serveSchemaRegistry({ peer, listen: '127.0.0.1:0' }))
  return async (method: string, path: string, body?: object | string) =>
    (
      await fetch(`${endpoint}/${path}`, { method, body: typeof body === 'string' ? body : JSON.stringify(body) })
    ).json()
}
