/**
 * The promises of one peer: about names while it is on the council, and about the next council. A state machine without
 * clock or IO; its caller saves the promises before it sends a verdict. Comments cite the rules in
 * docs/architecture/claims.md.
 */
import { limits } from '../limits.ts'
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

/** The names of one council. */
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
/** The ballot of rows that a council has taken over. Every attempt has a higher ballot. */
const inherited: Ballot = { round: 0, by: '' }

export class Arbiter {
  readonly #promises: Pick<Promises, 'set'>
  #council: Council
  #seal: Seal | undefined
  /** By the id of their council: the present council, and proposed successors. */
  readonly #tables = new Map<string, Table>()
  /** The rows of a sealed table, in the same order after a restart. */
  #sealedRows: Row[] | undefined
  /** Time under the present council, as told by `elapse`. */
  #ageMs = 0
  /** The age at which each session of leases was heard last, the oldest first. */
  readonly #heard = new Map<string, number>()

  constructor(promises: Pick<Promises, 'set'>, saved: ReadonlyMap<string, unknown>) {
    this.#promises = promises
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

  /** How many names are in the table, released ones included. */
  get size(): number {
    return this.#table?.slots.size ?? 0
  }

  /** How many names of the table have no holder. The next council leaves them out. */
  countReleased(): number {
    let count = 0
    for (const { accepted } of this.#table?.slots.values() ?? []) if (!accepted?.ownership.holder) count++
    return count
  }

  get #table(): Table | undefined {
    const table = this.#tables.get(this.#council.id)
    return table?.isComplete ? table : undefined
  }

  /** Follows a council that was elected, if it is newer than the known one. Returns whether it is. */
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
    return true
  }

  elapse(ms: number): void {
    this.#ageMs += ms
    for (const [session, at] of this.#heard) {
      if (this.#ageMs - at <= 2 * limits.claimLeaseMsMax) return
      this.#heard.delete(session)
    }
  }

  /** Answers a question to the present council. */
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
    // The next council may have read the table already (4).
    if (this.#seal !== undefined) return { outcome: 'sealed' }
    if (question.type === 'renew') {
      this.#hear(question.session)
      return granted
    }
    const { name, ballot } = question
    const slot = table.slots.get(name)
    if (slot === undefined && table.slots.size >= limits.claimsMax) return { outcome: 'full' }
    // Round 0 has no prepare, so it only takes names that nobody has asked for (3).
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
        this.#hear(session)
      return granted
    }
    // The session may have been heard just before the last tick.
    const silentMs = Math.max(0, this.#ageMs - (this.#heard.get(session ?? '') ?? 0) - limits.claimTickMs)
    return { outcome: 'granted', accepted, silentMs }
  }

  #hear(session: string): void {
    this.#heard.delete(session)
    this.#heard.set(session, this.#ageMs)
  }

  #onSuccession(question: Question & { type: 'seal' | 'elect' }): Verdict {
    const { ballot } = question
    const seal = this.#seal
    if (seal !== undefined && isHigher(seal.promised, ballot)) return { outcome: 'outbid', round: seal.promised.round }
    const accepted = question.type === 'elect' ? { ballot, next: question.next } : seal?.accepted
    this.#setSeal({ promised: ballot, accepted })
    return { outcome: 'granted', succession: accepted, hasTable: this.hasTable }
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
    this.#tables.get(council)?.slots.set(name, slot)
    this.#promises.set(`slot/${council}/${name}`, slot)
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
