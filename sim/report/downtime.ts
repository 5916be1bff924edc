/** Works out when each peer was down or paused. */
import type { LifeNote, Recording } from './recording.ts'

export interface Downtime {
  from: number
  to: number
  /** `unstarted` is the time before the peer's first start. */
  why: Exclude<LifeNote['what'], 'started' | 'resumed' | 'lost'> | 'unstarted'
}

export class Downtimes {
  readonly #byPeer: Map<string, Downtime[]>

  constructor({ peers, lives }: Pick<Recording, 'peers' | 'lives'>) {
    this.#byPeer = new Map(peers.map((name) => [name, [{ from: 0, to: Infinity, why: 'unstarted' }]]))
    for (const { peer, at, what } of lives) {
      if (what === 'lost') continue
      const spans = this.of(peer)
      const last = spans.at(-1)
      if (last?.to === Infinity) last.to = at
      if (what !== 'started' && what !== 'resumed') spans.push({ from: at, to: Infinity, why: what })
    }
  }

  of(peer: string): Downtime[] {
    return this.#byPeer.get(peer) ?? []
  }

  at(peer: string, ms: number): Downtime | undefined {
    return this.of(peer).find(({ from, to }) => from <= ms && ms < to)
  }
}
