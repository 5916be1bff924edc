/** A process that acts as one client of a benchmarked system. Its parent (`client-pool.ts`) controls it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { sharedNow } from './clock.ts'
import { numberOf, type Payload, sentAtOf, stamp, valuesOf } from './payload.ts'
import { loadSystem, type SystemName } from './systems/all.ts'
import type { Client, ClientInfo } from './systems/system.ts'

export type ClientRequest =
  | ({ type: 'open'; system: SystemName; place: string } & ClientInfo)
  | { type: 'send'; payload: Payload; records: number; distinct?: number }
  | { type: 'publish'; payload: Payload; records: number; window: number }
  | { type: 'pace'; payload: number; records: number; everyMs: number }
  | { type: 'read'; records: number }
  | { type: 'listen'; timed?: boolean; isFromStart?: boolean }
  | { type: 'consume'; consumers: number; prefetch: number }
  | { type: 'count' }
  | { type: 'tell' }
  | { type: 'memory' }
  | { type: 'take-up'; topics: number }
  | { type: 'used' }
  | { type: 'sent' }
  | { type: 'leave'; bare: boolean }
  | { type: 'close' }

/** The records that a client received. Times are in ms, on a clock that all processes on this machine share. */
export interface Consumption {
  numbers: Uint32Array
  shares: number[]
  firstAt: number
  lastAt: number
  cpuMs: number
  arrivedAt: number[]
  delaysMs: number[]
}

export interface Published {
  beganAt: number
  endedAt: number
  /** The confirmation latency of each record, in no particular order. Empty after a bulk send. */
  tookMs: Float64Array
}

export interface Counted {
  count: number
  bytes: number
  failure: string | undefined
}

/** Memory use in bytes: `rss` for the whole process, and `heap` for its JavaScript objects and buffers. */
export interface MemoryUse {
  rss: number
  heap: number
}

export type ClientReply = { ok: true; value: unknown } | { ok: false; text: string }

const recordsPerLook = 32

let client: Client | undefined
let count = 0
let bytes = 0
let numbers = new Uint32Array(1 << 16)
const had = { shares: [] as number[], firstAt: 0, lastAt: 0, arrivedAt: [] as number[], delaysMs: [] as number[] }
let sending: { key: string; values: readonly Uint8Array[] } | undefined
let isLookingAtClock = false
let consumedAt = 0
let failure: unknown
let cpu = process.cpuUsage()

function clientOf(): Client {
  if (failure !== undefined) throw failure
  if (client === undefined) throw new Error('ask to open first')
  return client
}

function ableTo<Name extends keyof Client>(name: Name): NonNullable<Client[Name]> {
  const able = clientOf()[name]
  if (able === undefined) throw new Error(`this system cannot ${name}`)
  return able.bind(client) as NonNullable<Client[Name]>
}

const onError = (error: unknown) => {
  failure ??= error
}

function onConsumed(consumer: number, value: Uint8Array): void {
  if (count === numbers.length) {
    const more = new Uint32Array(2 * count)
    more.set(numbers)
    numbers = more
  }
  numbers[count] = numberOf(value)
  // Reading the clock for every record is too slow, so read it once per event loop turn and every few records.
  if (!isLookingAtClock || count % recordsPerLook === 0) consumedAt = sharedNow()
  had.arrivedAt.push(consumedAt)
  had.shares[consumer] = (had.shares[consumer] ?? 0) + 1
  onHeard(value)
}

/**
 * Counts a received record. Reads the clock only once per event loop turn, because reading it for every small record
 * took a fifth of a subscriber's time.
 */
function onHeard(value: Uint8Array): void {
  if (!isLookingAtClock) {
    isLookingAtClock = true
    if (count === 0) had.firstAt = sharedNow()
    setImmediate(() => {
      isLookingAtClock = false
      had.lastAt = sharedNow()
    })
  }
  count++
  bytes += value.length
}

/** Returns the values to send. Repeated sends reuse them, to avoid garbage collection during the measurement. */
function valuesToSend({ payload, records, distinct }: ClientRequest & { type: 'send' }): readonly Uint8Array[] {
  const key = [payload, records, distinct].join()
  if (sending?.key !== key) sending = { key, values: valuesOf(payload, records, distinct) }
  return sending.values
}

