/**
 * Encodes and decodes the frames of `/grapevine/friends/1`. See docs/internals/overview.md, "Messages on the wire".
 *
 *   Frame { oneof { Cards cards = 1; Digest digest = 2; Want want = 3; Carry carry = 4; Ping ping = 5; Ping pong = 6;
 *                   Bye bye = 7; Ask ask = 8; Answer answer = 9; Cards renewals = 10; Want reach = 11;
 *                   Want reached = 12; Bridge bridge = 13; Bridge seek = 14; Exchange registry = 15;
 *                   bytes call = 17; Digest suspect = 18; Prints prints = 19; List list = 20; } }
 *   Cards  { repeated { bytes card = 1; uint64 age_ms = 2; } items = 1; }     Want  { repeated bytes keys = 1; }
 *   Digest { repeated { bytes key = 1; uint64 issued = 2; } entries = 1; bool answer = 2; }
 *   Bridge { string topic = 1; repeated bytes keys = 2; bytes key = 3; }   Carry { string topic = 1; bool extra = 2; }
 *   Ask    { bytes id = 1; uint32 hops = 2; bytes question = 3; }             Ping  { uint64 nonce = 1; }
 *   Prints { uint32 depth = 1; uint32 prefix = 2; bytes prints = 3; }   // 16 prints of 4 bytes, big-endian
 *   List   { uint32 depth = 1; uint32 prefix = 2; uint32 parts = 3; }
 *   Answer { bytes id = 1; bytes key = 2; bytes answer = 3; bytes signature = 4; }     Bye { string reason = 1; }
 *
 * Decoding throws `WireError` for a malformed frame, and returns `undefined` for a frame of an unknown kind.
 */
import { limits } from '../../base/limits.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { WireError } from '../../base/wire/error.ts'
import { peerIdOf, publicKeyOf } from '../../base/wire/key.ts'
import { MessageReader, MessageWriter } from '../../base/wire/protobuf.ts'
import { readTopic } from '../../base/wire/topic.ts'

export interface CardItem {
  bytes: Uint8Array
  ageMs: number
}

export interface DigestEntry {
  peer: PeerId
  issued: number
}

/** The peers whose `shortHash` begins with the `depth` hex digits of `prefix`. The next digit selects a part. */
export interface CardRange {
  depth: number
  prefix: number
}

export const rangeParts = 16
export const rangeDepthMax = 7
const printBytes = 4

export type ByeReason = 'enough' | 'leaving' | 'misbehaved'

export type FriendFrame =
  /** A renewal shows that an unchanged card's peer is alive, and omits its topics. */
  | { type: 'cards' | 'renewals'; items: CardItem[] }
  /** The issue times of the sender's cards. The receiver replies with its own digest, marked as `answer`. */
  | { type: 'digest'; entries: DigestEntry[]; answer: boolean }
  /** Cards whose peers may be dead. The receiver forwards them, and drops each that is not replaced in time. */
  | { type: 'suspect'; entries: DigestEntry[] }
  | { type: 'prints'; range: CardRange; prints: number[] }
  /** Asks for a digest of some parts of the range. `parts` has one bit for each part. */
  | { type: 'list'; range: CardRange; parts: number }
  /** `want` requests cards. `reach` asks to which of the peers the receiver is connected, and `reached` replies. */
  | { type: 'want' | 'reach' | 'reached'; peers: PeerId[] }
  /** Asks the receiver to store a topic. `extra` asks for a copy beyond the replication factor. */
  | { type: 'carry'; topic: TopicName; extra: boolean }
  /**
   * `path` lists the peers to forward this frame to, from last to first. `found` is the carrier that a search found.
   */
  | { type: 'bridge'; topic: TopicName; path: PeerId[]; found?: PeerId | undefined }
  /** Searches for the carrier `peer`. `path` lists the peers that this frame has passed through. */
  | { type: 'seek'; topic: TopicName; path: PeerId[]; peer: PeerId }
  | { type: 'ping'; nonce: number }
  | { type: 'pong'; nonce: number }
  | { type: 'bye'; reason: ByeReason }
  /** `node/cluster/registry/exchange.ts` decodes the message. */
  | { type: 'registry'; message: Uint8Array }
  /** `node/cluster/members/calls.ts` decodes the message. */
  | { type: 'call'; message: Uint8Array }
  /** A question to all peers, with the hops that it may still travel. */
  | { type: 'ask'; id: Uint8Array; hops: number; question: Uint8Array }
  | { type: 'answer'; id: Uint8Array; key: Uint8Array; answer: Uint8Array; signature: Uint8Array }

