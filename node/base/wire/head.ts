/**
 * Encodes, signs and verifies the head of a batch. See docs/internals/store.md, "Heads and batches", for the
 * schema and the reasons behind it.
 */
import assert from 'node:assert/strict'
import { reader, writer } from 'protons-runtime'
import { limits } from '../limits.ts'
import type { FeedId, PeerId, TopicName } from '../types.ts'
import { buffer, sameBytes, sha256 } from './bytes.ts'
import { WireError } from './error.ts'
import { peerIdOf, type SigningKey, verifySignature } from './key.ts'
import { checksumOf, hashOfLogHead, isLogHead, isLogHeadIntact, readLogHead } from './log-head.ts'
import { getOrAdd, interned, setBounded } from './maps.ts'
import { isLogTopic, isTopicName } from './topic.ts'

export type Compression = 'none' | 'deflate-raw'

export interface Head {
  author: Uint8Array
  topic: TopicName
  started: number
  nonce: Uint8Array
  seq: number
  count: number
  firstIndex: number
  prev: Uint8Array
  bodyHash: Uint8Array
  bodyBytes: number
  rawBytes: number
  compression: Compression
  time: number
  tick: number
  flags: number
}

export interface SignedHead {
  readonly fields: Head
  readonly bytes: Uint8Array
  /** The SHA-256 of `bytes`, or the checksum of a log's head. The next head of the feed contains it as `prev`. */
  readonly hash: Uint8Array
  readonly feed: FeedId
  readonly author: PeerId
}

/** A signed head and its body. The body is in its wire form, which may be compressed. */
export interface Batch {
  readonly head: SignedHead
  readonly body: Uint8Array
}

const signatureDomain = Buffer.from('grapevine head 1\n')
const feedDomain = Buffer.from('grapevine feed 1\n')
const uint32Max = 0xffff_ffff
const none = new Uint8Array(0)
const blank: Head = {
  author: none,
  topic: '' as TopicName,
  started: 0,
  nonce: none,
  seq: 0,
  count: 0,
  firstIndex: 0,
  prev: none,
  bodyHash: none,
  bodyBytes: 0,
  rawBytes: 0,
  compression: 'none',
  time: 0,
  tick: 0,
  flags: 0,
}

/** Derives a feed's id. The topic is the only input of variable length, so the concatenation is unambiguous. */
export function feedIdOf(author: Uint8Array, topic: TopicName, started: number, nonce: Uint8Array): FeedId {
  const begin = Buffer.alloc(8)
  begin.writeBigUInt64BE(BigInt(started))
  const hash = sha256(Buffer.concat([feedDomain, author, Buffer.from(topic), begin, nonce]))
  return interned(buffer(hash).toString('hex', 0, 16) as FeedId)
}

const signers = new WeakMap<SigningKey, PeerId>()

export function signHead(head: Head, key: SigningKey, feed = feedOf(head)): SignedHead {
  assert(sameBytes(head.author, key.publicKey), 'a head is signed with the key of its author')
  const wrong = wrongWith(head) ?? wrongWithSigned(head)
  assert(wrong === undefined, wrong)
  const encoded = encodeHead(head)
  const bytes = encodeSigned(encoded, key.sign(Buffer.concat([signatureDomain, encoded])))
  return { fields: head, bytes, hash: sha256(bytes), feed, author: getOrAdd(signers, key, () => peerIdOf(head.author)) }
}

/**
 * Parses a head and checks its format and bounds. Does not verify the signature: see `headSigned` and `checkRange`.
 * Copies `bytes`, which may be a view of a much larger buffer. Throws `WireError`.
 */
export function openHead(bytes: Uint8Array): SignedHead {
  if (bytes.length > limits.headBytesMax) throw new WireError('a head is too large')
  return openOwnHead(new Uint8Array(bytes))
}

/** Like `openHead`, but keeps `own` instead of a copy. */
export function openOwnHead(own: Uint8Array): SignedHead {
  const isSigned = !isLogHead(own)
  const head = isSigned ? decodeHead(splitSigned(own).encoded) : readLogHead(own)
  const known = knownFeed(head)
  const wrong = wrongWith(head, known !== undefined) ?? (isSigned ? wrongWithSigned(head) : wrongWithUnsigned(head))
  if (wrong !== undefined) throw new WireError(wrong)
  const { id, peer, topic, author } = known ?? newFeed(head)
  // The heads of a feed share these, and a map finds a string fastest that it has seen before.
  head.topic = topic
  head.author = author
  return { fields: head, bytes: own, hash: isSigned ? sha256(own) : hashOfLogHead(own), feed: id, author: peer }
}

