/** Compares AMQP 0-9-1 servers, using the same client for each. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumption, Counted, Published } from '../client.ts'
import { ClientPool } from '../client-pool.ts'
import type { Comparison, Turn } from '../compare.ts'
import { shareOf } from '../rounds.ts'
import type { SystemName } from '../systems/all.ts'

export interface AmqpWorkload {
  records: number
}

export const amqpWorkload: AmqpWorkload = { records: 50_000 }

const bytes = 256
const window = 1_000
const prefetch = 256
const calls = 3_000
const pollMs = 50
const patienceMs = 120_000

export function amqpComparison({ records }: AmqpWorkload): Comparison {
  const call = 'request and answer, half within'
  const aim = (figure: string, to: SystemName, ratio: number) => ({ of: 'grapevine-amqp', figure, to, ratio }) as const
  return {
    name: 'amqp',
    title: `AMQP 0-9-1: messages of ${bytes} B through one queue and one connection`,
    figures: [
      { name: 'published', unit: '/s', better: 'more' },
      { name: 'received and acknowledged', unit: '/s', better: 'more' },
      { name: call, unit: ' ms', better: 'less', digits: 2 },
    ],
    systems: ['grapevine-amqp', 'rabbitmq-classic', 'rabbitmq'],
    aims: [
      aim('published', 'rabbitmq-classic', 4),
      aim('received and acknowledged', 'rabbitmq-classic', 3),
      aim(call, 'rabbitmq-classic', 1.5),
    ],
    // No separate warm-up run is needed, because each measurement warms up its own server.
    isCold: true,
    turn: async (system) => {
      const { figures, beside } = await throughput(system, records)
      return { figures: { ...figures, [call]: await callMs(system) }, beside }
    },
  }
}

/** Measures throughput. The first half of the records is a warm-up, in which servers and clients compile their code. */
async function throughput(system: SystemName, records: number): Promise<Turn> {
  await using pool = await ClientPool.start(system, 2, 'publish')
  const publish = () => pool.ask<Published>(0, { type: 'publish', payload: bytes, records, window })
  await publish()
  const { beganAt, endedAt, tookMs } = await publish()
  await pool.ask(1, { type: 'consume', consumers: 1, prefetch })
  const { arrivedAt } = await all(pool, 2 * records)
  const consumedMs = (arrivedAt.at(-1) ?? Number.NaN) - (arrivedAt[records] ?? Number.NaN)
  return {
    figures: {
      published: records / ((endedAt - beganAt) / 1_000),
      'received and acknowledged': records / (consumedMs / 1_000),
    },
    beside: `confirmed: half within ${shareOf(tookMs, 0.5).toFixed(1)} ms`,
  }
}

async function all(pool: ClientPool, records: number): Promise<Consumption> {
  for (const end = performance.now() + patienceMs; performance.now() < end; await sleep(pollMs)) {
    const { count, failure } = await pool.ask<Counted>(1, { type: 'count' })
    if (failure !== undefined) throw new Error(failure)
    if (count >= records) return await pool.ask<Consumption>(1, { type: 'tell' })
  }
  throw new Error(`${records} records did not come within ${patienceMs} ms`)
}

/** Measures the median latency of sequential request-reply calls. The first half of the calls is a warm-up. */
async function callMs(system: SystemName): Promise<number> {
  await using pool = await ClientPool.start(system, 2, 'round-trip')
  const call = () => pool.ask<Published>(1, { type: 'publish', payload: bytes, records: calls, window: 1 })
  await call()
  return shareOf((await call()).tookMs, 0.5)
}