async function publish({ payload, records, window }: ClientRequest & { type: 'publish' }): Promise<Published> {
  const many = clientOf().publishMany?.bind(client)
  if (many !== undefined && payload !== 'flights') return await many(payload, records, window)
  const one = ableTo('publish')
  const values = valuesOf(payload, records)
  const tookMs = new Float64Array(records)
  const beganAt = sharedNow()
  let next = 0
  const lane = async () => {
    while (next < records) {
      const at = performance.now()
      const number = next++
      await one(values[number] as Uint8Array)
      tookMs[number] = performance.now() - at
    }
  }
  await Promise.all(Array.from({ length: window }, lane))
  return { beganAt, endedAt: sharedNow(), tookMs }
}

async function pace({ payload, records, everyMs }: ClientRequest & { type: 'pace' }): Promise<Published> {
  const one = ableTo('publish')
  const tookMs = new Float64Array(records)
  const beganAt = sharedNow()
  const sending: Promise<void>[] = []
  for (const [number, value] of valuesOf(payload, records).entries()) {
    const aheadMs = beganAt + number * everyMs - sharedNow()
    if (aheadMs > 0) await sleep(aheadMs)
    const at = sharedNow()
    stamp(value, at)
    const done = one(value).then(() => {
      tookMs[number] = sharedNow() - at
    })
    sending.push(done)
  }
  await Promise.all(sending)
  return { beganAt, endedAt: sharedNow(), tookMs }
}

async function answer(ask: ClientRequest): Promise<unknown> {
  switch (ask.type) {
    case 'open': {
      const system = await loadSystem(ask.system)
      const from = performance.now()
      client = await system.connect(ask.place, ask)
      await client.open()
      return performance.now() - from
    }
    case 'send': {
      const values = valuesToSend(ask)
      const beganAt = sharedNow()
      await ableTo('send')(values)
      return { beganAt, endedAt: sharedNow(), tookMs: new Float64Array() } satisfies Published
    }
    case 'publish':
      return await publish(ask)
    case 'pace':
      return await pace(ask)
    case 'read': {
      const beganAt = performance.now()
      await ableTo('read')(ask.records)
      return performance.now() - beganAt
    }
    case 'listen': {
      const { timed = false, isFromStart = false } = ask
      cpu = process.cpuUsage()
      const onTimed = (value: Uint8Array) => {
        had.delaysMs.push(sharedNow() - sentAtOf(value))
        onHeard(value)
      }
      return await ableTo('listen')({ onRecord: timed ? onTimed : onHeard, onError, isFromStart })
    }
    case 'consume': {
      const { consumers, prefetch } = ask
      cpu = process.cpuUsage()
      had.shares = Array.from({ length: consumers }, () => 0)
      return await ableTo('consume')({ consumers, prefetch, onRecord: onConsumed, onError })
    }
    case 'count':
      return { count, bytes, failure: failure === undefined ? undefined : textOf(failure) } satisfies Counted
    case 'tell': {
      const { user, system } = process.cpuUsage(cpu)
      return { ...had, numbers: numbers.slice(0, count), cpuMs: (user + system) / 1000 } satisfies Consumption
    }
    case 'memory':
      return process.resourceUsage().maxRSS * 1024
    case 'take-up':
      return await ableTo('subscribeIdle')(ask.topics)
    case 'sent':
      return await ableTo('sentBytes')()
    case 'leave':
      return await ableTo('leave')(ask.bare)
    case 'used':
      return await used()
    case 'close':
      return await client?.close()
    default:
      return ask satisfies never
  }
}

/** The number of garbage collections before memory is measured. V8 frees unused code only after several collections. */
const collections = 10

async function used(): Promise<MemoryUse> {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  for (let i = 0; i < collections; i++) {
    collect()
    await sleep(0)
  }
  const { rss, heapUsed, external } = process.memoryUsage()
  return { rss, heap: heapUsed + external }
}

function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error)
}

process.on('message', (ask: ClientRequest) => {
  answer(ask).then(
    (value) => process.send?.({ ok: true, value } satisfies ClientReply),
    (error: unknown) => {
      process.send?.({ ok: false, text: textOf(error) } satisfies ClientReply)
    },
  )
})
process.on('disconnect', () => process.exit())
