/**
 * Compares the throughput of queues and groups over the local API with the same work inside the peer's process.
 * Usage: `node sim/bench/api.ts [RECORDS=100000] [CHECKOUT]`. Prints records per second, as the best of three runs.
 */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { awaitedElsewhere } from '../../node/base/tasks.ts'
import type { GroupRecord, Peer } from '../../node/index.ts'
import { background } from '../background.ts'

type Grapevine = typeof import('../../node/index.ts')

const runs = 3
const value = Buffer.alloc(128, 'x')
/** The number of records in flight: unconfirmed sends, records per `receive`, or unacknowledged deliveries. */
const atOnce = 1_000

const works = {
  'queue send': async (peer: Peer, run: string, count: number) => {
    const queue = peer.queue<Uint8Array>(run, { codec: 'bytes' })
    await queue.stats()
    const began = performance.now()
    let sent = 0
    const send = async () => {
      while (sent++ < count) await queue.send(value)
    }
    await Promise.all(Array.from({ length: atOnce }, send))
    return performance.now() - began
  },
  'queue receive and ack': async (peer: Peer, run: string, count: number) => {
    const queue = peer.queue<Uint8Array>(run, { codec: 'bytes' })
    const began = performance.now()
    for (let done = 0; done < count; ) {
      const records = await queue.receive({ max: atOnce, waitMs: 10_000 })
      if (records.length === 0) throw new Error(`the queue ended after ${done} records`)
      await Promise.all(records.map((record) => record.ack()))
      done += records.length
    }
    return performance.now() - began
  },
  'group consume and ack': async (peer: Peer, run: string, count: number) => {
    const topic = peer.topic<Uint8Array>(`${run}-topic`, { codec: 'bytes' })
    await topic.publishMany(Array.from({ length: count }, () => ({ value })))
    const began = performance.now()
    const acks: Promise<void>[] = []
    const records: AsyncIterable<GroupRecord<Uint8Array>> = topic
      .group('work', { from: 'earliest' })
      .consume({ concurrency: atOnce })
    for await (const record of records) {
      const ack = record.ack()
      ack.catch(awaitedElsewhere)
      if (acks.push(ack) === count) break
    }
    await Promise.all(acks)
    return performance.now() - began
  },
}
type Work = keyof typeof works
type Ask = { work: Work; run: string; count: number }

async function servePeer(folder: string, { createPeer, startGateway }: Grapevine): Promise<void> {
  const peer = await createPeer({ data: folder, discover: false })
  const { address, token } = await startGateway({ peer })
  process.on('message', ({ work, run, count }: Ask) =>
    background(works[work](peer, run, count).then((ms) => process.send?.(ms))),
  )
  process.send?.({ api: address, token })
  await once(process, 'disconnect')
  process.exit()
}

async function answerOf<T>(child: ChildProcess): Promise<T> {
  const ended = new AbortController()
  child.once('exit', () => ended.abort(new Error('the peer ended')))
  const [answer] = await once(child, 'message', { signal: ended.signal })
  return answer as T
}

async function compare(count: number, folder: string, checkout: string, { connectPeer }: Grapevine): Promise<void> {
  const child = fork(import.meta.filename, [String(count), checkout, folder])
  try {
    const remote = await connectPeer(await answerOf<{ api: string; token: string }>(child))
    for (const work of Object.keys(works) as Work[]) {
      const [own, api]: [number[], number[]] = [[], []]
      for (let run = 0; run < runs; run++) {
        child.send({ work, run: `own-${run}`, count } satisfies Ask)
        own.push(await answerOf<number>(child))
        api.push(await works[work](remote, `api-${run}`, count))
      }
      const [ownRate, apiRate] = [own, api].map((times) => Math.round((count / Math.min(...times)) * 1_000)) as [
        number,
        number,
      ]
      const share = Math.round((apiRate / ownRate) * 100)
      console.log(`${work}: ${ownRate} in the peer's process, ${apiRate} through the local API (${share} %)`)
    }
    await remote.close()
  } finally {
    if (child.connected) child.disconnect()
  }
}

const [count = '100000', checkout = join(import.meta.dirname, '../..'), given] = process.argv.slice(2)
const grapevine: Grapevine = await import(pathToFileURL(join(resolve(checkout), 'node/index.ts')).href)
if (given !== undefined) await servePeer(given, grapevine)
else {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-api-'))
  await compare(Number(count), folder, checkout, grapevine).finally(() =>
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 }),
  )
}
