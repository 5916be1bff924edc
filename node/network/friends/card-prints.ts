/**
 * Finds the cards in which two peers differ, without listing all cards. The hashes of the peer ids form a tree of
 * ranges, each with 16 parts. The peers exchange fingerprints ("prints") of the parts, and descend into the parts that
 * differ, so the cost of a card grows with the logarithm of the mesh's size.
 * See docs/internals/mesh.md, "Large meshes".
 */
import { limits } from '../../base/limits.ts'
import {
  type CardRange,
  type DigestEntry,
  digestFrames,
  encodeFriendFrame,
  type FriendFrame,
  rangeDepthMax,
  rangeParts,
} from './frame.ts'
import { mixed, shortHash } from './short-hash.ts'

type Cards = Iterable<DigestEntry>

/** Returns the frame that starts a comparison. */
export function firstPrints(cards: Cards): Uint8Array {
  return printsFrame(cards, { depth: 0, prefix: 0 })
}

/** Returns the next frames of a comparison: our prints of large parts that differ, and a digest of small parts. */
export function answerPrints(cards: Cards, { range, prints }: FriendFrame & { type: 'prints' }): Uint8Array[] {
  const frames: Uint8Array[] = []
  const listed: DigestEntry[] = []
  let parts = 0
  for (const [index, part] of partsOf(cards, range).entries()) {
    if (printOf(part) === prints[index]) continue
    if (part.length > limits.rangeListedMax && range.depth < rangeDepthMax)
      frames.push(printsFrame(part, { depth: range.depth + 1, prefix: range.prefix * rangeParts + index }))
    else {
      listed.push(...part)
      parts |= 1 << index
    }
  }
  // Our digest cannot reveal the cards that only the friend has, so the friend must list the same parts.
  if (parts !== 0) frames.push(...digestFrames(listed), encodeFriendFrame({ type: 'list', range, parts }))
  return frames
}

export function answerList(cards: Cards, { range, parts }: FriendFrame & { type: 'list' }): Uint8Array[] {
  return digestFrames(partsOf(cards, range).flatMap((part, index) => (parts & (1 << index) ? part : [])))
}

function printsFrame(cards: Cards, range: CardRange): Uint8Array {
  return encodeFriendFrame({ type: 'prints', range, prints: partsOf(cards, range).map(printOf) })
}

function partsOf(cards: Cards, { depth, prefix }: CardRange): DigestEntry[][] {
  const parts = Array.from({ length: rangeParts }, (): DigestEntry[] => [])
  for (const card of cards) {
    const digits = shortHash(card.peer) >>> (4 * (rangeDepthMax - depth))
    if (digits >>> 4 === prefix) parts[digits % rangeParts]?.push(card)
  }
  return parts
}

function printOf(cards: readonly DigestEntry[]): number {
  return cards.reduce((print, { peer, issued }) => print ^ mixed(shortHash(peer) ^ mixed(issued | 0)), 0) >>> 0
}
