/**
 * Encodes and decodes the protobuf frames of `/grapevine/sync/1`, and gossip announcements. Unknown fields are skipped.
 * See docs/internals/store.md, "Frames of the sync protocol", for the schema.
 */
import { reader } from 'protons-runtime'
import { Uint8ArrayList } from 'uint8arraylist'
import type { FeedId, TopicName } from '../types.ts'
import { WireError } from './error.ts'
import { delimitedTag, MessageReader, MessageWriter, varintTag } from './protobuf.ts'
import { readTopic } from './topic.ts'

export interface TopicPrint {
  topic: TopicName
  held: boolean
  print: Uint8Array
}

export interface FrontierEntry {
  feed: FeedId
  /** Above `last` if retention has removed all batches. */
  base: number
  last: number
  mark: Uint8Array
}

export interface HaveEntry {
  topic: TopicName
  feed: FeedId
  last: number
  /** The time that a batch takes from its author to the sender, or infinity if that is unknown. */
  distanceMs: number
}

export type EndReason = 'done' | 'gone' | 'unknown'

export type Frame =
  /** The first digest covers all topics, later ones the changed topics. `ask` requests a digest in reply. */
  | { type: 'digest'; ask: number; prints: TopicPrint[]; answer: number }
  | {
      type: 'frontier'
      topic: TopicName
      answer: boolean
      /** One bit for each of the 256 buckets that the frontier covers, or empty for all. */
      buckets: Uint8Array
      entries: FrontierEntry[]
      more: boolean
    }
  /** Replaces `frontier` for a topic with many feeds. The receiver sends the frontier of the differing buckets. */
  | { type: 'buckets'; topic: TopicName; prints: Uint8Array }
  /** Requests a range of batches. The receiver sends up to `budget` bytes, until `more` extends the budget. */
  | { type: 'want'; id: number; topic: TopicName; feed: FeedId; from: number; to: number; budget: number }
  | { type: 'batch'; id: number; head: Uint8Array; body: Uint8Array | Uint8ArrayList }
  /** A new batch from its author, without its body if the receiver lags. `isPatient` allows a late `stored`. */
  | { type: 'pushed'; isPatient: boolean; head: Uint8Array; body: Uint8Array | Uint8ArrayList }
  /** Continues a large body, so that other requests can be served in between. */
  | { type: 'chunk'; id: number; body: Uint8Array | Uint8ArrayList }
  /** Ends a `want`. With `gone`, the sender has removed the batches before `base`. */
  | { type: 'end'; id: number; reason: EndReason; base: number }
  /** Tells the author that the sender has the feed on disk up to `seq`. */
  | { type: 'stored'; topic: TopicName; feed: FeedId; seq: number; isBusy: boolean }
  | { type: 'more'; id: number; budget: number }
  | { type: 'cancel'; id: number }
  /** Two different heads that an author has signed with one number. */
  | { type: 'fork'; topic: TopicName; a: Uint8Array; b: Uint8Array }
  /** Proves a fork with heads of different numbers. */
  | { type: 'split'; topic: TopicName; a: Uint8Array; b: Uint8Array }
  /** The feeds that have grown at the sender since its last `have`. */
  | { type: 'have'; entries: HaveEntry[] }
  /** Asks the receiver to forward the feed's gossip. */
  | { type: 'graft'; feed: FeedId }
  /** Asks the receiver not to forward the feed's gossip. */
  | { type: 'prune'; feed: FeedId }

export type FrameOf<T extends Frame['type']> = Extract<Frame, { type: T }>

const kinds = {
  digest: 1,
  frontier: 2,
  buckets: 3,
  want: 4,
  batch: 5,
  chunk: 6,
  end: 7,
  stored: 8,
  more: 9,
  cancel: 10,
  fork: 11,
  pushed: 12,
  split: 13,
  have: 14,
  graft: 15,
  prune: 16,
}

export const bucketCount = 256
export const markBytes = 8
/** A longer distance counts as unknown. It arises when parents form a circle for a moment. */
const distanceMsMax = 60_000

export type Piece = FrameOf<'batch' | 'chunk' | 'pushed'>

export function encodeFrame(frame: Frame): Uint8Array {
  if (isPiece(frame)) return encodePiece(frame).subarray()
  return new MessageWriter().bytes(kinds[frame.type], bodyOf(frame)).finish()
}

/** Like `encodeFrame`, but does not copy the body, which may be sent to many friends. */
export function encodePiece(frame: Piece): Uint8ArrayList {
  const { body } = frame
  const out = new MessageWriter()
  if (frame.type === 'pushed') out.bool(1, frame.isPatient)
  else out.int(1, frame.id)
  const before = (
    frame.type === 'chunk' ? out.startBytes(2, body.length) : out.bytes(2, frame.head).startBytes(3, body.length)
  ).finish()
  const start = new MessageWriter().startBytes(kinds[frame.type], before.length + body.length).finish()
  return new Uint8ArrayList(start, before, body)
}

