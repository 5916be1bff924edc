/** One in-memory peer of `../relay.ts`. Sends one message to its parent when its part is done. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPeer } from '../../../node/index.ts'

export type Part = 'relay' | 'publisher' | 'subscriber'

const [part, ports, count] = process.argv.slice(2)
const records = Number(count)
const inFlight = 1_000
/** The time after which a replaced relayed connection has closed, and the subscription is known. */
const settleMs = 5_000

// The relay is a guest, so that it stores no records and cannot pass them on as a replica.
const peer = await createPeer({
  mesh: 'relay benchmark',
  discover: false,
  listen: ['/ip4/0.0.0.0/tcp/4001'],
  ...(part === 'relay' ? { role: 'guest' } : { join: ['/ip4/203.0.113.1/tcp/4001'] }),
  name: String(part),
})
const topic = peer.topic<Uint8Array>('flood')

async function publish(): Promise<number> {
  const hasRoute = async () =>
    (await peer.friends()).some(({ name, relay }) => name === 'subscriber' && !relay === (ports === 'keep'))
  while (!(await hasRoute())) await sleep(100)
  await sleep(settleMs)
  // Random bytes cannot be compressed.
  const pool = randomBytes(2 * inFlight * 1024)
  let sent = 0
  const send = async () => {
    for (let at = sent++; at < records; at = sent++) {
      const from = (at % (2 * inFlight)) * 1024
      await topic.publish(pool.subarray(from, from + 1024))
    }
  }
  await Promise.all(Array.from({ length: inFlight }, send))
  return records
}

async function subscribe(): Promise<number> {
  let [received, began] = [0, 0]
  for await (const _ of topic.subscribe({ from: 'earliest' })) {
    began ||= performance.now()
    if (++received === records) break
  }
  return (1_000 * records) / (performance.now() - began)
}

process.on('disconnect', () => process.exit())
process.send?.(part === 'publisher' ? await publish() : part === 'subscriber' ? await subscribe() : 0)
