/** A peer process that executes the requests of its parent (`mesh.ts`). Usage: `node peer.ts CHECKOUT OPTIONS`. */

import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expecting } from '../../../node/base/tasks.ts'
import { background } from '../../background.ts'

export type Ask =
  | { type: 'friends' }
  | { type: 'send'; queue: string; value: number }
  | { type: 'receive'; queue: string; waitMs: number }
  | { type: 'respond'; topic: string }
  | { type: 'request'; topic: string }
  | { type: 'consume'; queues: string[] }
  | { type: 'used' }
  | { type: 'heap' }

export type Answer = { ok: true; value: unknown } | { ok: false; text: string }

/** The peer's resource use. `sentBytes` and `processorMs` are totals since the process started. */
export interface Used {
  atMs: number
  processorMs: number
  sentBytes: number
}

const [checkout = '', text = '{}'] = process.argv.slice(2)
const door = pathToFileURL(join(checkout, 'node/index.ts')).href
const { createPeer } = (await import(door)) as typeof import('../../../node/index.ts')
const peer = await createPeer({ ...JSON.parse(text), discover: false })

async function act(ask: Ask): Promise<unknown> {
  switch (ask.type) {
    case 'friends':
      return (await peer.friends()).length
    case 'send':
      return void (await peer.queue<number>(ask.queue).send(ask.value))
    case 'receive': {
      const records = await peer.queue<number>(ask.queue).receive({ waitMs: ask.waitMs })
      background(Promise.all(records.map((record) => record.ack())).catch(expecting('LeaseLost', 'PeerClosed')))
      return records.map(({ value }) => value)
    }
    case 'respond': {
      const responder = peer.topic<number>(ask.topic).respond((value) => value)
      // In the released version, a responder has no `ready`, so this awaits undefined.
      return void (await responder.ready)
    }
    case 'request':
      return peer.request(ask.topic, 1)
    case 'consume':
      for (const name of ask.queues) background(consume(name))
      return undefined
    case 'used':
      return used()
    case 'heap':
      return heapBytes()
    default:
      return ask satisfies never
  }
}

async function consume(name: string): Promise<void> {
  for await (const record of peer.queue<number>(name).consume()) await record.ack()
}

async function used(): Promise<Used> {
  const { bytes } = await peer.status()
  const { user, system } = process.cpuUsage()
  return { atMs: performance.now(), processorMs: (user + system) / 1000, sentBytes: bytes.sent }
}

function heapBytes(): number {
  globalThis.gc?.()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

process.on('message', (ask: Ask) => {
  act(ask).then(
    (value) => process.send?.({ ok: true, value } satisfies Answer),
    (error) => process.send?.({ ok: false, text: String(error) } satisfies Answer),
  )
})
process.on('disconnect', () => process.exit())
process.send?.({ ok: true, value: (await peer.status()).addresses } satisfies Answer)
