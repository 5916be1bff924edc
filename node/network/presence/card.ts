/**
 * Encodes and verifies presence cards. A card is the signed announcement with which a peer describes itself.
 *
 *   message SignedCard { bytes card = 1; bytes signature = 2; }   // over 'grapevine card 1\n' + card
 *   message Card { bytes key = 1; repeated bytes addresses = 2; repeated bytes topics = 3; bool truncated = 4;
 *     bool guest = 5; string version = 6; uint64 issued = 7; uint64 ttl_ms = 8; optional uint64 max_age_ms = 9;
 *     optional uint64 max_bytes = 10; optional uint64 time = 11; optional uint64 relaxed_at = 12;
 *     string name = 13; uint32 storage = 14; bool leaving = 15; uint64 run = 16;   // storage: 1 memory, 2 disk
 *     string zone = 17; optional uint64 long_ttl_ms = 18; uint64 low_since = 19; uint32 joining = 20;
 *     bool alone = 21; bytes lock = 22; }                                         // joining: 1 seeking, 2 reached
 *
 * A renewal omits the topics, although its signature covers them. The receiver copies them from the previous card.
 */
import { limits } from '../../base/limits.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import { unlessMalformed, WireError } from '../../base/wire/error.ts'
import { peerIdOf, type SigningKey, verifySignature } from '../../base/wire/key.ts'
import { MessageReader, MessageWriter, spanOf } from '../../base/wire/protobuf.ts'
import { readTopic } from '../../base/wire/topic.ts'

export interface Card {
  peer: PeerId
  addresses: string[]
  topics: TopicName[]
  truncated: boolean
  role: 'peer' | 'guest'
  version: string
  /** The name of the peer, for display. */
  name?: string
  /** The rack or site of the peer. */
  zone?: string
  /** The time of issue in ms, by the peer's clock. The card with the latest `issued` replaces all others. */
  issued: number
  /** The real time of issue. Present only if `issued` had to be moved forward to supersede an earlier card. */
  time?: number
  /** How long the card is valid without renewal. A card with 0 announces that the peer has stopped. */
  ttlMs: number
  /** Marks a long-lived card, and replaces `ttlMs`. */
  longTtlMs?: number
  maxAgeMs?: number
  maxBytes?: number
  /** The time at which the peer relaxed its retention. The peer may lack records from before that time. */
  relaxedAt?: number
  /** Where the peer stores its data. */
  storage: 'memory' | 'disk'
  /** The peer is about to stop, and is handing over its votes. */
  isLeaving?: true
  /** Set until a member has admitted the peer. With `reached`, one of its join addresses has answered. */
  joining?: 'seeking' | 'reached'
  /** The peer is the member of a pair that goes on without its partner. */
  isAlone?: true
  /** The name of the lock that this run of the peer holds on its machine. */
  lock?: string
  /** Since this time, the peer's free space is below its watermark, so it may refuse records. */
  lowSince?: number
  /** The start time of the process in ms, by its own clock. A change shows a restart. */
  run?: number
}

export interface SignedCard {
  readonly card: Card
  readonly bytes: Uint8Array
}

const domain = new TextEncoder().encode('grapevine card 1\n')
const utf8 = new TextDecoder('utf-8', { fatal: true })
const encoder = new TextEncoder()
/** Control characters are not allowed, because the texts of a card are printed on terminals. */
const printable = /^\P{C}*$/u
export const lockShape: RegExp = /^[0-9a-f]{32}$/
const addressBytesMax = 256
const versionBytesMax = 64
const overheadBytes = 512

export function signCard(draft: Omit<Card, 'peer' | 'truncated'>, key: SigningKey): SignedCard {
  const addresses = draft.addresses
    .filter((text) => Buffer.byteLength(text) <= addressBytesMax)
    .slice(0, limits.addressesPerCardMax)
  const topics: TopicName[] = []
  let room = limits.cardBytesMax - overheadBytes - addresses.reduce((sum, text) => sum + Buffer.byteLength(text) + 3, 0)
  for (const topic of draft.topics) {
    room -= topic.length + 3
    if (room < 0) break
    topics.push(topic)
  }
  const card: Card = {
    ...draft,
    addresses,
    topics,
    version: draft.version.slice(0, versionBytesMax),
    peer: peerIdOf(key.publicKey),
    truncated: topics.length < draft.topics.length,
  }
  const body = encodeBody(card, key.publicKey)
  return { card, bytes: signBody(body, key) }
}