function feedOf({ author, topic, started, nonce }: Head): FeedId {
  return feedIdOf(author, topic, started, nonce)
}

interface Feed extends Pick<Head, 'author' | 'topic' | 'started'> {
  readonly id: FeedId
  readonly peer: PeerId
}

/** Caches recent feeds by nonce, so that a feed's id is computed only once. The oldest entry is evicted first. */
const feeds = new Map<string, Feed>()

function knownFeed({ author, topic, started, nonce }: Head): Feed | undefined {
  const feed = feeds.get(buffer(nonce).toString('latin1'))
  if (feed === undefined || feed.topic !== topic || feed.started !== started) return undefined
  return sameBytes(feed.author, author) ? feed : undefined
}

function newFeed(head: Head): Feed {
  const { author, started } = head
  const topic = interned(head.topic)
  const feed = { author: new Uint8Array(author), topic, started, id: feedOf(head), peer: peerIdOf(author) }
  setBounded(feeds, buffer(head.nonce).toString('latin1'), feed, limits.feedIdsMax)
  return feed
}

const verdicts = new WeakMap<SignedHead, boolean>()

/** Returns what the head must have as its `bodyHash`. */
export function bodyHashOf({ head, body }: Batch): Uint8Array {
  return isLogHead(head.bytes) ? checksumOf(body) : sha256(body)
}

/** Whether the head's signature is valid, or the checksum of a log's head. A signature is verified only once. */
export function headSigned(signed: SignedHead): boolean {
  if (isLogHead(signed.bytes)) return isLogHeadIntact(signed.bytes)
  return getOrAdd(verdicts, signed, () => {
    const { encoded, signature } = splitSigned(signed.bytes)
    return verifySignature(signed.fields.author, Buffer.concat([signatureDomain, encoded]), signature)
  })
}

function encodeHead(head: Head): Uint8Array {
  const w = writer()
  w.uint32(0x0a).bytes(head.author)
  w.uint32(0x12).string(head.topic)
  if (head.started !== 0) w.uint32(0x18).uint64Number(head.started)
  w.uint32(0x22).bytes(head.nonce)
  w.uint32(0x28).uint64Number(head.seq)
  w.uint32(0x30).uint32(head.count)
  if (head.firstIndex !== 0) w.uint32(0x38).uint64Number(head.firstIndex)
  w.uint32(0x42).bytes(head.prev)
  w.uint32(0x4a).bytes(head.bodyHash)
  w.uint32(0x50).uint32(head.bodyBytes)
  w.uint32(0x58).uint32(head.rawBytes)
  if (head.compression !== 'none') w.uint32(0x60).uint32(1)
  if (head.time !== 0) w.uint32(0x68).uint64Number(head.time)
  if (head.tick !== 0) w.uint32(0x70).uint32(head.tick)
  if (head.flags !== 0) w.uint32(0x78).uint32(head.flags)
  return w.finish()
}

function decodeHead(encoded: Uint8Array): Head {
  const head: Head = { ...blank }
  try {
    const r = reader(encoded)
    while (r.pos < r.len) {
      // Compare the whole tag, so that a known field number with another wire type is skipped as unknown.
      const tag = r.uint32()
      if (tag === 0x0a) head.author = r.bytes()
      else if (tag === 0x12) head.topic = buffer(r.bytes()).toString('latin1') as TopicName
      else if (tag === 0x18) head.started = r.uint64Number()
      else if (tag === 0x22) head.nonce = r.bytes()
      else if (tag === 0x28) head.seq = r.uint64Number()
      else if (tag === 0x30) head.count = r.uint32()
      else if (tag === 0x38) head.firstIndex = r.uint64Number()
      else if (tag === 0x42) head.prev = r.bytes()
      else if (tag === 0x4a) head.bodyHash = r.bytes()
      else if (tag === 0x50) head.bodyBytes = r.uint32()
      else if (tag === 0x58) head.rawBytes = r.uint32()
      else if (tag === 0x60) head.compression = compressionOf(r.uint32())
      else if (tag === 0x68) head.time = r.uint64Number()
      else if (tag === 0x70) head.tick = r.uint32()
      else if (tag === 0x78) head.flags = r.uint32()
      else r.skipType(tag & 7)
    }
    if (r.pos !== r.len) throw new WireError('a head ends inside a field')
  } catch (cause) {
    throw cause instanceof WireError ? cause : new WireError('a head cannot be read', { cause })
  }
  return head
}

