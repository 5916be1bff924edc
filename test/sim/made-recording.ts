/** Makes up the recording of a mesh that is too large to simulate in a test. */
import { type Copy, packed, type Recording } from '../../sim/report/recording.ts'
import { Rng } from '../../sim/world/random.ts'

/** `p0` publishes twice, and each record floods the mesh. `p1` is killed between the two records. */
export function madeRecording(size: number): Recording {
  const random = new Rng('made')
  const peers = Array.from({ length: size }, (_, number) => `p${number}`)
  const pairs = peers.flatMap((_, a) =>
    [(a + 1) % size, random.int(0, size - 1), random.int(0, size - 1)].map((b) => [a, b]),
  )
  const links = pairs.filter(([a, b]) => a !== b).map(([a, b]) => ({ a, b, ms: random.int(5, 25) }))
  const flood = (dead?: number) => {
    const copies: Copy[] = []
    const reached = new Set([dead])
    const pending = [{ to: 0, from: 0, afterMs: 0 }]
    for (let copy = pending.pop(); copy !== undefined; copy = pending.sort((x, y) => y.afterMs - x.afterMs).pop()) {
      const { to, from, afterMs } = copy
      if (reached.has(to)) {
        if (to !== dead && random.chance(0.04)) copies.push({ ...copy, fate: 'wasted' })
        continue
      }
      reached.add(to)
      if (to !== 0) copies.push({ ...copy, fate: from === 0 ? 'pushed' : 'forwarded' })
      for (const { a, b, ms } of links)
        if (a === to || b === to) pending.push({ to: a + b - to, from: to, afterMs: afterMs + ms })
    }
    return packed(copies)
  }
  const batch = { topic: 'news', feed: 'f'.repeat(32), count: 1, publisher: 0 }
  return {
    endMs: 10_000,
    peers,
    lives: [
      ...peers.map((peer) => ({ peer, at: 0, what: 'started' as const })),
      { peer: 'p1', at: 3_000, what: 'killed' },
    ],
    faults: [],
    marks: [],
    connections: links.map(({ a, b }) => [a, b, 0]),
    batches: [
      { ...batch, firstIndex: 0, at: 2_000, copies: flood() },
      { ...batch, firstIndex: 1, at: 4_000, copies: flood(1) },
    ],
    leftOut: { records: 0, connections: 0, notes: 0 },
  }
}