/** Signs this peer's card again with new times. Reuses the encoded topics, because there may be thousands. */
export function renewCard(
  before: SignedCard,
  when: Pick<Card, 'issued' | 'time' | 'ttlMs' | 'longTtlMs'>,
  key: SigningKey,
): SignedCard {
  const { time: _, longTtlMs: __, ...same } = before.card
  const card: Card = { ...same, ...when }
  const body = encodeBody({ ...card, topics: [] }, key.publicKey)
  return { card, bytes: signBody(withTopics(body, topicBytesOf(before.bytes)), key) }
}

export function openCard(bytes: Uint8Array): SignedCard {
  if (bytes.length > limits.cardBytesMax) throw new WireError('a card is too large')
  const fields = bodyOf(bytes)
  checkSignature(bytes, fields.bytes(1, 32))
  return { card: readCard(fields), bytes: new Uint8Array(bytes) }
}

export function renewalOf(signed: Uint8Array): Uint8Array {
  return replaceTopics(signed, new Uint8Array(0))
}

/**
 * Rebuilds a full card from a renewal and the topics of the previous card. Returns undefined if the signature does not
 * match those topics. Passing `topics` avoids decoding them again.
 */
export function openRenewal(renewal: Uint8Array, before: Uint8Array, topics?: TopicName[]): SignedCard | undefined {
  return unlessMalformed(() => {
    const bytes = replaceTopics(renewal, topicBytesOf(before))
    const fields = bodyOf(renewal)
    if (topics === undefined || fields.has(3) || bytes.length > limits.cardBytesMax) return openCard(bytes)
    checkSignature(bytes, fields.bytes(1, 32))
    // Copied, because a card is kept for long, and would keep Node's whole buffer pool of 64 KiB alive.
    return { card: { ...readCard(fields), topics }, bytes: new Uint8Array(bytes) }
  })
}

function replaceTopics(signed: Uint8Array, topics: Uint8Array): Uint8Array {
  const outer = new MessageReader(signed)
  return new MessageWriter()
    .bytes(1, withTopics(outer.bytes(1), topics))
    .bytes(2, outer.bytes(2))
    .finish()
}

/** Replaces the topics in the body of a card without decoding them. */
function withTopics(body: Uint8Array, topics: Uint8Array): Uint8Array {
  const [from, to] = spanOf(body, 3)
  return Buffer.concat([body.subarray(0, from), topics, body.subarray(to)])
}

function topicBytesOf(signed: Uint8Array): Uint8Array {
  const body = new MessageReader(signed).bytes(1)
  return body.subarray(...spanOf(body, 3))
}

function signBody(body: Uint8Array, key: SigningKey): Uint8Array {
  return new MessageWriter()
    .bytes(1, body)
    .bytes(2, key.sign(signedBytes(body)))
    .finish()
}

function checkSignature(signed: Uint8Array, key: Uint8Array): void {
  const outer = new MessageReader(signed)
  if (!verifySignature(key, signedBytes(outer.bytes(1)), outer.bytes(2, 64)))
    throw new WireError('a card is not signed by its peer')
}

function bodyOf(signed: Uint8Array): MessageReader {
  return new MessageReader(new MessageReader(signed).bytes(1))
}

function readCard(fields: MessageReader): Card {
  const card: Card = {
    peer: peerIdOf(fields.bytes(1, 32)),
    addresses: fields.all(2).map(openAddress),
    topics: fields.all(3).map((bytes) => readTopic(openText(bytes, limits.topicBytesMax))),
    truncated: fields.bool(4),
    role: fields.bool(5) ? 'guest' : 'peer',
    version: fields.text(6),
    issued: fields.int(7),
    ttlMs: fields.int(8),
    ...(fields.has(9) && { maxAgeMs: fields.int(9) }),
    ...(fields.has(10) && { maxBytes: fields.int(10) }),
    ...(fields.has(11) && { time: fields.int(11) }),
    ...(fields.has(12) && { relaxedAt: fields.int(12) }),
    ...(fields.has(13) && { name: openText(fields.bytes(13), limits.peerNameBytesMax) }),
    storage: fields.int(14) === 1 ? 'memory' : 'disk',
    ...(fields.bool(15) && { isLeaving: true }),
    ...(fields.has(20) && { joining: fields.int(20) === 1 ? 'seeking' : 'reached' }),
    ...(fields.bool(21) && { isAlone: true }),
    ...(fields.has(22) && { lock: Buffer.from(fields.bytes(22, 16)).toString('hex') }),
    ...(fields.has(19) && { lowSince: fields.int(19) }),
    ...(fields.has(16) && { run: fields.int(16) }),
    ...(fields.has(17) && { zone: openText(fields.bytes(17), limits.peerNameBytesMax) }),
    ...(fields.has(18) && { longTtlMs: Math.min(fields.int(18), limits.longCardTtlMsMax) }),
  }
  if (card.addresses.length > limits.addressesPerCardMax) throw new WireError('a card has too many addresses')
  if (card.version.length > versionBytesMax) throw new WireError('a card has too long a version')
  if (card.ttlMs > limits.cardTtlMsMax) throw new WireError('a card has too long a time to live')
  // Unprintable texts are dropped, and the card is accepted.
  card.addresses = card.addresses.filter((text) => printable.test(text))
  if (!printable.test(card.version)) card.version = ''
  if (!printable.test(card.name ?? '')) delete card.name
  if (!printable.test(card.zone ?? '')) delete card.zone
  return card
}

