/** The topics on the last card of each member with a data folder, so that they are known while the member is absent. */
import { closedError } from '../errors.ts'
import { limits } from '../limits.ts'
import type { Clock, StateDb, Timer } from '../ports.ts'
import type { Presence } from '../presence/presence.ts'
import { storageError } from '../store/log-tail.ts'
import type { PeerId, TopicName } from '../types.ts'

const prefix = 'holdings/'

export class Holdings {
  readonly #presence: Presence
  readonly #state: StateDb
  readonly #clock: Clock
  readonly #unsaved = new Map<PeerId, readonly TopicName[]>()
  readonly #offPresence: () => void
  #saveTimer: Timer | undefined

  constructor(presence: Presence, state: StateDb, clock: Clock) {
    this.#presence = presence
    this.#state = state
    this.#clock = clock
    this.#offPresence = presence.onChange((peer) => this.#onCard(peer))
  }

  async of(peer: PeerId): Promise<readonly TopicName[]> {
    const known = this.#presence.card(peer)?.topics ?? this.#unsaved.get(peer)
    if (known !== undefined) return known
    const bytes = await this.#state.get(`${prefix}${peer}`).catch((error) => {
      throw this.#state.status === 'open' ? storageError(error, 'state') : closedError(error)
    })
    const text = Buffer.from(bytes ?? []).toString()
    return text === '' ? [] : (text.split('\n') as TopicName[])
  }

  async forget(peer: PeerId): Promise<void> {
    this.#unsaved.delete(peer)
    await this.#state.del(`${prefix}${peer}`)
  }

  async close(): Promise<void> {
    this.#offPresence()
    await this.#save().catch(() => undefined)
  }

  #onCard(peer: PeerId): void {
    const card = this.#presence.card(peer)
    if (card?.role !== 'peer' || card.storage !== 'disk') return
    this.#unsaved.set(peer, card.topics)
    this.#saveTimer ??= this.#clock.after(limits.holdingsSaveMs, () => void this.#save().catch(() => undefined))
  }

  /** After a failure the lists stay in memory, and are saved with the next change. */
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
