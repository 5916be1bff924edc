import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumption, Counted, Published } from '../client.ts'
import { ClientPool } from '../client-pool.ts'
import type { Comparison, Figure, Turn } from '../compare.ts'
import { shareOf } from '../rounds.ts'
import type { SystemName } from '../systems/all.ts'

const bytes = 100
const hopEveryMs = 20
/**
 * The number of warm-up records. At about record 60, V8 pauses the Grapevine client for up to 30 ms to compile code.
 */
const hopWarmUps = 100
const busyPeers = 8
const busyPerSecond = 1_000
const settleMs = 1_000

const figures: Figure[] = [
  { name: 'half within', unit: ' ms', better: 'less', digits: 2 },
  { name: '99 % within', unit: ' ms', better: 'less', digits: 2 },
]

export interface LatencyWorkload {
  records: number
}

export const hopWorkload: LatencyWorkload = { records: 300 }
export const busyWorkload: LatencyWorkload = { records: 6_000 }

export function hopComparison({ records }: LatencyWorkload): Comparison {
  return {
    name: 'hop',
    title: `One hop of ${bytes} B on an idle mesh (of NATS: a round trip)`,
    figures,
    systems: [
      'grapevine',
      'grapevine-unsynced',
      'grapevine-memory',
      'nats',
      'jetstream',
      'rabbitmq',
      'redis',
      'mosquitto',
      'gossipsub',
    ],
    aims: [
      { of: 'grapevine', figure: 'half within', to: 'nats', ratio: 1.5 },
      { of: 'grapevine', figure: '99 % within', to: 'nats', ratio: 2 },
      { of: 'grapevine-unsynced', figure: 'half within', to: 'nats', ratio: 1.5 },
      { of: 'grapevine-unsynced', figure: '99 % within', to: 'nats', ratio: 2 },
      { of: 'grapevine-memory', figure: 'half within', to: 'nats', ratio: 1.5 },
      { of: 'grapevine-memory', figure: '99 % within', to: 'nats', ratio: 2 },
    ],
    turn: (system) => hopTurn(system, records),
  }
}

async function hopTurn(system: SystemName, records: number): Promise<Turn> {
  const isAsked = system === 'nats'
  await using pool = await ClientPool.start(system, 2, isAsked ? 'round-trip' : 'fan-out')
  await pool.ask(1, { type: 'listen', timed: true })
  const pace = (count: number) =>
    pool.ask<Published>(0, { type: 'pace', payload: bytes, records: count, everyMs: hopEveryMs })
  await pace(hopWarmUps)
  const { tookMs } = await pace(records)
  if (isAsked) return turnOf(tookMs, records)
  await sleep(settleMs)
  const { delaysMs } = await pool.ask<Consumption>(1, { type: 'tell' })
  return turnOf(delaysMs.slice(hopWarmUps), records)
}

export function requestComparison({ records }: LatencyWorkload): Comparison {
  return {
    name: 'request',
    title: `The round trip of a request of ${bytes} B, between two of three idle processes`,
    figures,
    systems: ['grapevine-requests', 'grapevine-before', 'nats'],
    aims: [],
    turn: (system) => requestTurn(system, records),
  }
}

async function requestTurn(system: SystemName, records: number): Promise<Turn> {
  await using pool = await ClientPool.start(system, 3, 'round-trip')
  await pool.ask(1, { type: 'listen' })
  const pace = (count: number) =>
    pool.ask<Published>(0, { type: 'pace', payload: bytes, records: count, everyMs: hopEveryMs })
  await pace(hopWarmUps)
  return turnOf((await pace(records)).tookMs, records)
}

export function busyComparison({ records }: LatencyWorkload): Comparison {
  return {
    name: 'busy',
    title: `${busyPeers} processes send ${busyPerSecond.toLocaleString('en')} records of ${bytes} B a second together, and each gets all`,
    figures,
    systems: [
      'grapevine',
      'grapevine-unsynced',
      'grapevine-memory',
      'rabbitmq',
      'rabbitmq-cluster',
      'jetstream',
      'jetstream-cluster',
      'nats',
      'redis',
      'bare-mesh',
    ],
    aims: [
      { of: 'grapevine', figure: '99 % within', to: 'rabbitmq', ratio: 1 },
      { of: 'grapevine', figure: '99 % within', to: 'rabbitmq-cluster', ratio: 1 },
      // `bare-mesh` measures the connections alone, which is a lower bound for any system built on them.
      { of: 'bare-mesh', figure: '99 % within', to: 'rabbitmq', ratio: 1 },
    ],
    turn: (system) => busyTurn(system, records),
  }
}

async function busyTurn(system: SystemName, records: number): Promise<Turn> {
  await using pool = await ClientPool.start(system, busyPeers, 'fan-out')
  await pool.askAll(() => ({ type: 'listen', timed: true }))
  const everyMs = (busyPeers * 1000) / busyPerSecond
  const pace = (count: number) =>
    pool.askAll(() => ({ type: 'pace', payload: bytes, records: Math.ceil(count / busyPeers), everyMs }))
  await pace(records / 5)
  await sleep(settleMs)
  const before = await pool.askAll<Counted>(() => ({ type: 'count' }))
  await pace(records)
  await sleep(settleMs)
  const had = await pool.askAll<Consumption>(() => ({ type: 'tell' }))
  const delaysMs = had.flatMap((each, number) => each.delaysMs.slice(before[number]?.count))
  return turnOf(delaysMs, Math.ceil(records / busyPeers) * busyPeers * busyPeers)
}

function turnOf(delaysMs: ArrayLike<number> & Iterable<number>, records: number): Turn {
  const beside = `${delaysMs.length.toLocaleString('en')} of ${records.toLocaleString('en')} came, the last within ${shareOf(delaysMs, 1).toFixed(1)} ms`
  const within = { 'half within': shareOf(delaysMs, 0.5), '99 % within': shareOf(delaysMs, 0.99) }
  return { figures: within, beside, lost: 1 - delaysMs.length / records }
}