/** Reads the peer and the times without verifying the signature. That is enough to recognise a known card. */
export function peekCard(bytes: Uint8Array): { peer: PeerId; issued: number; time: number; run?: number } {
  const fields = bodyOf(bytes)
  const time = fields.int(fields.has(11) ? 11 : 7)
  const peeked = { peer: peerIdOf(fields.bytes(1, 32)), issued: fields.int(7), time }
  return fields.has(16) ? { ...peeked, run: fields.int(16) } : peeked
}

function encodeBody(card: Card, key: Uint8Array): Uint8Array {
  const out = new MessageWriter().bytes(1, key)
  for (const address of card.addresses) out.bytes(2, encoder.encode(address))
  for (const topic of card.topics) out.bytes(3, encoder.encode(topic))
  out
    .bool(4, card.truncated)
    .bool(5, card.role === 'guest')
    .text(6, card.version)
  out.int(7, card.issued).int(8, card.ttlMs)
  if (card.maxAgeMs !== undefined) out.int(9, card.maxAgeMs)
  if (card.maxBytes !== undefined) out.int(10, card.maxBytes)
  if (card.time !== undefined) out.int(11, card.time)
  if (card.relaxedAt !== undefined) out.int(12, card.relaxedAt)
  if (card.name !== undefined) out.text(13, card.name)
  out.int(14, card.storage === 'memory' ? 1 : 2)
  if (card.isLeaving) out.bool(15, true)
  if (card.run !== undefined) out.int(16, card.run)
  if (card.zone !== undefined) out.text(17, card.zone)
  if (card.longTtlMs !== undefined) out.int(18, card.longTtlMs)
  if (card.lowSince !== undefined) out.int(19, card.lowSince)
  if (card.joining !== undefined) out.int(20, card.joining === 'seeking' ? 1 : 2)
  if (card.isAlone) out.bool(21, true)
  if (card.lock !== undefined) out.bytes(22, Buffer.from(card.lock, 'hex'))
  return out.finish()
}

function signedBytes(body: Uint8Array): Uint8Array {
  return Buffer.concat([domain, body])
}

function openAddress(bytes: Uint8Array): string {
  const text = openText(bytes, addressBytesMax)
  if (!text.startsWith('/')) throw new WireError('an address on a card is not a multiaddr')
  return text
}

function openText(bytes: Uint8Array, most: number): string {
  if (bytes.length > most) throw new WireError('a text on a card is too long')
  try {
    return utf8.decode(bytes)
  } catch (error) {
    throw new WireError('a text on a card is not UTF-8', { cause: error })
  }
}

export function contentDiffers(a: Card, b: Card): boolean {
  const same =
    a.role === b.role &&
    a.version === b.version &&
    a.name === b.name &&
    a.zone === b.zone &&
    a.storage === b.storage &&
    a.isLeaving === b.isLeaving &&
    a.joining === b.joining &&
    a.isAlone === b.isAlone &&
    a.lock === b.lock &&
    a.lowSince === b.lowSince &&
    a.run === b.run &&
    a.truncated === b.truncated &&
    a.maxAgeMs === b.maxAgeMs &&
    a.maxBytes === b.maxBytes &&
    a.relaxedAt === b.relaxedAt &&
    (a.time === undefined) === (b.time === undefined) &&
    sameList(a.topics, b.topics) &&
    sameList(a.addresses, b.addresses)
  return !same
}

export function sameList<T>(a: readonly T[], b: readonly T[]): boolean {
  return a === b || (a.length === b.length && a.every((each, i) => each === b[i]))
}
