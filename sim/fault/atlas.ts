/**
 * The fault atlas permits only the damage that the cluster must survive, so that the judges need to excuse no loss. The
 * idea is TigerBeetle's. This atlas decides at the moment of each fault, from the copies that the disks really hold.
 */
import { isHonest } from '../check/judge.ts'
import { type Copy, isIntact } from '../disks/history.ts'
import { type Extent, topicOf } from '../disks/watcher.ts'
import type { Fleet } from '../fleet.ts'
import { stateDamaged, wiped } from '../history.ts'
import type { Plan } from '../plan.ts'
import { isServer } from '../shape.ts'

/**
 * A part of one segment, the state database, the journal, or all of the disk's data. One fault in the journal hits many
 * logs. A wipe also takes the peer's identity.
 */
type Damage = Extent | 'state' | 'journal' | 'rollback' | 'wipe'

/** The largest council. The council decides on claims, such as the names of logs. */
const councilMax = 5

export class Atlas {
  readonly #fleet: Fleet
  readonly #plan: Plan

  constructor(fleet: Fleet, plan: Plan) {
    this.#fleet = fleet
    this.#plan = plan
  }

  /** Call this just before each piece of damage, in every run: it also brings the record of copies up to date. */
  permits(peer: string, damage: Damage): boolean {
    for (const { name } of this.#fleet.peers) this.#fleet.watcherOf(name).survey()
    if (this.#plan.damage !== 'survivable') return true
    const isSafe = typeof damage === 'string' ? this.#maySpareDisk(peer, damage) : this.#maySpare(peer, damage)
    if (!isSafe) this.#fleet.history.disks.withheld++
    return isSafe
  }

  #maySpare(peer: string, extent: Extent): boolean {
    const watcher = this.#fleet.watcherOf(peer)
    const partition = this.#fleet.history.partitions.get(topicOf(extent.path))
    return partition?.survives(watcher.id) ?? watcher.copiesIn(extent).every((copy) => this.#isSpare(copy))
  }

  #maySpareDisk(peer: string, damage: Damage): boolean {
    const { partitions } = this.#fleet.history
    const watcher = this.#fleet.watcherOf(peer)
    // A log needs a majority, and not a copy of each batch.
    const needed = watcher.copiesIn().filter(({ batch }) => !batch.topic.startsWith('$logs.'))
    return (
      (damage === 'state' || needed.every((copy) => this.#isSpare(copy))) &&
      [...partitions.values()].every((partition) => partition.survives(watcher.id)) &&
      this.#hasSharedRegistry(peer) &&
      (damage === 'rollback' || damage === 'journal' || this.#leavesCouncil(peer, damage))
    )
  }

  #isSpare({ peer, batch }: Copy): boolean {
    return (
      !this.#isLasting(peer) ||
      batch.copies.some((copy) => copy.peer !== peer && isIntact(copy) && this.#isLasting(copy.peer))
    )
  }

  #isLasting(peer: string): boolean {
    return isHonest(this.#plan, peer) && !this.#fleet.get(peer).options.ephemeral
  }

  #hasSharedRegistry(peer: string): boolean {
    if (!this.#isLasting(peer)) return true
    const others = this.#fleet.peers.filter(({ name }) => name !== peer && this.#isLasting(name))
    return [...this.#fleet.get(peer).registry.values()].every(({ name, time }) =>
      others.some(({ registry }) => (registry.get(name)?.time ?? 0) >= time),
    )
  }

  /** The old identity of a wiped peer stays an arbiter, and a peer with a damaged state has lost its promises. */
  #leavesCouncil(peer: string, damage: Damage): boolean {
    const { history } = this.#fleet
    const notes = [...history.peerNotes, { peer, text: damage === 'wipe' ? wiped : stateDamaged }]
    const wipes = notes.filter(({ text }) => text === wiped)
    const damaged = new Set(notes.filter(({ text }) => text === stateDamaged).map((note) => note.peer))
    const council = Math.min(councilMax, this.#plan.peers.filter(isServer).length)
    return 2 * (wipes.length + damaged.size) < council
  }
}
