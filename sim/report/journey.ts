/** Follows the recorded batches: their trees, their wasted copies, and the dead peers that they had to go around. */
import { type Arrival, type Branch, isTraced, slowestOf, type Tree, treeOf } from '../../node/base/spread/tree.ts'
import { type Downtime, Downtimes } from './downtime.ts'
import { copiesOf, type RecordedBatch, type Recording } from './recording.ts'

/** A peer that was down while a batch spread, with its place in the publisher's last tree before that. */
export interface Absence extends Downtime {
  peer: string
  fedBy: string
  usualMs: number
  fed: string[]
}

export interface Journey {
  batch: RecordedBatch
  reached: number
  hops: number
  slowestMs: number
  repaired: number
  wasted: number
  absences: Absence[]
}

export interface WastedCopy {
  peer: string
  from: string
  afterMs: number
}

export function spreadOf(batch: RecordedBatch, peers: readonly string[]) {
  const publisher = peers[batch.publisher] ?? '?'
  const arrivals: Arrival[] = [{ peer: publisher }]
  const wasted: WastedCopy[] = []
  for (const { to, from, afterMs, fate } of copiesOf(batch)) {
    const copy = { peer: peers[to] ?? '?', from: peers[from] ?? '?', afterMs }
    if (fate === 'wasted') wasted.push(copy)
    else arrivals.push({ ...copy, way: fate })
  }
  return { publisher, arrivals, wasted, tree: treeOf(publisher, arrivals) }
}

export function journeysOf(recording: Recording): Journey[] {
  const downtimes = new Downtimes(recording)
  /** Each peer's branch in the last tree that reached it in time, by topic and publisher. */
  const places = new Map<string, Map<string, Branch>>()
  return recording.batches.map((batch) => {
    const { tree, wasted } = spreadOf(batch, recording.peers)
    const key = `${batch.publisher} ${batch.topic}`
    const before = places.get(key) ?? new Map<string, Branch>()
    const absences = absencesOf(batch.at, tree, before, downtimes)
    const absent = new Set(absences.map(({ peer }) => peer))
    for (const branch of tree) if (isTraced(branch) && !absent.has(branch.peer)) before.set(branch.peer, branch)
    places.set(key, before)
    return {
      batch,
      reached: tree.length - 1,
      hops: Math.max(...tree.map(({ hops = 0 }) => hops)),
      slowestMs: slowestOf(tree).afterMs ?? 0,
      repaired: tree.filter(({ way }) => way === 'repaired').length,
      wasted: wasted.length,
      absences,
    }
  })
}

/** A peer is absent if it was down when it would have got the batch, judged by its earlier delay. */
function absencesOf(at: number, tree: Tree, before: ReadonlyMap<string, Branch>, downtimes: Downtimes): Absence[] {
  const delays = new Map(tree.map(({ peer, afterMs }) => [peer, afterMs]))
  return [...before.values()].flatMap(({ peer, from = '?', afterMs = 0, way, children }) => {
    const down = downtimes.at(peer, way === 'repaired' ? at : at + afterMs)
    if (down === undefined || at + (delays.get(peer) ?? Infinity) <= down.from) return []
    const fed = children.filter((child) => child.way !== 'repaired').map((child) => child.peer)
    return [{ ...down, peer, fedBy: from, usualMs: afterMs, fed }]
  })
}

/** Counts the peers that lost their sender, and still got the batch. */
export function detoursOf({ absences }: Journey): number {
  const absent = new Set(absences.map(({ peer }) => peer))
  return absences.flatMap(({ fed }) => fed).filter((peer) => !absent.has(peer)).length
}

export function idOf({ feed, firstIndex }: RecordedBatch): string {
  return `${feed}/${firstIndex}`
}
