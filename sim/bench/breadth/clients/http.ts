/** The HTTP API with one JSON request for each message. `connectPeer` does the steps that need a WebSocket. */
import { Agent, type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { type Client, prefetch, type Target } from '../client.ts'
import { openConnected, tokenOf } from './peer.ts'
import { polling } from './polling.ts'

type Post = <T>(path: string, body: object) => Promise<T>

const decoded = (value: string) => Buffer.from(value, 'base64').toString()

function postTo(target: Target): Post {
  const headers = { authorization: `Bearer ${tokenOf(target)}`, 'content-type': 'application/json' }
  const options = {
    host: '127.0.0.1',
    port: target.port,
    method: 'POST',
    headers,
    agent: new Agent({ keepAlive: true }),
  }
  return async (path, body) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request({ ...options, path: `/v1/${path}` }, resolve)
        .on('error', reject)
        .end(JSON.stringify(body)),
    )
    const answer = await text(response)
    if ((response.statusCode ?? 500) >= 300) throw new Error(`${path}: ${response.statusCode} ${answer}`)
    return JSON.parse(answer || '{}')
  }
}

export async function openHttp(target: Target): Promise<Client> {
  const post = postTo(target)
  const peer = await openConnected(target)
  const sender = (path: string, field: string, more?: object) => (name: string) => (value: string) =>
    post(path, { [field]: name, value, encoding: 'text', ...more })
  const poll = async (name: string) => {
    const queue = { queue: name, options: {} }
    type Received = { records: { value: string; receipt: string }[] }
    const { records } = await post<Received>('queue/receive', { ...queue, max: prefetch, waitMs: 1_000 })
    const ack = async () => {
      const receipts = records.map(({ receipt }) => receipt)
      const { failed } = await post<{ failed: unknown[] }>('queue/ack', { ...queue, receipts })
      if (failed.length > 0) throw new Error(`an acknowledgement failed: ${JSON.stringify(failed[0])}`)
    }
    return { bodies: records.map(({ value }) => decoded(value)), ack }
  }
  return {
    queue: {
      declare: (queue) => post('queue/mark', { queue }),
      sender: sender('queue/send', 'queue', { options: {} }),
      consume: (name, inbox) => polling(inbox, 1, () => poll(name)),
    },
    topic: {
      ...peer.topic,
      declare: (topic) => post('topic/configure', { topic, settings: {} }),
      sender: sender('records', 'topic'),
    },
    subject: { ...peer.subject, sender: sender('subject/publish', 'subject') },
    log: { ...peer.log, declare: (log) => post('log/create', { log }), sender: sender('log/append', 'log') },
    responder: async (topic) => ({
      ...(await peer.responder(topic)),
      async request(body) {
        const value = Buffer.from(JSON.stringify(body)).toString('base64')
        return JSON.parse(decoded((await post<{ value: string }>('request', { topic, value })).value))
      },
    }),
  }
}
