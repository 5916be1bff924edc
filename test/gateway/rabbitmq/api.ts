/** Serves the management API, and asks it. */
import { request } from 'node:http'
import { json } from 'node:stream/consumers'
import { type AmqpOptions, serveRabbitmqApi } from '../../../node/amqp.ts'
import type { TestTools } from '../../helper/suite.ts'

type Json = ReturnType<typeof JSON.parse>
export type Ask = (
  method: string,
  path: string,
  body?: unknown,
  headers?: Record<string, string>,
) => Promise<[number, Json]>

export async function apiOf(use: TestTools['use'], options: AmqpOptions): Promise<Ask> {
  const { endpoint } = use(await serveRabbitmqApi({ listen: '127.0.0.1:0', ...options }))
  const credentials = Buffer.from('guest:guest').toString('base64')
  return (method, path, body, headers) =>
    new Promise((resolve, reject) => {
      const all = { authorization: `Basic ${credentials}`, 'content-type': 'application/json', ...headers }
      request(`${endpoint}/api${path}`, { method, headers: all }, async (response) =>
        resolve([response.statusCode ?? 0, await json(response).catch(() => undefined)]),
      )
        .on('error', reject)
        .end(body === undefined ? '' : JSON.stringify(body))
    })
}
