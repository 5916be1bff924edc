/** The destination's side of one partition. `same-offsets.ts` writes to Grapevine, and `new-offsets.ts` to Kafka. */
import type { Cluster, Place } from './cluster.ts'
import type { Chunk } from './reading.ts'

export interface Ends {
  readonly source: Cluster
  readonly destination: Cluster
}

/** The same partition at both ends. */
export interface Route {
  readonly from: Place
  readonly to: Place
}

export interface Sink {
  /** Replace it when the leaders change. */
  route: Route
  /** The source's offsets before this one are copied. */
  readonly position: number
  /** The offset at which the destination ends, unless another client has written to it. */
  readonly end: number
  /** Whether records keep their times in a topic with `LogAppendTime`. */
  readonly keepsAppendTimes: boolean
  /** Says why nothing may be stored, and what to do. */
  readonly conflict: string | undefined
  /** Stores the chunk that begins at `position`, and counts the confirmed records. After a failure, open a new sink. */
  store(chunk: Chunk, onStored: (records: number) => void): Promise<void>
  /** Returns the destination's offset of a record that was copied. */
  offsetOf(offset: number): number | undefined
  /** Translates a group's offset. The result never skips a record that the group has yet to read. */
  translate(offset: number): number
}

/** Finds out how far a partition is copied. Changes nothing. */
export type OpenSink = (route: Route) => Promise<Sink>
