/** The voters of each log partition, as the batches on disk name them, and the damage that those voters have taken. */
import { type Copy, isIntact, never, type StoredBatch } from './history.ts'

/** The voters of a term, and of the term before it, as peer ids. */
export interface Term {
  readonly term: number
  readonly at: number
  readonly voters: readonly string[]
  readonly before: readonly string[]
  /** The ids of those voters' replicas. */
  readonly replicas?: readonly string[]
}

interface Harm {
  readonly at: number
  /** The id of the damaged peer. */
  readonly disk: string
  readonly destroyed: readonly Copy[]
}

/** A repaired replica votes again when a leader has confirmed that it has caught up. This time allows for that. */
const levelMs = 3_000

export class StoredPartition {
  readonly terms: Term[] = []
  readonly batches: StoredBatch[] = []
  /** The newest term in which a leader has announced a commit. */
  committedTerm = 0
  /** When half of the voters first had unrepaired damage at the same time. G9 ends there. */
  lostAt = never
  readonly #harms: Harm[] = []
  readonly #ended: ReadonlySet<string>

  /** `ended` has the replicas that never vote again, because the state of their peers was damaged. */
  constructor(ended: ReadonlySet<string> = new Set()) {
    this.#ended = ended
  }

  /** Whether a majority of the voters had synced the batch by the time `at`. A later term can commit a batch too. */
  hadMajority({ term, copies }: StoredBatch, at: number): boolean {
    const holds = (voter: string) => copies.some(({ disk, syncedAt }) => disk === voter && syncedAt <= at)
    return this.terms.some(
      ({ voters, ...its }) => its.term >= term && its.at <= at && 2 * voters.filter(holds).length > voters.length,
    )
  }

  /** Whether an undamaged majority would remain if this disk were damaged now. */
  survives(disk: string): boolean {
    const harmed = new Set([disk, ...this.#harms.filter((harm) => !this.#isRepaired(harm)).map((harm) => harm.disk)])
    return this.terms
      .filter(({ term }) => term >= this.committedTerm)
      .every(({ term, voters, before, replicas = [] }) => {
        const ended = replicas.filter((replica) => this.#ended.has(replica))
        const isHarmed = (voter: string) => harmed.has(voter) || ended.some((replica) => replica.startsWith(voter))
        const lists = term > this.committedTerm ? [voters, before] : [voters]
        return lists.every((list) => 2 * list.filter(isHarmed).length < list.length)
      })
  }

  onHarm(harm: Harm): void {
    if (!this.survives(harm.disk)) this.lostAt = Math.min(this.lostAt, harm.at)
    this.#harms.push(harm)
  }

  /** The replica must have its batches again, and must have followed a leader since. */
  #isRepaired({ at, disk, destroyed }: Harm): boolean {
    const isOwn = (copy: Copy) => copy.disk === disk && copy.syncedAt > at
    const backAt = Math.max(at, ...destroyed.map(({ batch }) => batch.copies.find(isOwn)?.syncedAt ?? never))
    return this.batches.some(
      ({ copies }) =>
        (copies[0]?.syncedAt ?? 0) > backAt + levelMs && copies.some((copy) => isOwn(copy) && isIntact(copy)),
    )
  }
}
