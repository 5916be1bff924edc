/** Network partitions. Several can be active at the same time. */
import type { Drawing } from './fault.ts'
import type { Cut, End } from './target.ts'

/** In a `ring`, each peer in `a` reaches only its two neighbours. `oneway` cuts only the traffic from `a` to `b`. */
export type PartitionShape = 'halves' | 'subset' | 'one' | 'oneway' | 'ring'

export interface Partition {
  shape: PartitionShape
  a: string[]
  b: string[]
}

export class Cuts {
  readonly #active = new Set<Cut>()
  readonly #setCut: (cut: Cut) => void

  constructor(setCut: (cut: Cut) => void) {
    this.#setCut = setCut
  }

  add(cut: Cut): End {
    this.#active.add(cut)
    this.#update()
    return () => {
      this.#active.delete(cut)
      this.#update()
    }
  }

  #update(): void {
    const cuts = [...this.#active]
    this.#setCut((from, to) => cuts.some((cut) => cut(from, to)))
  }
}

export function cutOf(partition: Partition): Cut {
  if (partition.shape === 'ring') {
    const place = new Map(partition.a.map((name, at) => [name, at]))
    return (from, to) => {
      const [x, y] = [place.get(from), place.get(to)]
      if (x === undefined || y === undefined) return false
      const apart = Math.abs(x - y)
      return apart > 1 && apart < partition.a.length - 1
    }
  }
  const [a, b] = [new Set(partition.a), new Set(partition.b)]
  return (from, to) => (a.has(from) && b.has(to)) || (partition.shape !== 'oneway' && b.has(from) && a.has(to))
}

/** Separates the peers from all other peers. */
export function cutOff(peers: readonly string[]): Cut {
  return (from, to) => peers.includes(from) !== peers.includes(to)
}

export function drawPartition({ random, peer, names }: Drawing): Partition {
  const shape = random.pick(['halves', 'subset', 'one', 'oneway', 'ring'] as const)
  if (shape === 'ring') return { shape, a: random.sample(names, names.length), b: [] }
  const size = shape === 'halves' ? names.length >> 1 : random.int(1, names.length - 1)
  const a = shape === 'one' ? [peer] : random.sample(names, size)
  return { shape, a, b: names.filter((name) => !a.includes(name)) }
}

export function forEachPair({ a, b }: { a: string[]; b: string[] }, act: (a: string, b: string) => void): undefined {
  for (const from of a) for (const to of b) if (from !== to) act(from, to)
}