function isPiece(frame: Frame): frame is Piece {
  return frame.type === 'batch' || frame.type === 'chunk' || frame.type === 'pushed'
}

function bodyOf(frame: Exclude<Frame, Piece>): Uint8Array {
  const out = new MessageWriter()
  switch (frame.type) {
    case 'digest':
      out.int(1, frame.ask)
      for (const { topic, held, print } of frame.prints)
        out.bytes(2, new MessageWriter().text(1, topic).bool(2, held).bytes(3, print).finish())
      out.int(3, frame.answer)
      break
    case 'frontier':
      out.text(1, frame.topic).bool(2, frame.answer).bytes(3, frame.buckets).bool(5, frame.more)
      for (const { feed, base, last, mark } of frame.entries) {
        out.bytes(4, new MessageWriter().bytes(1, feedBytes(feed)).int(2, base).int(3, last).bytes(4, mark).finish())
      }
      break
    case 'buckets':
      out.text(1, frame.topic).bytes(2, frame.prints)
      break
    case 'want':
      out.int(1, frame.id).text(2, frame.topic).bytes(3, feedBytes(frame.feed))
      out.int(4, frame.from).int(5, frame.to).int(6, frame.budget)
      break
    case 'end':
      out.int(1, frame.id).text(2, frame.reason).int(3, frame.base)
      break
    case 'stored':
      out.text(1, frame.topic).bytes(2, feedBytes(frame.feed)).int(3, frame.seq).bool(4, !frame.isBusy)
      break
    case 'more':
      out.int(1, frame.id).int(2, frame.budget)
      break
    case 'cancel':
      out.int(1, frame.id)
      break
    case 'fork':
    case 'split':
      out.text(1, frame.topic).bytes(2, frame.a).bytes(3, frame.b)
      break
    case 'have':
      for (const entry of frame.entries) out.bytes(1, encodeHave(entry))
      break
    case 'graft':
    case 'prune':
      out.bytes(1, feedBytes(frame.feed))
      break
    default:
      frame satisfies never
  }
  return out.finish()
}

/** Returns undefined for a frame type that this version does not know. Throws `WireError`. */
export function decodeFrame(frame: Uint8Array | Uint8ArrayList): Frame | undefined {
  const piece = frame instanceof Uint8Array ? undefined : decodePiece(frame)
  if (piece !== undefined) return piece
  const outer = new MessageReader(frame.subarray())
  const kind = outer.first
  if (kind === undefined) throw new WireError('empty frame')
  const decode = decoders[kind]
  return decode?.(new MessageReader(outer.bytes(kind)))
}

/** An upper bound on the bytes that precede the body in a frame. */
const beforeBodyMax = 2_048

/**
 * The fast path for frames that contain a body and use our own field order. Returns undefined for any other frame,
 * which `MessageReader` then decodes or rejects.
 */
function decodePiece(frame: Uint8ArrayList): Piece | undefined {
  const input = reader(frame.subarray(0, Math.min(frame.length, beforeBodyMax)))
  const goesToTheEnd = () => input.uint32() === frame.length - input.pos
  try {
    const kind = pieceTags.get(input.uint32())
    if (kind === undefined || !goesToTheEnd()) return undefined
    if (input.uint32() !== varintTag(1)) return undefined
    const id = input.uint64Number()
    if (!Number.isSafeInteger(id) || input.uint32() !== delimitedTag(2)) return undefined
    if (kind === 'chunk') return goesToTheEnd() ? { type: kind, id, body: frame.sublist(input.pos) } : undefined
    const head = input.bytes()
    if (input.uint32() !== delimitedTag(3) || !goesToTheEnd()) return undefined
    const body = frame.sublist(input.pos)
    return kind === 'pushed' ? { type: kind, isPatient: id !== 0, head, body } : { type: kind, id, head, body }
  } catch {
    // This is only the fast path. The general decoder reports what is wrong with the frame.
    return undefined
  }
}

const pieceTags = new Map(
  (['batch', 'chunk', 'pushed'] as const).map((kind) => [delimitedTag(kinds[kind]), kind] as const),
)

