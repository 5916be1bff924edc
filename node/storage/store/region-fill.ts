/**
 * Works out which refetched batches belong in which damaged regions, by matching byte sizes and record counts.
 * See docs/internals/store.md, "Damage and repair".
 */
import type { Batch } from '../../base/wire/head.ts'
import { frameBytes, frameHeaderBytes } from './frame.ts'
import type { DamagedRegion } from './segment.ts'

export type RegionSpace = Pick<DamagedRegion, 'length' | 'offset' | 'nextOffset' | 'endsSegment'>

/** The batches of one hole, with the indexes of the first and last region that could have held them. */
export interface Candidates {
  batches: readonly Batch[]
  first: number
  last: number
}

/** Limits the search when many batches could belong to many regions. */
const stepsMax = 100_000
/** Limits the recursion depth, which grows with each decision. */
const depthMax = 1_000

/**
 * Returns the batches for the region at `index`. If no assignment places all batches, the region takes as many as fit,
 * starting with the batches that cannot belong to any other region.
 */
export function chooseBatches(
  regions: readonly RegionSpace[],
  candidates: readonly Candidates[],
  index: number,
): Batch[] {
  const all = assignAll(regions, candidates)?.[index]
  if (all !== undefined) return all
  const region = regions[index] as RegionSpace
  const [own, others] = [true, false].map((isOwn) =>
    candidates.filter(({ first, last }) => first <= index && index <= last && (first === last) === isOwn),
  ) as [Candidates[], Candidates[]]
  const alone = [
    ...own.map(({ batches }) => ({ batches, first: 0, last: 0 })),
    ...others.map(({ batches }) => ({ batches, first: 0, last: 1 })),
  ]
  return assignAll([region], alone)?.[0] ?? assignBeginnings(region, alone)
}

/**
 * Assigns every batch to a region, and leaves unused space in as few regions as possible. Returns undefined if some
 * batch cannot be placed.
 */
function assignAll(regions: readonly RegionSpace[], candidates: readonly Candidates[]): Batch[][] | undefined {
  const depth = candidates.reduce((sum, { first, last }) => sum + last + 1 - first, regions.length)
  if (depth > depthMax) return undefined
  for (const gaps of new Set([0, 1, regions.length])) {
    const filled = assignWithGaps(gaps, regions, candidates)
    if (filled !== undefined) return filled
  }
  return undefined
}

function assignWithGaps(
  gapsMax: number,
  regions: readonly RegionSpace[],
  candidates: readonly Candidates[],
): Batch[][] | undefined {
  const assigned = regions.map((): Batch[] => [])
  const used = candidates.map(() => 0)
  let steps = 0

  const fillFrom = (at: number, gaps: number): boolean => {
    const region = regions[at]
    if (region === undefined) return true
    const here = candidates.flatMap(({ first, last }, i) => (first <= at && at <= last ? i : []))
    const choose = (next: number, left: Space): boolean => {
      const i = here[next]
      if (i === undefined) {
        if (isFilled(region, left)) return fillFrom(at + 1, gaps)
        return gaps > 0 && mayHaveHeldMore(region, left) && fillFrom(at + 1, gaps - 1)
      }
      const { batches, last } = candidates[i] as Candidates
      const from = used[i] as number
      const spaces = spacesAfter(region, left, batches.slice(from))
      steps += spaces.length
      const least = last === at ? batches.length - from : 0
      for (let count = spaces.length - 1; count >= least && steps <= stepsMax; count--) {
        used[i] = from + count
        if (!choose(next + 1, spaces[count] as Space)) continue
        assigned[at] = [...batches.slice(from, from + count), ...(assigned[at] as Batch[])]
        return true
      }
      used[i] = from
      return false
    }
    return choose(0, spaceOf(region))
  }
  return fillFrom(0, gapsMax) ? assigned : undefined
}

function assignBeginnings(region: RegionSpace, candidates: readonly Candidates[]): Batch[] {
  let left = spaceOf(region)
  return candidates.flatMap(({ batches }) => {
    const spaces = spacesAfter(region, left, batches)
    left = spaces.at(-1) as Space
    return batches.slice(0, spaces.length - 1)
  })
}

interface Space {
  bytes: number
  records: number
}

function spaceOf({ length, offset, nextOffset }: RegionSpace): Space {
  return { bytes: length, records: nextOffset - offset }
}

export function fillsExactly(region: RegionSpace, batches: readonly Batch[]): boolean {
  const left = spacesAfter(region, spaceOf(region), batches)
  return left.length > batches.length && isFilled(region, left.at(-1) as Space)
}

/** Returns the space that remains after 0, 1, 2 and more of the batches, for as many batches as fit. */
function spacesAfter(region: RegionSpace, left: Space, batches: readonly Batch[]): Space[] {
  const spaces = [left]
  for (const batch of batches) {
    const { bytes, records } = spaces.at(-1) as Space
    const less = { bytes: bytes - frameBytes(batch), records: records - batch.head.fields.count }
    if (less.records < 0 || (less.bytes < 0 && !region.endsSegment)) break
    spaces.push(less)
  }
  return spaces
}

/** Whether the space is used up. A region that ends a segment may be overfilled, since the file may be truncated. */
function isFilled({ endsSegment }: RegionSpace, { bytes, records }: Space): boolean {
  return records === 0 && (bytes === 0 || (endsSegment && bytes < 0))
}

function mayHaveHeldMore({ endsSegment }: RegionSpace, { bytes, records }: Space): boolean {
  return records > 0 && (endsSegment || bytes > frameHeaderBytes)
}
