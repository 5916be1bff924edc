/**
 * Measures fan-out from one publisher to several subscribers. The warm-up lasts several seconds, because JIT
 * compilation and memory use take that long to stabilise. The time runs from the first send to the slowest subscriber's
 * last record. Timing single records would take a fifth of that time.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Consumption, Counted, Published } from '../client.ts'
import { ClientPool } from '../client-pool.ts'
import type { Aim, Comparison, Turn } from '../compare.ts'
import { flushedText, flushesOf } from '../flushes.ts'
import { type Payload, payloadText } from '../payload.ts'
import { peakAim, peakFigure, peakOf } from '../peak.ts'
import type { SystemName } from '../systems/all.ts'

export interface FanOutWorkload {
  payload: Payload
  /** The number of records for the fastest systems. `shares` reduces the number for slower systems. */
  records: number
  aims: readonly Aim[]
}

const listeners = 7
const others = Array.from({ length: listeners }, (_, i) => i + 1)
/** The warm-up time per record, in microseconds. It is at least four times what the fastest system needs. */
const warmUpUs = 20
const warmUpMsMin = 4_000
const distinct = 2_000
const pollMs = 50
/** If no record arrives for this long, the missing records count as lost. */
const quietMs = 5_000
const stuckMs = 60_000

const names: SystemName[] = [
  'grapevine-memory',
  'grapevine',
  'nats',
  'mosquitto',
  'rabbitmq-classic',
  'redis',
  'jetstream',
  'rabbitmq',
  'gossipsub',
  'gossipsub-signed',
]
const shares: Partial<Record<SystemName, number>> = {
  mosquitto: 0.25,
  'rabbitmq-classic': 0.1,
  redis: 0.25,
  jetstream: 0.1,
  rabbitmq: 0.05,
  gossipsub: 0.02,
  'gossipsub-signed': 0.01,
}

export const fanOutWorkloads: FanOutWorkload[] = [
  {
    payload: 100,
    records: 600_000,
    aims: [
      { of: 'grapevine-memory', figure: '', to: 'nats', ratio: 1.5 },
      { of: 'grapevine-memory', figure: '', to: 'gossipsub-signed', ratio: 300 },
      { of: 'grapevine', figure: '', to: 'jetstream', ratio: 10 },
    ],
  },
  { payload: 1_024, records: 200_000, aims: [] },
  { payload: 65_536, records: 5_000, aims: [] },
  {
    payload: 'flights',
    records: 600_000,
    aims: [{ of: 'grapevine-memory', figure: '', to: 'nats', ratio: 2 }],
  },
]

export const watchedWorkload = { records: 1_500_000 }

export function watchedComparison({ records }: { records: number }): Comparison {
  return {
    name: 'watched',
    title: `Live fan-out of ${payloadText(100)} while somebody looks at the page of the one that sends`,
    figures: [{ name: '', unit: '/s', better: 'more' }],
    systems: ['grapevine-watched', 'grapevine-memory'],
    aims: [{ of: 'grapevine-watched', figure: '', to: 'grapevine-memory', ratio: 0.95 }],
    turn: (system) => fanOutTurn(system, { payload: 100, records }, records),
  }
}

export function fanOutComparison({ payload, records, aims }: FanOutWorkload): Comparison {
  const suffix = payload === 'flights' ? payload : String(payload)
  return {
    name: `fan-out-${suffix}`,
    title: `Live fan-out of ${payloadText(payload)} from one process to ${listeners} others`,
    figures: [{ name: '', unit: '/s', better: 'more' }, peakFigure],
    // Skip unsigned gossipsub for the flight data, because it treats two identical records as one message.
    systems: payload === 'flights' ? names.filter((name) => name !== 'gossipsub') : names,
    aims: [...aims, peakAim('grapevine-memory'), peakAim('grapevine')],
    turn: (system) => {
      const share = Math.max(100, Math.round(records * (shares[system] ?? 1)))
      return fanOutTurn(system, { payload, records: share }, records)
    },
  }
}

async function fanOutTurn(system: SystemName, sending: Sending, ofFastest: number): Promise<Turn> {
  const { records } = sending
  await using pool = await ClientPool.start(system, listeners + 1, 'fan-out')
  const tell = () => Promise.all(others.map((number) => pool.ask<Consumption>(number, { type: 'tell' })))
  await Promise.all(others.map((number) => pool.ask(number, { type: 'listen' })))
  const warmAt = performance.now() + Math.max((ofFastest * warmUpUs) / 1000, warmUpMsMin)
  let before = await sendAll(pool, sending, 0)
  while (performance.now() < warmAt) before = await sendAll(pool, sending, before.got)
  const warm = await tell()
  const flushes = flushesOf(pool.folder)
  const after = await sendAll(pool, sending, before.got)
  const had = await tell()

  const got = after.got - before.got
  const seconds = (Math.max(...had.map(({ lastAt }) => lastAt)) - after.beganAt) / 1000
  const lost = 1 - got / (listeners * records)
  const cutOff = after.counts.filter(({ failure }) => failure !== undefined).length
  const cpuMs = (all: readonly Consumption[]) => all.reduce((sum, each) => sum + each.cpuMs, 0)
  const cpuUs = ((cpuMs(had) - cpuMs(warm)) * 1000) / got
  const beside = [
    `${records.toLocaleString('en')} sent`,
    lost > 0 ? `${(lost * 100).toFixed(2)} % lost` : 'none lost',
    `${cutOff} cut off`,
    flushedText(pool.folder, flushes),
    `${cpuUs.toFixed(1)} us of a listener each`,
  ]
  return { figures: { '': got / listeners / seconds, ...(await peakOf(pool)) }, beside: beside.join(', '), lost }
}

interface Sending {
  payload: Payload
  records: number
}

interface Sent {
  beganAt: number
  counts: Counted[]
  /** The number of records that all subscribers together have received, including records of earlier sends. */
  got: number
}

async function sendAll(pool: ClientPool, { payload, records }: Sending, gotBefore: number): Promise<Sent> {
  let isSent = false
  const sending = pool.ask<Published>(0, { type: 'send', payload, records, distinct })
  const over = () => {
    isSent = true
  }
  // Ignore a failure here, because the `await` below reports it.
  sending.then(over, over)
  for (let [last, changed] = [0, performance.now()]; ; ) {
    await sleep(pollMs)
    const counts = await Promise.all(others.map((number) => pool.ask<Counted>(number, { type: 'count' })))
    const got = counts.reduce((sum, { count }) => sum + count, 0)
    if (got > last) changed = performance.now()
    const quiet = performance.now() - changed
    if (got - gotBefore >= others.length * records || (isSent && quiet > quietMs))
      return { beganAt: (await sending).beganAt, counts, got }
    if (quiet > stuckMs) throw new Error(`nothing came for ${stuckMs / 1000} s, and not all was sent`)
    last = got
  }
}
