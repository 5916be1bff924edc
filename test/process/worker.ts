/** A process that works off queues until it is killed: `node worker.ts FOLDER JOIN OPTIONS`. Prints a line of JSON for each step, at once. */
import { writeSync } from 'node:fs'
import { enableCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import type { QueueOptions, QueueRecord } from '../../node/index.ts'
import { packaged } from '../helper/package.ts'

// As the command line does: one is begun every few seconds.
enableCompileCache()
const { createPeer, isError }: typeof import('../../node/index.ts') = await import(packaged('node/index'))

export interface WorkerOptions {
  /** By name; what is in them differs in its value. */
  queues: Record<string, QueueOptions>
  /** In each. */
  concurrency: number
  /** How long a job takes. */
  workMs: number
}

/** `ns`: of a clock that all processes of the machine share. */
export type WorkerLine = { ns: string } & (
  | { type: 'ready' }
  | { type: 'got' | 'done' | 'acked' | 'lost'; value: number; attempt: number; token: number }
)

/** Into a file, which never makes it wait. */
function say(line: Record<string, unknown>): void {
  writeSync(1, `${JSON.stringify({ ns: String(process.hrtime.bigint()), ...line })}\n`)
}

const [folder, join, text] = process.argv.slice(2) as [string, string, string]
const { queues, concurrency, workMs } = JSON.parse(text) as WorkerOptions
// Workers never return, so as members they would take the queues' majorities with them.
const peer = await createPeer({ data: folder, role: 'guest', join: [join], discover: false })
const all = Object.entries(queues).map(([name, queue]) => peer.queue<number>(name, queue).consume({ concurrency }))
say({ type: 'ready' })
await Promise.all(all.map(workOff))

async function workOff(records: AsyncIterable<QueueRecord<number>>): Promise<void> {
  for await (const record of records) void work(record)
}

async function work(record: QueueRecord<number>): Promise<void> {
  const { value, attempt, fencingToken: token } = record
  say({ type: 'got', value, attempt, token })
  await sleep(workMs)
  say({ type: 'done', value, attempt, token })
  await record.ack().then(
    () => say({ type: 'acked', value, attempt, token }),
    (error) => {
      if (!isError(error, 'LeaseLost')) throw error
      say({ type: 'lost', value, attempt, token })
    },
  )
}
