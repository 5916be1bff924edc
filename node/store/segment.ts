import type { FeedId } from '../types.ts'

export interface Segment {
  readonly id: number
  /** Names a copy while the segment is thinned. */
  readonly path: string
  readonly firstOffset: number
  bytes: number
  /** Time of the newest batch, but no later than its arrival; ms. */
  newest: number
  /** The latest time that an author gave a batch, ms. */
  latest: number
  hasIndex: boolean
}

/** A range of a segment whose batches are lost. */
export interface DamagedRegion {
  readonly segment: Segment
  readonly position: number
  readonly length: number
  readonly offset: number
  readonly nextOffset: number
  /** Then the lost batches may have been longer than the range. */
  readonly endsSegment: boolean
  readonly foundAt: number
  readonly isSaved: boolean
  readonly batch?: { readonly feed: FeedId; readonly seq: number }
}
