/**
 * Turns a peer whose state database was damaged into a restored peer, and tracks what it still lacks. `CatchUp` makes
 * up for the loss. See docs/internals/store.md, "The state database".
 */
import { join } from 'node:path'
import type { PeerEvents } from '../../base/peer-events.ts'
import type { Clock, Disk } from '../../base/ports.ts'
import { diskErrors } from '../../base/tasks.ts'
import { describeLoss, isAccepted, lossKey, type StateLoss } from '../../storage/store/state/loss.ts'
import type { StateOptions } from '../../storage/store/state/open.ts'
import type { Store } from '../../storage/store/store.ts'
import { contactKey } from '../registry/contact.ts'
import { restoredData, restoredRows } from './state.ts'

/** Says that the cluster has had users, even if they are lost. Unlike the mark, this row goes into backups. */
const hadUsersKey = 'had-users'

export interface StateDamageParts {
  readonly store: Store
  readonly disk: Disk
  readonly clock: Clock
  readonly events: PeerEvents
  readonly data: string | null
}

export function stateOptionsOf(events: PeerEvents, data: string | null): StateOptions {
  return {
    afterLoss: ({ lost, facts }) => ({
      keep(key, value) {
        // Without a contact time, the peer fetches the whole registry. An outdated invite could be used once more.
        if (key === contactKey || (lost.includes('secrets') && key.startsWith('secret/ticket/'))) return undefined
        return key.startsWith('cut/') ? value : restoredData(key, value)
      },
      added: [...restoredRows(''), ...(facts?.includes('users') ? [[hadUsersKey, new Uint8Array(0)] as const] : [])],
    }),
    onStateDamage() {
      const reason = `The state database (${join(data ?? '', 'state')}) is damaged. Restart the peer, which then rebuilds it.`
      events.warn({ type: 'state-damaged', reason })
    },
  }
}

export class StateDamage {
  readonly #parts: StateDamageParts
  readonly #hadUsers: boolean
  readonly #noted = new Set<string>()
  /** Undefined if the state database was intact, or if the peer has made up for the loss. */
  #loss: StateLoss | undefined
  #lacksSettings: boolean
  #endReport: (() => void) | undefined

  private constructor(parts: StateDamageParts, hadUsers: boolean, lacksSettings: boolean) {
    this.#parts = parts
    this.#hadUsers = hadUsers
    this.#lacksSettings = lacksSettings
    this.#loss = parts.store.checked.loss
    this.#report()
  }

  static async open(parts: StateDamageParts): Promise<StateDamage> {
    const { state, checked } = parts.store
    const { loss, facts } = checked
    const hadUsers = facts.includes('users') || (await state.get(hadUsersKey)) !== undefined
    const lacksSettings = loss?.lost.includes('settings') === true && !(await isAccepted(parts.disk, loss))
    return new StateDamage(parts, hadUsers, lacksSettings)
  }

  get isRecovering(): boolean {
    return this.#loss !== undefined
  }

  /** Whether registry entries may be missing. Their defaults must then remove no records. */
  get lacksSettings(): boolean {
    return this.#lacksSettings
  }

  /** Whether the cluster is known to have had other members, from which the missing settings must come. */
  get expectsMember(): boolean {
    return this.#lacksSettings && this.#loss?.facts?.includes('members') === true
  }

  /** Like `expectsMember`, but also true if that is unknown. */
  get mayHaveHadMember(): boolean {
    return this.#lacksSettings && this.#loss?.facts?.includes('members') !== false
  }

  /** Whether the cluster may have users that the registry lacks. */
  get mayHaveHadUsers(): boolean {
    return this.#hadUsers || (this.#lacksSettings && this.#loss?.facts === undefined)
  }

  note(fact: 'users' | 'members'): void {
    const { store, clock } = this.#parts
    if (this.#noted.has(fact)) return
    this.#noted.add(fact)
    clock.tasks.run('write the mark of the state', store.checked.note(fact), diskErrors)
  }

  onSettingsFetched(): void {
    this.#lacksSettings = false
  }

  /** Call this when the peer has caught up. The loss outlasts the call if settings are still missing. */
  end(): void {
    if (this.#loss === undefined || this.#lacksSettings) return
    const { store, clock } = this.#parts
    this.#loss = undefined
    this.#endReport?.()
    clock.tasks.run('end a recovery', store.state.del(lossKey), diskErrors)
  }

  #report(): void {
    const loss = this.#loss
    if (loss === undefined) return
    const keptIn = join(this.#parts.data ?? '', loss.keptIn)
    const reason = `${describeLoss(loss)} The damaged files are in ${keptIn}. ${this.#remedy(keptIn)}`
    this.#endReport = this.#parts.events.warn({ type: 'state-damaged', lost: [...loss.lost], keptIn, reason })
  }

  #remedy(keptIn: string): string {
    const accept = `restore a backup, or repeat the missing settings, delete ${keptIn} and restart the peer`
    if (!this.#lacksSettings) return 'The peer recovers by itself, from the other members if it has any.'
    if (this.expectsMember)
      return `Clients wait until the peer has fetched the settings from another member. If all are lost, ${accept}.`
    return `The peer goes on, but retention removes no records. Unless other members have the settings, ${accept}.`
  }
}
