/**
 * Checks G4: after the faults, every peer is running and connected to other peers, and all peers that store a topic
 * hold the same records.
 */

import { type Coverage, tally } from './coverage.ts'
import {
  type Evidence,
  forkable,
  isHonest,
  type Judge,
  type PeerView,
  present,
  some,
  unverifiable,
  type Violation,
} from './judge.ts'

export class Convergence implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const carried = [...this.#honest().values()].flatMap(({ topics }) => topics.filter(({ held }) => held === 'carry'))
    const { publications } = this.#evidence.history
    const topicsOf = (ids: Set<number>) => new Set([...ids].map((id) => publications[id]?.topic))
    const [forked, broken] = [topicsOf(forkable(this.#evidence)), topicsOf(unverifiable(this.#evidence))]
    return [
      tally('G4', 'replicas hold the same records', carried, ({ name }) => {
        if (forked.has(name)) return 'one feed may be forked'
        return broken.has(name) ? 'one feed may have a gap' : undefined
      }),
    ]
  }

  verdict(): Violation[] {
    return []
  }

  pending(): string[] {
    const { plan } = this.#evidence
    const views = this.#honest()
    const down = plan.peers
      .filter(({ name }) => isHonest(plan, name) && !views.has(name))
      .map(({ name }) => `${name} does not run${this.#reason(name)}`)
    const alone = views.size < 2 ? [] : [...views.values()].filter(({ friends }) => friends === 0)
    return [...some(down, (text) => text), ...some(alone, ({ peer }) => `${peer} has no friends`), ...this.#apart()]
  }

  #honest(): Map<string, PeerView> {
    const { plan, views } = this.#evidence
    return new Map([...views].filter(([name]) => isHonest(plan, name)))
  }

  #apart(): string[] {
    const held = new Map<string, Map<string, string[]>>()
    const left = new Set([...unverifiable(this.#evidence), ...forkable(this.#evidence)])
    for (const { peer, topics } of this.#honest().values())
      for (const { name, held: how, records } of topics) {
        const unverifiable = how === 'carry' ? this.#unverifiableAt(peer, name, left) : undefined
        if (unverifiable === undefined) continue
        const what = `${records - unverifiable} records`
        const variants = held.get(name) ?? new Map<string, string[]>()
        held.set(name, variants.set(what, [...(variants.get(what) ?? []), peer]))
      }
    const apart = [...held].filter(([, variants]) => variants.size > 1)
    return some(apart, ([topic, variants]) => {
      const sides = [...variants].map(
        ([what, peers]) => `${peers.slice(0, 6).join(' ')}${peers.length > 6 ? ' …' : ''}: ${what}`,
      )
      return `carriers of ${topic} differ: ${sides.join('; ')}`
    })
  }

  /** Returns undefined if the count is unknown, because the plan gives this carrier no fresh reader. */
  #unverifiableAt(peer: string, topic: string, left: ReadonlySet<number>): number | undefined {
    if (left.size === 0) return 0
    const reading = present(this.#evidence).findLast((each) => each.peer === peer && each.topic === topic)
    if (reading === undefined && this.#evidence.plan.freshReaders !== undefined) return undefined
    return [...(reading?.got.keys() ?? [])].filter((id) => left.has(id)).length
  }

  #reason(peer: string): string {
    const last = this.#evidence.history.peerNotes.findLast((note) => note.peer === peer && note.what === 'start-failed')
    return last === undefined ? '' : `: ${last.text}`
  }
}
