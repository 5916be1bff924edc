import type { FeedId } from '../../base/types.ts'

export interface Segment {
  readonly id: number
  /** The path of the segment file, or of its temporary copy while the segment is being thinned. */
  readonly path: string
  readonly firstOffset: number
  bytes: number
  /** The time of the newest batch in ms, where each batch's timestamp is capped at its arrival time. */
  newest: number
  /** The latest timestamp that an author gave to any batch in the segment, in ms. */
  latest: number
  hasIndex: boolean
}

/** A byte range of a segment whose batches are lost. */
export interface DamagedRegion {
  readonly segment: Segment
  readonly position: number
  readonly length: number
  readonly offset: number
  readonly nextOffset: number
  /** Whether the range reaches the end of the file. If so, the lost batches may have been longer than the range. */
  readonly endsSegment: boolean
  readonly foundAt: number
  readonly isSaved: boolean
  readonly batch?: { readonly feed: FeedId; readonly seq: number }
}
