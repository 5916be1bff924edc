/** What a report shows of a run. Times are ms since its start, and a peer's number is its place in `peers`. */
import type { FaultEvent } from '../fault/kinds.ts'
import type { Life } from '../world/peer.ts'

export interface Recording {
  endMs: number
  peers: string[]
  lives: LifeNote[]
  faults: RecordedFault[]
  marks: Mark[]
  connections: ConnectionSpan[]
  batches: RecordedBatch[]
  /** How much the recording lacks, because it had reached its bounds. */
  leftOut: { records: number; connections: number; notes: number }
}

export interface LifeNote {
  peer: string
  at: number
  /** `lost` means that the peer's disk was damaged. */
  what: Life | 'lost'
}

type Untimed<Event> = Event extends unknown ? Omit<Event, 'at' | 'forMs'> : never
export type Fault = Untimed<FaultEvent>

export interface RecordedFault {
  event: Fault
  at: number
  /** Undefined if the fault lasted to the end. */
  endedAt: number | undefined
}

export interface Mark {
  at: number
  text: string
  peer?: string | undefined
}

/** `closedAt` is missing if the connection lasted to the end. */
export type ConnectionSpan = [dialler: number, listener: number, openedAt: number, closedAt?: number]

/** The records of a batch travel together. Their ids are `FEED/INDEX`, from `firstIndex` on. */
export interface RecordedBatch {
  topic: string
  feed: string
  firstIndex: number
  count: number
  publisher: number
  at: number
  /** Four numbers for each copy: the receiver, the sender (-1 if unknown), ms since `at`, a place in `fates`. */
  copies: number[]
}

/** A copy was stored, and had come by one of four ways, or it was wasted. */
export const fates = ['pushed', 'forwarded', 'fetched', 'repaired', 'wasted'] as const
export type Fate = (typeof fates)[number]

export interface Copy {
  to: number
  from: number
  afterMs: number
  fate: Fate
}

export function copiesOf({ copies }: Pick<RecordedBatch, 'copies'>): Copy[] {
  const unpacked: Copy[] = []
  for (let at = 0; at < copies.length; at += 4) {
    const [to, from, afterMs, fate] = copies.slice(at, at + 4) as [number, number, number, number]
    unpacked.push({ to, from, afterMs, fate: fates[fate] as Fate })
  }
  return unpacked
}

export function packed(copies: readonly Copy[]): number[] {
  return copies.flatMap(({ to, from, afterMs, fate }) => [to, from, roundedMs(afterMs), fates.indexOf(fate)])
}

/** More digits would only enlarge the report. */
export function roundedMs(ms: number): number {
  return Math.round(ms * 10) / 10
}
