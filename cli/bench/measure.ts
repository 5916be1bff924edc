import { closeSync, fdatasyncSync, openSync, statfsSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BenchFleet, BenchProcess } from './fleet.ts'
import type { Load } from './peer.ts'

export interface Rate {
  /** The throughput in records per second. */
  perSecond: number
  records: number
  ms: number
}

export interface Figures {
  publish: Rate & { copies: number }
  /** Publishes one record at a time. `medianMs` is the median latency until the confirmation. */
  publishInTurn: Rate & { medianMs: number }
  /** The throughput of all subscribers together, measured until the last subscriber has all records. */
  fanOut: Rate & { subscribers: number }
  queue: Rate & { workers: number }
}

export interface Disk {
  folder: string
  freeBytes: number
  isMemory: boolean
  /** The median time to write a few bytes and sync them to disk. */
  syncMs: number
}

/** Code runs several times slower until V8 has optimised it. */
const warmUpMs = 1_000
const lookMs = 50
/** On a busy machine, a short measurement is extended by up to this long, until it has counted one record. */
const firstRecordMs = 10_000
/** The file system type that `statfs` reports for a tmpfs. */
const tmpfs = 0x01021994

/** The size and number of records, and the time to send them. */
type Amount = Omit<Load, 'name'>

/** Runs the measurements one after another, each for `amount.ms`. */
export async function measure({ peers }: BenchFleet, amount: Amount): Promise<Figures> {
  const [publisher, ...others] = peers as [BenchProcess, ...BenchProcess[]]
  await publisher.ask('publish', { ...amount, name: 'warm-up', ms: warmUpMs })
  const sent = await publisher.ask('publish', { ...amount, name: 'publish' })
  const times = await publisher.ask('publishInTurn', { ...amount, name: 'publish', ms: amount.ms / 4 })
  const inTurnMs = times.reduce((sum, time) => sum + time, 0)
  return {
    publish: { ...rateOf(sent.count, sent.ms), copies: sent.copies },
    publishInTurn: { ...rateOf(times.length, inTurnMs), medianMs: medianOf(times) },
    fanOut: { ...(await fanOut(publisher, others, amount)), subscribers: others.length },
    queue: { ...(await share(publisher, others, amount)), workers: others.length },
  }
}

async function fanOut(publisher: BenchProcess, subscribers: BenchProcess[], amount: Amount): Promise<Rate> {
  const name = 'fan-out'
  await Promise.all(subscribers.map((peer) => peer.ask('subscribe', name)))
  const began = performance.now()
  const { count } = await publisher.ask('publish', { ...amount, name })
  let done = await doneBy(subscribers)
  // The wait is limited, so a slow subscriber contributes only the records that it has received by then.
  const hasTime = () => performance.now() - began < 2 * amount.ms + (done === 0 ? firstRecordMs : 0)
  while (done < count * subscribers.length && hasTime()) {
    await sleep(lookMs)
    done = await doneBy(subscribers)
  }
  return rateOf(done, performance.now() - began)
}

/** Measures how many messages the workers acknowledge while the sender keeps sending. */
async function share(sender: BenchProcess, workers: BenchProcess[], { size, ms, recordsMax }: Amount): Promise<Rate> {
  const name = 'jobs'
  const before = await doneBy(workers)
  await Promise.all(workers.map((peer) => peer.ask('work', name)))
  const sending = sender.ask('send', { name, size, recordsMax })
  // The promise is awaited below.
  sending.catch(() => undefined)
  const look = async () => {
    await sleep(lookMs)
    const done = (await doneBy(workers)) - before
    await sender.ask('allow', done)
    return { done, at: performance.now() }
  }
  let first = await look()
  // Waits for the first acknowledgement, because new members first have to divide the queue among themselves.
  for (const end = first.at + firstRecordMs; first.done === 0 && first.at < end; ) first = await look()
  for (const end = first.at + ms / 3; first.at < end; ) first = await look()
  let last = first
  while (last.at < first.at + ms + (last.done === first.done ? firstRecordMs : 0)) last = await look()
  await sender.ask('halt')
  await sending
  return rateOf(last.done - first.done, last.at - first.at)
}

async function doneBy(peers: BenchProcess[]): Promise<number> {
  const counts = await Promise.all(peers.map((peer) => peer.ask('done')))
  return counts.reduce((sum, count) => sum + count, 0)
}

export function examineDisk(folder: string): Disk {
  const file = openSync(join(folder, 'sync'), 'w')
  const times = Array.from({ length: 20 }, () => {
    const began = performance.now()
    writeSync(file, Buffer.alloc(4_096, 'x'))
    fdatasyncSync(file)
    return performance.now() - began
  })
  closeSync(file)
  const { type, bavail, bsize } = statfsSync(folder)
  return { folder, freeBytes: bavail * bsize, isMemory: type === tmpfs, syncMs: medianOf(times) }
}

function rateOf(records: number, ms: number): Rate {
  return { perSecond: Math.round((records / ms) * 1_000), records, ms: Math.round(ms) }
}

function medianOf(times: readonly number[]): number {
  const sorted = times.toSorted((a, b) => a - b)
  return Number((sorted[Math.floor(sorted.length / 2)] ?? 0).toFixed(2))
}
