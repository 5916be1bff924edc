/**
 * Verifies that batches form a valid hash chain within one feed, and builds fork proofs (G6). All functions are pure.
 * See docs/internals/store.md, "Heads and batches".
 */
import type { FeedId } from '../../base/types.ts'
import { sameBytes } from '../../base/wire/bytes.ts'
import { type Batch, bodyHashOf, type Head, headSigned, type SignedHead } from '../../base/wire/head.ts'
import { isLogHead } from '../../base/wire/log-head.ts'

export interface Tip {
  readonly seq: number
  readonly hash: Uint8Array
  readonly nextIndex: number
}

/**
 * The reason why a batch does not continue the chain:
 * - `feed`: the batch belongs to another feed.
 * - `order`: its number is not the next number.
 * - `index`: its `firstIndex` skips or repeats records.
 * - `chain`: its `prev` is not the hash of the previous head.
 * - `signature`, `body`: its signature or its body does not verify.
 */
export type RangeFault = 'feed' | 'order' | 'index' | 'chain' | 'signature' | 'body'
export type RangeVerdict = { ok: true } | { ok: false; reason: RangeFault; at: number }

export interface ForkProof {
  readonly feed: FeedId
  /** The lower of the two heads' batch numbers. Two different batches with this number exist. */
  readonly seq: number
  /** The conflicting heads, ordered by hash so that all peers build the same proof. */
  readonly a: SignedHead
  readonly b: SignedHead
}

const beginning: Tip = { seq: 0, hash: new Uint8Array(32), nextIndex: 0 }

/**
 * Verifies that the batches continue the feed from `tip`, its newest known head. Without a tip, the batches may start
 * at any number, because retention may have removed the earlier batches.
 */
export function checkRange(tip: Tip | undefined, batches: readonly Batch[]): RangeVerdict {
  const first = batches[0]
  if (first === undefined) return { ok: true }
  let before = tip ?? startOf(first.head.fields)
  for (const [at, { head }] of batches.entries()) {
    const reason = head.feed === first.head.feed ? linkFault(before, head.fields) : 'feed'
    if (reason !== undefined) return { ok: false, reason, at }
    before = tipOf(head)
  }
  const unsigned = batches.findIndex(({ head }, at) => !isCovered(head, batches[at + 1]?.head) && !headSigned(head))
  if (unsigned >= 0) return { ok: false, reason: 'signature', at: unsigned }
  // The bodies come last, because hashing them costs the most.
  const at = batches.findIndex((batch) => !bodyMatches(batch))
  return at < 0 ? { ok: true } : { ok: false, reason: 'body', at }
}

/** A signature covers the signed heads before it. The checksum of a log's head covers no other head. */
function isCovered(head: SignedHead, next: SignedHead | undefined): boolean {
  return next !== undefined && !isLogHead(head.bytes) && !isLogHead(next.bytes)
}

export function tipOf({ fields: head, hash }: SignedHead): Tip {
  return { seq: head.seq, hash, nextIndex: head.firstIndex + head.count }
}

/** Returns a fork proof if both heads are validly signed and cannot belong to the same chain. */
export function forkOf(a: SignedHead, b: SignedHead): ForkProof | undefined {
  const [before, after] = a.fields.seq <= b.fields.seq ? [a, b] : [b, a]
  if (a.feed !== b.feed || isOneChain(before, after)) return undefined
  if ([a, b].some((head) => isLogHead(head.bytes) || !headSigned(head))) return undefined
  const order = Buffer.compare(a.hash, b.hash)
  return { feed: a.feed, seq: before.fields.seq, a: order < 0 ? a : b, b: order < 0 ? b : a }
}

function isOneChain(before: SignedHead, { fields: head, hash }: SignedHead): boolean {
  const tip = tipOf(before)
  const between = head.seq - tip.seq - 1
  if (between < 0) return sameBytes(tip.hash, hash)
  // Each batch between the two heads has at least one record, which gives a lower bound for `firstIndex`.
  return between === 0 ? linkFault(tip, head) === undefined : head.firstIndex >= tip.nextIndex + between
}

/** Returns the tip that precedes this head: the start of the feed for batch 1, or else the tip that it claims. */
function startOf(head: Head): Tip {
  return head.seq === 1 ? beginning : { seq: head.seq - 1, hash: head.prev, nextIndex: head.firstIndex }
}

export function linkFault(before: Tip, head: Head): RangeFault | undefined {
  if (head.seq !== before.seq + 1) return 'order'
  if (!sameBytes(head.prev, before.hash)) return 'chain'
  if (head.firstIndex !== before.nextIndex) return 'index'
  return undefined
}

export function bodyMatches(batch: Batch): boolean {
  const { bodyBytes, bodyHash } = batch.head.fields
  return batch.body.length === bodyBytes && sameBytes(bodyHashOf(batch), bodyHash)
}
