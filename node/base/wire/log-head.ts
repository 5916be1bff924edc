/**
 * The head of a log's batch, unless the batch opens a term. It has checksums instead of a signature, because replicas
 * trust each other. See docs/internals/logs.md, "Batches".
 *
 *     head = u8 1 | u8 compression | u32 count | u48 seq | f64 firstIndex | u32 bodyBytes | u32 rawBytes | u48 time
 *            | u32 tick | u32 crc32 of the body | prev | author | u48 started | nonce | topic | u32 crc32 of the head
 */
import { crc32 } from 'node:zlib'
import type { TopicName } from '../types.ts'
import { buffer } from './bytes.ts'
import { WireError } from './error.ts'
import type { Head } from './head.ts'

/** A signed head begins with another byte. */
const marker = 1
const at = {
  compression: 1,
  count: 2,
  seq: 6,
  firstIndex: 12,
  bodyBytes: 20,
  rawBytes: 24,
  time: 28,
  tick: 34,
  bodyHash: 38,
  prev: 42,
  author: 74,
  started: 106,
  nonce: 112,
  topic: 120,
} as const
const crcBytes = 4
const hashBytes = 32

export function isLogHead(bytes: Uint8Array): boolean {
  return bytes[0] === marker
}

export function logHeadBytes(topic: TopicName): number {
  return at.topic + topic.length + crcBytes
}

/** Returns the `bodyHash` of a log's head. */
export function checksumOf(body: Uint8Array): Uint8Array {
  return withCrc(new Uint8Array(crcBytes), crc32(body))
}

/** `into` has the length `logHeadBytes`. */
export function writeLogHead(head: Head, into: Buffer): void {
  into[0] = marker
  into[at.compression] = Number(head.compression !== 'none')
  into.writeUInt32LE(head.count, at.count)
  into.writeUIntLE(head.seq, at.seq, 6)
  into.writeDoubleLE(head.firstIndex, at.firstIndex)
  into.writeUInt32LE(head.bodyBytes, at.bodyBytes)
  into.writeUInt32LE(head.rawBytes, at.rawBytes)
  into.writeUIntLE(head.time, at.time, 6)
  into.writeUInt32LE(head.tick, at.tick)
  into.set(head.bodyHash, at.bodyHash)
  into.set(head.prev, at.prev)
  into.set(head.author, at.author)
  into.writeUIntLE(head.started, at.started, 6)
  into.set(head.nonce, at.nonce)
  into.write(head.topic, at.topic, 'latin1')
  into.writeUInt32LE(crcOfHead(into), into.length - crcBytes)
}

/** The byte fields of the result are views of `bytes`. Throws `WireError`. */
export function readLogHead(bytes: Uint8Array): Head {
  if (bytes.length <= at.topic + crcBytes) throw new WireError('the head of a log is too short')
  const from = buffer(bytes)
  return {
    author: bytes.subarray(at.author, at.started),
    topic: from.toString('latin1', at.topic, bytes.length - crcBytes) as TopicName,
    started: from.readUIntLE(at.started, 6),
    nonce: bytes.subarray(at.nonce, at.topic),
    seq: from.readUIntLE(at.seq, 6),
    count: from.readUInt32LE(at.count),
    firstIndex: from.readDoubleLE(at.firstIndex),
    prev: bytes.subarray(at.prev, at.author),
    bodyHash: bytes.subarray(at.bodyHash, at.prev),
    bodyBytes: from.readUInt32LE(at.bodyBytes),
    rawBytes: from.readUInt32LE(at.rawBytes),
    compression: bytes[at.compression] === 0 ? 'none' : 'deflate-raw',
    time: from.readUIntLE(at.time, 6),
    tick: from.readUInt32LE(at.tick),
    flags: 0,
  }
}

export function isLogHeadIntact(bytes: Uint8Array): boolean {
  return crcOfHead(bytes) === storedCrc(bytes)
}

/** Returns the head's checksum, padded to the length of a signed head's hash. The next head has it as `prev`. */
export function hashOfLogHead(bytes: Uint8Array): Uint8Array {
  return withCrc(new Uint8Array(hashBytes), storedCrc(bytes))
}

function crcOfHead(bytes: Uint8Array): number {
  return crc32(bytes.subarray(0, bytes.length - crcBytes))
}

function storedCrc(bytes: Uint8Array): number {
  return buffer(bytes).readUInt32LE(bytes.length - crcBytes)
}

function withCrc(bytes: Uint8Array, crc: number): Uint8Array {
  for (let i = 0; i < crcBytes; i++) bytes[i] = crc >>> (8 * i)
  return bytes
}