const kinds = {
  cards: 1,
  digest: 2,
  want: 3,
  carry: 4,
  ping: 5,
  pong: 6,
  bye: 7,
  ask: 8,
  answer: 9,
  renewals: 10,
  reach: 11,
  reached: 12,
  bridge: 13,
  seek: 14,
  registry: 15,
  call: 17,
  suspect: 18,
  prints: 19,
  list: 20,
} as const

const newestKind = Math.max(...Object.values(kinds))

export function encodeFriendFrame(frame: FriendFrame): Uint8Array {
  return new MessageWriter().bytes(kinds[frame.type], bodyOf(frame)).finish()
}

export function cardFrames(items: Iterable<CardItem>, type: 'cards' | 'renewals' = 'cards'): Uint8Array[] {
  const frames: Uint8Array[] = []
  let part: CardItem[] = []
  let bytes = 0
  for (const item of items) {
    if (part.length > 0 && bytes + item.bytes.length > limits.frameBytesMax / 2) {
      frames.push(encodeFriendFrame({ type, items: part }))
      part = []
      bytes = 0
    }
    part.push(item)
    bytes += item.bytes.length + 16
  }
  if (part.length > 0) frames.push(encodeFriendFrame({ type, items: part }))
  return frames
}

/** Returns digests that the receiver does not answer with a digest of its own. */
export function digestFrames(all: readonly DigestEntry[]): Uint8Array[] {
  return inFrames(all).map((entries) => encodeFriendFrame({ type: 'digest', entries, answer: true }))
}

export function suspectFrames(all: readonly DigestEntry[]): Uint8Array[] {
  return inFrames(all).map((entries) => encodeFriendFrame({ type: 'suspect', entries }))
}

function inFrames(entries: readonly DigestEntry[]): DigestEntry[][] {
  const most = limits.digestEntriesMax
  return Array.from({ length: Math.ceil(entries.length / most) }, (_, i) => entries.slice(i * most, (i + 1) * most))
}

function bodyOf(frame: FriendFrame): Uint8Array {
  if (frame.type === 'registry' || frame.type === 'call') return frame.message
  const out = new MessageWriter()
  switch (frame.type) {
    case 'cards':
    case 'renewals':
      for (const { bytes, ageMs } of frame.items) {
        out.bytes(1, new MessageWriter().bytes(1, bytes).int(2, Math.round(ageMs)).finish())
      }
      break
    case 'digest':
    case 'suspect':
      for (const { peer, issued } of frame.entries) {
        out.bytes(1, new MessageWriter().bytes(1, publicKeyOf(peer)).int(2, issued).finish())
      }
      if (frame.type === 'digest') out.bool(2, frame.answer)
      break
    case 'prints':
      out.int(1, frame.range.depth).int(2, frame.range.prefix).bytes(3, printsBytes(frame.prints))
      break
    case 'list':
      out.int(1, frame.range.depth).int(2, frame.range.prefix).int(3, frame.parts)
      break
    case 'want':
    case 'reach':
    case 'reached':
      for (const peer of frame.peers) out.bytes(1, publicKeyOf(peer))
      break
    case 'carry':
      out.text(1, frame.topic).bool(2, frame.extra)
      break
    case 'bridge':
    case 'seek': {
      out.text(1, frame.topic)
      for (const peer of frame.path) out.bytes(2, publicKeyOf(peer))
      const carrier = frame.type === 'seek' ? frame.peer : frame.found
      if (carrier !== undefined) out.bytes(3, publicKeyOf(carrier))
      break
    }
    case 'ping':
    case 'pong':
      out.int(1, frame.nonce)
      break
    case 'bye':
      out.text(1, frame.reason)
      break
    case 'ask':
      out.bytes(1, frame.id).int(2, frame.hops).bytes(3, frame.question)
      break
    case 'answer':
      out.bytes(1, frame.id).bytes(2, frame.key).bytes(3, frame.answer).bytes(4, frame.signature)
      break
    default:
      frame satisfies never
  }
  return out.finish()
}