function compressionOf(code: number): Compression {
  if (code === 0) return 'none'
  if (code === 1) return 'deflate-raw'
  throw new WireError('a head names a compression we do not know')
}

const signatureBytes = 64

function encodeSigned(encoded: Uint8Array, signature: Uint8Array): Uint8Array {
  // Copy the result, because the writer may return a view of a larger buffer.
  return new Uint8Array(writer().uint32(0x0a).bytes(encoded).uint32(0x12).bytes(signature).finish())
}

/** Splits a signed head into head and signature. Throws `WireError` unless the encoding is exactly ours. */
function splitSigned(bytes: Uint8Array): { encoded: Uint8Array; signature: Uint8Array } {
  try {
    const r = reader(bytes)
    if (r.uint32() !== 0x0a) throw new WireError('a signed head does not begin with a head')
    const encoded = r.bytes()
    if (r.uint32() !== 0x12) throw new WireError('a head lacks its signature')
    const signature = r.bytes()
    const canonical = bytes.length === lengthSize(encoded.length) + encoded.length + 2 + signatureBytes
    if (signature.length !== signatureBytes || !canonical) throw new WireError('a signed head has something else in it')
    return { encoded, signature }
  } catch (cause) {
    throw cause instanceof WireError ? cause : new WireError('a signed head cannot be read', { cause })
  }
}

function lengthSize(length: number): number {
  return length < 128 ? 2 : 3
}

/**
 * Describes the first invalid field, or returns undefined if the head is valid. Set `topicChecked` if the topic name
 * was already validated for another head of this feed.
 */
function wrongWith(head: Head, topicChecked = false): string | undefined {
  if (head.author.length !== 32) return 'the author of a head is not a key of 32 bytes'
  if (head.nonce.length !== 8) return 'the nonce of a head has not 8 bytes'
  if (!topicChecked && !isTopicName(head.topic)) return 'the topic of a head is not allowed'
  if (!isInteger(head.started, 0, limits.timeMsMax)) return 'the start of a feed is out of bounds'
  if (!isInteger(head.time, 0, limits.timeMsMax)) return 'the time of a head is out of bounds'
  if (!isInteger(head.tick, 0, uint32Max)) return 'the tick of a head is out of bounds'
  if (!isInteger(head.flags, 0, uint32Max)) return 'the flags of a head are out of bounds'
  if (!isInteger(head.seq, 1, Number.MAX_SAFE_INTEGER)) return 'the number of a batch is out of bounds'
  if (!isInteger(head.count, 1, limits.batchRecordsMax)) return 'the count of records is out of bounds'
  if (!isInteger(head.firstIndex, 0, Number.MAX_SAFE_INTEGER - head.count)) return 'the first index is out of bounds'
  if (!isInteger(head.bodyBytes, 1, limits.bodyBytesMax)) return 'the size of a body is out of bounds'
  if (!isInteger(head.rawBytes, 1, limits.bodyBytesMax)) return 'the size of a decompressed body is out of bounds'
  if (head.compression === 'none' && head.rawBytes !== head.bodyBytes) return 'a plain body has two sizes'
  return undefined
}

function wrongWithSigned({ prev, bodyHash }: Head): string | undefined {
  return prev.length === 32 && bodyHash.length === 32 ? undefined : 'a hash in a head has not 32 bytes'
}

/** Strangers forward the batches of topics, and an opening proves who leads a term. */
function wrongWithUnsigned({ topic, seq }: Head): string | undefined {
  return seq > 1 && isLogTopic(topic) ? undefined : 'a head lacks its signature'
}

function isInteger(value: number, least: number, most: number): boolean {
  return Number.isSafeInteger(value) && value >= least && value <= most
}
