/** A peer in a process of its own, for `room.test.ts`. It calls the `commands` that its parent names. */
import { randomBytes } from 'node:crypto'
import { packaged } from '../helper/package.ts'

const { createPeer, limits }: typeof import('../../node/index.ts') = await import(packaged('node/index'))
const { options, bounds, aheadMs } = JSON.parse(process.argv[2] ?? '{}')
Object.assign(limits, bounds)
const { now } = Date
Date.now = () => now() + aheadMs
const peer = await createPeer({ ...options, discover: false, listen: ['/ip4/127.0.0.1/tcp/0'] })
const jobs = () => peer.queue('jobs', { codec: 'bytes' })
const jobBytes = 4_096
const done = { jobs: 0, texts: [] as string[] }

async function inParallel(count: number, width: number, act: (n: number) => Promise<unknown>): Promise<void> {
  let next = 0
  const work = async () => {
    while (next < count) await act(next++)
  }
  await Promise.all(Array.from({ length: width }, work))
}

const commands = {
  addresses: async () => (await peer.status()).addresses,
  friends: async () => (await peer.friends()).length,
  done: () => done,
  waiting: async () => (await jobs().stats()).records,
  sendText: async (text: string, delayMs: number) => {
    await jobs().send(Buffer.from(text), { delayMs, confirm: 2 })
  },
  /** Sends jobs that cannot be compressed, and resolves with their number. */
  send: async (bytes: number) => {
    const count = Math.ceil(bytes / jobBytes)
    await inParallel(count, 1_000, () => jobs().send(randomBytes(jobBytes), { timeoutMs: 120_000 }))
    return count
  },
  work: () => {
    const consume = async () => {
      for await (const job of jobs().consume({ concurrency: 1_000 })) {
        void job.ack().then(
          () => (job.value.length === jobBytes ? done.jobs++ : done.texts.push(Buffer.from(job.value).toString())),
          // The job comes again.
          () => undefined,
        )
      }
    }
    void consume()
  },
  /** Each queue gets a job, which is received and acknowledged. Then the queue is deleted. */
  useQueues: (prefix: string, count: number) =>
    inParallel(count, 8, async (n) => {
      const queue = peer.queue(`${prefix}-${n}`)
      await queue.send(n, { timeoutMs: 120_000 })
      for await (const job of queue.consume()) {
        // A busy machine may let the lease run out. The job then comes again.
        if (
          await job.ack().then(
            () => true,
            () => false,
          )
        )
          break
      }
      await queue.delete()
    }),
  heapBytes: () => {
    globalThis.gc?.()
    return process.memoryUsage().heapUsed
  },
}

export type Commands = typeof commands

process.on('disconnect', () => process.exit())
process.on('message', async ({ name, args }: { name: keyof Commands; args: never[] }) => {
  process.send?.({ value: await (commands[name] as (...args: never[]) => unknown)(...args) })
})
process.send?.({})
