/** Derives the report's charts from a recording alone. A record counts as delivered when a peer has stored it. */
import { type Activity, bucketsOf, type Histograms, Steps, timeBucketsOf } from './gather.ts'
import { spreadOf } from './journey.ts'
import { copiesOf, type Recording } from './recording.ts'

export function storedActivityOf({ peers, batches, endMs }: Recording): Activity {
  const steps = new Steps(endMs, peers.length)
  const published = steps.zeros()
  const delivered = steps.zeros()
  const each = peers.map((name) => ({ name, delivered: steps.zeros(), have: [], of: [] }))
  for (const batch of batches) {
    steps.count(published, batch.at, batch.count)
    for (const { to, afterMs, fate } of copiesOf(batch)) {
      if (fate === 'wasted') continue
      steps.count(delivered, batch.at + afterMs, batch.count)
      steps.count(each[to]?.delivered ?? [], batch.at + afterMs, batch.count)
    }
  }
  return { stepMs: steps.ms, published, delivered, peers: each }
}

export function storedHistogramsOf({ peers, batches }: Recording): Histograms {
  const times: number[] = []
  const hops: number[] = []
  const copies: number[] = []
  for (const batch of batches) {
    const { tree, wasted } = spreadOf(batch, peers)
    const wastedBy = Map.groupBy(wasted, ({ peer }) => peer)
    for (const { peer, afterMs = 0, depth } of tree.slice(1)) {
      const received = 1 + (wastedBy.get(peer)?.length ?? 0)
      times.push(afterMs)
      hops[depth] = (hops[depth] ?? 0) + 1
      copies[received] = (copies[received] ?? 0) + 1
    }
  }
  return { deliveryMs: timeBucketsOf(times), copies: bucketsOf(copies), hops: bucketsOf(hops) }
}
