/**
 * Remembers two facts about each member that has a data directory: the topics on its last presence card, and whether
 * this peer saw the member disappear from the cluster.
 */

import { Serial } from '../../base/async.ts'
import { closedError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, StateChange, StateDb, Timer } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import type { PeerId, TopicName } from '../../base/types.ts'
import type { Presence } from '../../network/presence/presence.ts'
import { storageError } from '../../storage/store/log-tail.ts'

const prefix = 'holdings/'
const gonePrefix = 'seen-gone/'

export class Holdings {
  readonly #presence: Presence
  readonly #state: StateDb
  readonly #clock: Clock
  readonly #unsaved = new Map<PeerId, readonly TopicName[]>()
  readonly #present = new Set<PeerId>()
  /** Serialises the writes of the keys that begin with `gonePrefix`. */
  readonly #notes = new Serial()
  /** The notes that share the next write, because the cards of a large mesh arrive by the hundred. */
  readonly #unnoted: StateChange[] = []
  readonly #offPresence: () => void
  #saveTimer: Timer | undefined

  constructor(presence: Presence, state: StateDb, clock: Clock) {
    this.#presence = presence
    this.#state = state
    this.#clock = clock
    this.#offPresence = presence.onChange((peer) => this.#onCard(peer))
    for (const { peer } of presence.cards()) this.#onCard(peer)
  }

  async of(peer: PeerId): Promise<readonly TopicName[]> {
    const known = this.#presence.card(peer)?.topics ?? this.#unsaved.get(peer)
    if (known !== undefined) return known
    const text = Buffer.from((await this.#get(`${prefix}${peer}`)) ?? []).toString()
    return text === '' ? [] : (text.split('\n') as TopicName[])
  }

  /**
   * Whether this peer saw the member disappear from the cluster. False if this peer was not running at that time, or
   * has never met the member.
   */
  async sawGo(peer: PeerId): Promise<boolean> {
    await this.#notes.idle
    return (await this.#get(`${gonePrefix}${peer}`)) !== undefined
  }

  async forget(peer: PeerId): Promise<void> {
    this.#unsaved.delete(peer)
    this.#present.delete(peer)
    this.#note(peer, false)
    await this.#state.del(`${prefix}${peer}`)
  }

  async close(): Promise<void> {
    this.#offPresence()
    await this.#notes.idle
    await this.#save().catch(this.#clock.tasks.reporting('save the holdings', diskErrors))
  }

  #get(key: string): Promise<Uint8Array | undefined> {
    return this.#state.get(key).catch((error) => {
      throw this.#state.status === 'open' ? storageError(error, 'state') : closedError(error)
    })
  }

  #note(peer: PeerId, isGone: boolean): void {
    const key = `${gonePrefix}${peer}`
    const count = this.#unnoted.push(isGone ? { type: 'put', key, value: new Uint8Array(0) } : { type: 'del', key })
    if (count > 1) return
    const write = () => this.#state.batch(this.#unnoted.splice(0))
    this.#clock.tasks.run('note an absence', this.#notes.run(write), diskErrors)
  }

  #onCard(peer: PeerId): void {
    const card = this.#presence.card(peer)
    if (card === undefined && this.#present.delete(peer)) this.#note(peer, true)
    if (card?.role !== 'peer' || card.storage !== 'disk') return
    if (!this.#present.has(peer)) this.#note(peer, false)
    this.#present.add(peer)
    this.#unsaved.set(peer, card.topics)
    const { tasks } = this.#clock
    const save = () => tasks.run('save the holdings', this.#save(), diskErrors)
    this.#saveTimer ??= this.#clock.after(limits.holdingsSaveMs, save)
  }

  /** Saves the topic lists. If the write fails, the lists stay in memory and are saved with the next change. */
  async #save(): Promise<void> {
    this.#saveTimer?.cancel()
    this.#saveTimer = undefined
    const lists = [...this.#unsaved]
    if (lists.length === 0) return
    await this.#state.batch(
      lists.map(([peer, topics]) => ({
        type: 'put',
        key: `${prefix}${peer}`,
        value: Buffer.from(topics.join('\n')),
      })),
    )
    for (const [peer, topics] of lists) if (this.#unsaved.get(peer) === topics) this.#unsaved.delete(peer)
  }
}
