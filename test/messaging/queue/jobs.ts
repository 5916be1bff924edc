/** Helpers for the tests that run a queue on three simulated peers. */
import { simulate } from '../../../sim/index.ts'

export const range = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i)
export const valuesOf = (messages) => messages.map(({ value }) => value)
export const sorted = (numbers: number[]) => numbers.toSorted((a, b) => a - b)

/** Runs a story with the queue `jobs` open on each of three peers. */
export function withQueue(options, story) {
  return simulate({ peers: range(3).map(() => ({ expectPeers: 3 })), limitMs: 1_800_000 }, async (world) => {
    const queues = []
    for (const peer of world.peers) {
      queues.push(peer.queue('jobs', options))
      await queues.at(-1).stats()
    }
    await story(queues, world)
  })
}

/** Receives and acknowledges messages until none arrives for `waitMs`. */
export async function takeAll(queue, { waitMs = 3_000, ...options } = {}) {
  const all = []
  for (;;) {
    const some = await queue.receive({ max: 1_000, waitMs, ...options })
    if (some.length === 0) return all
    await Promise.all(some.map((message) => message.ack()))
    all.push(...some)
  }
}

export async function takeOne(queue, waitMs = 20_000) {
  const [message] = await queue.receive({ waitMs })
  if (message === undefined) throw new Error(`no message arrived within ${waitMs} ms`)
  return message
}

export async function countsOf(queue) {
  const { ready, inFlight, delayed, dead } = await queue.stats()
  return { ready, inFlight, delayed, dead }
}