const decoders: Record<number, (m: MessageReader) => Frame> = {
  [kinds.digest]: (m) => ({ type: 'digest', ask: m.int(1), prints: m.all(2).map(printOf), answer: m.int(3) }),
  [kinds.frontier]: (m) => {
    const buckets = m.bytes(3)
    if (buckets.length !== 0 && buckets.length !== bucketCount / 8)
      throw new WireError('frontier: not a set of buckets')
    return {
      type: 'frontier',
      topic: readTopic(m.text(1)),
      answer: m.bool(2),
      buckets,
      entries: m.all(4).map(entryOf),
      more: m.bool(5),
    }
  },
  [kinds.buckets]: (m) => ({
    type: 'buckets',
    topic: readTopic(m.text(1)),
    prints: m.bytes(2, bucketCount * markBytes),
  }),
  [kinds.want]: (m) => {
    const [from, to] = [m.int(4), m.int(5)]
    if (from < 1 || to < from) throw new WireError('want: not a range')
    return {
      type: 'want',
      id: m.int(1),
      topic: readTopic(m.text(2)),
      feed: feedOf(m, 3),
      from,
      to,
      budget: m.int(6),
    }
  },
  [kinds.pushed]: (m) => ({ type: 'pushed', isPatient: m.bool(1), head: m.bytes(2), body: m.bytes(3) }),
  [kinds.batch]: (m) => ({ type: 'batch', id: m.int(1), head: m.bytes(2), body: m.bytes(3) }),
  [kinds.chunk]: (m) => ({ type: 'chunk', id: m.int(1), body: m.bytes(2) }),
  [kinds.end]: (m) => {
    const reason = m.text(2)
    return {
      type: 'end',
      id: m.int(1),
      reason: reason === 'done' || reason === 'gone' ? reason : 'unknown',
      base: m.int(3),
    }
  },
  [kinds.stored]: (m) => ({
    type: 'stored',
    topic: readTopic(m.text(1)),
    feed: feedOf(m, 2),
    seq: m.int(3),
    // Field 4 is `idle`.
    isBusy: !m.bool(4),
  }),
  [kinds.more]: (m) => ({ type: 'more', id: m.int(1), budget: m.int(2) }),
  [kinds.cancel]: (m) => ({ type: 'cancel', id: m.int(1) }),
  [kinds.fork]: (m) => ({ type: 'fork', topic: readTopic(m.text(1)), a: m.bytes(2), b: m.bytes(3) }),
  [kinds.split]: (m) => ({ type: 'split', topic: readTopic(m.text(1)), a: m.bytes(2), b: m.bytes(3) }),
  [kinds.have]: (m) => ({ type: 'have', entries: m.all(1).map(haveOf) }),
  [kinds.graft]: (m) => ({ type: 'graft', feed: feedOf(m, 1) }),
  [kinds.prune]: (m) => ({ type: 'prune', feed: feedOf(m, 1) }),
}

function encodeHave({ topic, feed, last, distanceMs }: HaveEntry): Uint8Array {
  const out = new MessageWriter().text(1, topic).bytes(2, feedBytes(feed)).int(3, last)
  if (distanceMs <= distanceMsMax) out.int(4, Math.round(distanceMs))
  return out.finish()
}

function haveOf(bytes: Uint8Array): HaveEntry {
  const m = new MessageReader(bytes)
  const distanceMs = m.has(4) ? m.int(4) : Number.POSITIVE_INFINITY
  return { topic: readTopic(m.text(1)), feed: feedOf(m, 2), last: m.int(3), distanceMs }
}

function printOf(bytes: Uint8Array): TopicPrint {
  const m = new MessageReader(bytes)
  return { topic: readTopic(m.text(1)), held: m.bool(2), print: m.bytes(3, markBytes) }
}

function entryOf(bytes: Uint8Array): FrontierEntry {
  const m = new MessageReader(bytes)
  const entry = { feed: feedOf(m, 1), base: m.int(2), last: m.int(3), mark: m.bytes(4, markBytes) }
  // `base` may be `last + 1`, which describes a feed that retention has emptied.
  if (entry.base < 1 || entry.last < 1 || entry.last < entry.base - 1) throw new WireError('frontier: not a range')
  return entry
}

export interface Announcement {
  head: Uint8Array
  body: Uint8Array | undefined
}

export function encodeAnnouncement(announcement: Announcement): Uint8Array {
  const out = new MessageWriter().bytes(1, announcement.head)
  if (announcement.body !== undefined) out.bytes(2, announcement.body)
  return out.finish()
}

/** Throws `WireError`. */
export function decodeAnnouncement(bytes: Uint8Array): Announcement {
  const m = new MessageReader(bytes)
  return { head: m.bytes(1), body: m.has(2) ? m.bytes(2) : undefined }
}

function feedBytes(feed: FeedId): Uint8Array {
  return Buffer.from(feed, 'hex')
}

function feedOf(m: MessageReader, field: number): FeedId {
  return Buffer.from(m.bytes(field, 16)).toString('hex') as FeedId
}
