/** Clients for Pulsar's admin API and its WebSocket API, and three peers that serve both. */
import { once } from 'node:events'
import { WebSocket } from 'ws'
import { servePulsar } from '../../../node/pulsar.ts'
import { servePulsarAdmin } from '../../../node/pulsar-admin.ts'
import { acquainted, meshOf } from '../../helper/mesh.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

type Use = TestTools['use']

export async function clusterOf(use: Use, options: { tokenKey?: Uint8Array } = {}) {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const [admins, brokers]: [string[], string[]] = [[], []]
  for (const peer of peers) {
    admins.push(use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0', ...options })).endpoint)
    brokers.push(use(await servePulsar({ peer, listen: '127.0.0.1:0', ...options })).endpoint)
  }
  return { peers, admins, brokers }
}

/** The returned function takes a line such as `GET tenants`. It resolves with the body, or with a status other than 200. */
export function adminOf(endpoint: string, token = '') {
  return async (line: string, body?: unknown) => {
    const [method, path] = line.split(' ')
    const headers = { authorization: `Bearer ${token}` }
    const url = new URL(path, `${endpoint}/admin/v2/`)
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) })
    const text = await response.text()
    return response.status === 200 ? JSON.parse(text) : response.status
  }
}

/** `path` is `KIND/TOPIC` for the default namespace, or else complete. Rejects with the HTTP status if refused. */
export async function socketOf(use: Use, endpoint: string, path: string, headers = {}) {
  const full = path.includes('persistent/') ? path : path.replace('/', '/persistent/public/default/')
  const socket = new WebSocket(`${endpoint.replace('http', 'ws')}/ws/v2/${full}`, { headers })
  use(() => socket.terminate())
  const received = []
  socket.on('message', (data) => received.push(JSON.parse(String(data))))
  const closed = new Promise<number>((resolve) => socket.once('close', resolve))
  await new Promise((resolve, reject) => {
    socket.on('error', reject).once('open', resolve)
    socket.once('unexpected-response', (_, response) => reject(response.statusCode))
  })
  const send = (message: object) => socket.send(JSON.stringify(message))
  const take = async (count: number) => {
    await until(() => received.length >= count, 20_000, `${count} messages on ${path}`)
    return received.splice(0, count)
  }
  return {
    ...{ socket, received, closed, send, take },
    /** Sends texts, and resolves with the responses. */
    publish(texts: readonly string[], more: object = {}) {
      for (const text of texts)
        send({ payload: Buffer.from(text).toString('base64'), context: text.slice(0, 20), ...more })
      return take(texts.length)
    },
    acknowledge(messages: readonly { messageId: string }[]) {
      for (const { messageId } of messages) send({ messageId })
    },
    /** Resolves when the peer has read all that was sent, and has responded to it. */
    async settled() {
      socket.ping()
      await once(socket, 'pong')
    },
    async close() {
      socket.close()
      await closed
    },
  }
}

export function textsOf(messages: readonly { payload: string }[]): string[] {
  return messages.map(({ payload }) => Buffer.from(payload, 'base64').toString())
}

export function statusOf(opening: Promise<unknown>): Promise<unknown> {
  return opening.then(
    () => 101,
    (status) => status,
  )
}
