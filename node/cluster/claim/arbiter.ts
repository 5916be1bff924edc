/**
 * The Paxos acceptor of one peer. It remembers which ballots the peer has promised to honour and which proposals it has
 * accepted. It does so for the owners of names (while the peer is on the council), and for the election of the next
 * council. This state machine has no clock and does no IO: the caller saves the state before it sends a response.
 * Comments cite the rules in docs/internals/claims.md.
 */
import type { Invariants } from '../../base/invariant.ts'
import { limits } from '../../base/limits.ts'
import {
  type Ballot,
  type Council,
  isHigher,
  noCouncil,
  type Proposal,
  pageOf,
  type Question,
  type Row,
  type Succession,
  type Verdict,
} from './message.ts'
import type { Promises } from './promises.ts'

interface Slot {
  readonly promised: Ballot
  readonly accepted?: Proposal | undefined
}

/** The state of all names under one council. */
interface Table {
  readonly epoch: number
  isComplete: boolean
  readonly slots: Map<string, Slot>
}

interface Seal {
  readonly promised: Ballot
  readonly accepted?: Succession | undefined
}

const granted: Verdict = { outcome: 'granted' }
/**
 * The ballot given to the names that a council inherits from the previous council. Every real attempt has a higher
 * ballot.
 */
const inherited: Ballot = { round: 0, by: '' }

export class Arbiter {
  /** After a failed assertion, this peer grants no requests and proposes no councils. */
  readonly invariants: Invariants
  readonly #promises: Pick<Promises, 'set'>
  /** True from a restore or damage until a council has given this arbiter its table (rule 5). */
  #isRestored: boolean
  #council: Council
  #seal: Seal | undefined
  /** The tables of the current council and of proposed successors, keyed by council id. */
  readonly #tables = new Map<string, Table>()
  /**
   * The rows of our table of names, once it is sealed (frozen for the handover to the next council). They are sorted by
   * name, so that reading them page by page still works after a restart.
   */
  #sealedRows: Row[] | undefined
  /** The time since this arbiter started to follow the current council, as accumulated by `elapse`. */
  #ageMs = 0
  /**
   * For each session (a set of leases that one peer renews together), the value of `#ageMs` at its last heartbeat.
   * Ordered oldest first.
   */
  readonly #heard = new Map<string, number>()

  constructor(promises: Pick<Promises, 'set'>, saved: ReadonlyMap<string, unknown>, invariants: Invariants) {
    this.invariants = invariants
    this.#promises = promises
    this.#isRestored = saved.has('restored')
    this.#council = (saved.get('council') as Council | undefined) ?? noCouncil
    this.#seal = saved.get('seal') as Seal | undefined
    for (const [key, value] of saved)
      if (key.startsWith('table/'))
        this.#tables.set(key.slice('table/'.length), { ...(value as Table), slots: new Map() })
    for (const [key, value] of saved) {
      const [, id = '', name = ''] = /^slot\/(\w+)\/(.*)$/s.exec(key) ?? []
      this.#tables.get(id)?.slots.set(name, value as Slot)
    }
  }

  get council(): Council {
    return this.#council
  }

  get hasTable(): boolean {
    return this.#table !== undefined
  }

  get isSealed(): boolean {
    return this.#seal !== undefined
  }

  /** Whether this arbiter has voted for a successor, which may therefore be in office. */
  get hasSuccessor(): boolean {
    return this.#seal?.accepted !== undefined
  }

  /** The number of names in the table, including released names. */
  get size(): number {
    return this.#table?.slots.size ?? 0
  }

  /** Returns the number of names in the table that have no holder. The next council does not inherit these names. */
  countReleased(): number {
    let count = 0
    for (const { accepted } of this.#table?.slots.values() ?? []) if (!accepted?.ownership.holder) count++
    return count
  }

  get #table(): Table | undefined {
    const table = this.#tables.get(this.#council.id)
    return table?.isComplete ? table : undefined
  }