export function decodeFriendFrame(bytes: Uint8Array): FriendFrame | undefined {
  const outer = new MessageReader(bytes)
  const kind = outer.first
  if (kind === undefined) throw new WireError('a friends frame is empty')
  if (kind > newestKind) return undefined
  if (kind === kinds.registry) return { type: 'registry', message: outer.bytes(kind) }
  if (kind === kinds.call) return { type: 'call', message: outer.bytes(kind) }
  const fields = new MessageReader(outer.bytes(kind))
  switch (kind) {
    case kinds.cards:
      return { type: 'cards', items: withinLimit(fields.all(1)).map(openItem) }
    case kinds.renewals:
      return { type: 'renewals', items: withinLimit(fields.all(1)).map(openItem) }
    case kinds.digest:
      return { type: 'digest', entries: withinLimit(fields.all(1)).map(openEntry), answer: fields.bool(2) }
    case kinds.suspect:
      return { type: 'suspect', entries: withinLimit(fields.all(1)).map(openEntry) }
    case kinds.prints:
      return { type: 'prints', range: rangeOf(fields), prints: openPrints(fields.bytes(3, rangeParts * printBytes)) }
    case kinds.list:
      return { type: 'list', range: rangeOf(fields), parts: fields.int(3) }
    case kinds.want:
      return { type: 'want', peers: withinLimit(fields.all(1)).map(openKey) }
    case kinds.reach:
      return { type: 'reach', peers: withinLimit(fields.all(1)).map(openKey) }
    case kinds.reached:
      return { type: 'reached', peers: withinLimit(fields.all(1)).map(openKey) }
    case kinds.bridge:
      return {
        type: 'bridge',
        topic: readTopic(fields.text(1)),
        path: pathOf(fields),
        found: fields.has(3) ? openKey(fields.bytes(3)) : undefined,
      }
    case kinds.seek:
      return { type: 'seek', topic: readTopic(fields.text(1)), path: pathOf(fields), peer: openKey(fields.bytes(3)) }
    case kinds.carry:
      return { type: 'carry', topic: readTopic(fields.text(1)), extra: fields.bool(2) }
    case kinds.ping:
      return { type: 'ping', nonce: fields.int(1) }
    case kinds.pong:
      return { type: 'pong', nonce: fields.int(1) }
    case kinds.bye:
      return { type: 'bye', reason: reasonOf(fields.text(1)) }
    case kinds.ask:
      return {
        type: 'ask',
        id: fields.bytes(1, 16),
        hops: fields.int(2),
        question: checkSize(fields.bytes(3), limits.surveyQuestionBytesMax),
      }
    case kinds.answer:
      return {
        type: 'answer',
        id: fields.bytes(1, 16),
        key: fields.bytes(2, 32),
        answer: checkSize(fields.bytes(3), limits.surveyAnswerBytesMax),
        signature: fields.bytes(4, 64),
      }
    default:
      return undefined
  }
}

function withinLimit<T>(items: T[]): T[] {
  if (items.length > limits.digestEntriesMax) throw new WireError('a friends frame has too many entries')
  return items
}

function rangeOf(fields: MessageReader): CardRange {
  const [depth, prefix] = [fields.int(1), fields.int(2)]
  if (depth > rangeDepthMax || prefix >= rangeParts ** depth) throw new WireError('a range of cards does not exist')
  return { depth, prefix }
}

function printsBytes(prints: readonly number[]): Uint8Array {
  const bytes = Buffer.alloc(prints.length * printBytes)
  for (const [i, print] of prints.entries()) bytes.writeUInt32BE(print, i * printBytes)
  return bytes
}

function openPrints(bytes: Uint8Array): number[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return Array.from({ length: rangeParts }, (_, i) => view.getUint32(i * printBytes))
}

function pathOf(fields: MessageReader): PeerId[] {
  const keys = fields.all(2)
  if (keys.length > limits.bridgeHopsMax) throw new WireError('the path in a bridge or seek frame is too long')
  const path = keys.map(openKey)
  if (new Set(path).size < path.length) throw new WireError('the path in a bridge or seek frame contains a loop')
  return path
}

function checkSize(bytes: Uint8Array, most: number): Uint8Array {
  if (bytes.length > most) throw new WireError('a question or an answer is too long')
  return bytes
}

function openItem(bytes: Uint8Array): CardItem {
  const fields = new MessageReader(bytes)
  return { bytes: fields.bytes(1), ageMs: fields.int(2) }
}

function openEntry(bytes: Uint8Array): DigestEntry {
  const fields = new MessageReader(bytes)
  return { peer: openKey(fields.bytes(1)), issued: fields.int(2) }
}

function openKey(bytes: Uint8Array): PeerId {
  if (bytes.length !== 32) throw new WireError('a key in a friends frame is not 32 bytes')
  try {
    return peerIdOf(bytes)
  } catch (cause) {
    throw new WireError('a key in a friends frame is not a valid public key', { cause })
  }
}

function reasonOf(text: string): ByeReason {
  return text === 'leaving' || text === 'misbehaved' ? text : 'enough'
}