  /** Switches to an elected council if it is newer than the current council. Returns whether it switched. */
  follow(council: Council): boolean {
    const { epoch, id } = this.#council
    if (council.epoch < epoch || (council.epoch === epoch && council.id <= id)) return false
    this.#council = council
    this.#promises.set('council', council)
    this.#setSeal(undefined)
    this.#sealedRows = undefined
    this.#ageMs = 0
    this.#heard.clear()
    for (const [its, table] of this.#tables) if (its !== council.id && table.epoch <= council.epoch) this.#drop(its)
    if (this.#isRestored && this.hasTable) {
      this.#isRestored = false
      this.#promises.set('restored', undefined)
    }
    return true
  }

  elapse(ms: number): void {
    this.#ageMs += ms
    for (const [session, at] of this.#heard) {
      if (this.#ageMs - at <= 2 * limits.claimLeaseMsMax) return
      this.#heard.delete(session)
    }
  }

  /** Handles a request that is addressed to the current council. */
  answer(question: Question): Verdict {
    switch (question.type) {
      case 'greet':
        return granted
      case 'prepare':
      case 'accept':
      case 'renew':
        return this.#onName(question)
      case 'seal':
      case 'elect':
        return this.#onSuccession(question)
      case 'read':
        return this.#onRead(question.from)
      case 'install':
        return this.#onInstall(question)
      default:
        return question satisfies never
    }
  }

  #onName(question: Question & { type: 'prepare' | 'accept' | 'renew' }): Verdict {
    const table = this.#table
    if (table === undefined) return { outcome: 'unable' }
    // A table is sealed when the council is being replaced. It must not change any more, because it may already have
    // been copied to the next council (rule 4).
    if (this.#seal !== undefined) return { outcome: 'sealed' }
    if (question.type === 'renew') {
      this.#recordHeartbeat(question.session)
      return granted
    }
    const { name, ballot } = question
    const slot = table.slots.get(name)
    if (slot === undefined && table.slots.size >= limits.claimsMax) return { outcome: 'full' }
    // Round 0 skips the prepare phase, so it may take only a name that no other attempt has requested (rule 3).
    if (
      slot !== undefined &&
      (isHigher(slot.promised, ballot) || (ballot.round === 0 && slot.promised.by !== ballot.by))
    )
      return { outcome: 'outbid', round: slot.promised.round }
    const accepted = question.type === 'accept' ? { ballot, ownership: question.ownership } : slot?.accepted
    this.#setSlot(this.#council.id, name, { promised: ballot, accepted })
    const session = accepted?.ownership.holder?.lease?.session
    if (question.type === 'accept') {
      if (session !== undefined && accepted?.ownership.holder?.id !== slot?.accepted?.ownership.holder?.id)
        this.#recordHeartbeat(session)
      return granted
    }
    // Subtract one tick, because the last heartbeat may have arrived just before a tick.
    const silentMs = Math.max(0, this.#ageMs - (this.#heard.get(session ?? '') ?? 0) - limits.claimTickMs)
    return { outcome: 'granted', accepted, silentMs }
  }

  #recordHeartbeat(session: string): void {
    this.#heard.delete(session)
    this.#heard.set(session, this.#ageMs)
  }

  #onSuccession(question: Question & { type: 'seal' | 'elect' }): Verdict {
    const { ballot } = question
    const seal = this.#seal
    if (seal !== undefined && isHigher(seal.promised, ballot)) return { outcome: 'outbid', round: seal.promised.round }
    const accepted = question.type === 'elect' ? { ballot, next: question.next } : seal?.accepted
    this.#setSeal({ promised: ballot, accepted })
    return { outcome: 'granted', succession: accepted, hasTable: this.hasTable, isRestored: this.#isRestored }
  }

  #onRead(from: number): Verdict {
    const table = this.#table
    if (table === undefined || this.#seal === undefined) return { outcome: 'unable' }
    this.#sealedRows ??= [...table.slots]
      .flatMap(([name, { accepted }]): Row[] => (accepted === undefined ? [] : [[name, accepted]]))
      .sort(([a], [b]) => (a < b ? -1 : 1))
    return { outcome: 'granted', ...pageOf(this.#sealedRows, from) }
  }

  #onInstall({ next, rows, isLast }: Question & { type: 'install' }): Verdict {
    const table = this.#tables.get(next.id) ?? { epoch: next.epoch, isComplete: false, slots: new Map() }
    if (table.isComplete) return granted
    this.#tables.set(next.id, table)
    for (const [name, { ownership }] of rows)
      this.#setSlot(next.id, name, { promised: inherited, accepted: { ballot: inherited, ownership } })
    table.isComplete = isLast
    this.#promises.set(`table/${next.id}`, { epoch: table.epoch, isComplete: isLast })
    const proposed = [...this.#tables.keys()].filter((id) => id !== this.#council.id)
    if (proposed.length > limits.councilsProposedMax) this.#drop(proposed[0] as string)
    return granted
  }

  #setSlot(council: string, name: string, slot: Slot): void {
    const table = this.#tables.get(council)
    if (table?.isComplete && !this.#checkChange(table.slots.get(name) ?? slot, slot)) return
    table?.slots.set(name, slot)
    this.#promises.set(`slot/${council}/${name}`, slot)
  }

  #checkChange({ promised: before }: Slot, { promised }: Slot): boolean {
    const { invariants } = this
    return (
      invariants.check(!isHigher(before, promised), 'claim 1: a promise never falls') &&
      invariants.check(promised.round !== 0 || promised.by === before.by, 'claim 3: round 0 takes only unused names') &&
      invariants.check(!this.isSealed, 'claim 4: a sealed arbiter decides no names')
    )
  }

  #setSeal(seal: Seal | undefined): void {
    this.#seal = seal
    this.#promises.set('seal', seal)
  }

  #drop(council: string): void {
    for (const name of this.#tables.get(council)?.slots.keys() ?? [])
      this.#promises.set(`slot/${council}/${name}`, undefined)
    this.#promises.set(`table/${council}`, undefined)
    this.#tables.delete(council)
  }
}
