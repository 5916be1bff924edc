/**
 * The producers that have registered with a partition's leader. Registering gives a producer a unique name or exclusive
 * access. Each registration is renewed by its peer. Only the exclusive producer and the writer epoch are stored.
 */

import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import type { BlockReplica } from '../log/access/block-reads.ts'
import type { LogContext } from '../log/context.ts'
import { writerEpochIn, writerEpochRegister } from '../log/state/writer-epoch.ts'
import { peerOfMember } from '../log-progress/members.ts'
import { refuse } from '../log-progress/refusal.ts'
import type { Call, Properties } from './calls.ts'

export interface WriterTerms {
  readonly name: string
  /** `waiting` gets exclusive access once no other producer is left. `fencing` takes it from the other producers. */
  readonly access: 'shared' | 'exclusive' | 'waiting' | 'fencing'
  /** The writer epoch in which the producer last had access. An exclusive producer is fenced if that has passed. */
  readonly epoch?: number | undefined
  /** Whether the producer replaces an earlier registration with its name, because it has lost that connection. */
  readonly replaces: boolean
  /** The producer id under which the partition deduplicates the producer's entries. */
  readonly producer: number
  readonly writersMax: number
  readonly about?: Properties | undefined
  readonly properties?: Properties | undefined
}

export type WriterDescription = WriterTerms & { readonly id: string; readonly peer: PeerId }

export interface Registered {
  /** Undefined while a producer with the access `waiting` must wait. */
  readonly epoch: number | undefined
  /** The producer's highest stored sequence id, in decimal. */
  readonly sequenceId: string
}

export const registerCall: Call<WriterTerms & { id: string; isRenewal: boolean }, Registered> = { name: 'writer' }
export const unregisterCall: Call<{ id: string }, object> = { name: 'writer-end' }
export const writersCall: Call<object, { writers: WriterDescription[] }> = { name: 'writers' }

const exclusiveRegister = 'exclusive-writer'
/** Set after the exclusive producer was removed without its knowledge, so that its entries may still arrive. */
const lapsedRegister = 'lapsed-writer'

interface Writer {
  /** Undefined for an exclusive producer that registered with the previous leader. */
  terms: WriterTerms | undefined
  heardAt: number
}

export class Writers {
  readonly #logs: LogContext<BlockReplica>
  readonly #partition: BlockReplica
  readonly #active = new Map<string, Writer>()
  /** In the order of their first request. */
  readonly #waiting = new Map<string, Writer>()

  constructor(logs: LogContext<BlockReplica>, partition: BlockReplica) {
    this.#logs = logs
    this.#partition = partition
    if (this.#exclusive !== '') this.#active.set(this.#exclusive, { terms: undefined, heardAt: logs.steady.now() })
  }

  get isIdle(): boolean {
    return this.#active.size === 0 && this.#waiting.size === 0 && this.#exclusive === ''
  }

  list(): WriterDescription[] {
    return [...this.#active].flatMap(([id, { terms }], at) => {
      // The properties of thousands of producers would not fit into one response.
      const properties = at < limits.logGroupMembersMax ? terms?.properties : undefined
      return terms ? { ...terms, properties, id, peer: peerOfMember(id) } : []
    })
  }

  /** Resolves with undefined if the caller must try again. Throws `SharingRefused`. */
  async register(id: string, terms: WriterTerms, isRenewal: boolean): Promise<Registered | undefined> {
    const writer = { terms, heardAt: this.#logs.steady.now() }
    const { version } = this.#partition.registers
    if (!this.#active.has(id)) {
      if (!this.#admits(id, terms, isRenewal)) {
        this.#waiting.set(id, writer)
        return { epoch: undefined, sequenceId: '-1' }
      }
      if (!(terms.access === 'shared' ? this.#fenceLapsed() : this.#makeExclusive(id, isRenewal))) return undefined
    }
    this.#waiting.delete(id)
    this.#active.set(id, writer)
    const epoch = this.#epoch
    const { producers, registers } = this.#partition.stored
    // The commit also completes the entries that the producer sent over an earlier connection.
    const mustCommit = registers.version !== version || (!isRenewal && (terms.producer >= 0 || id === this.#exclusive))
    if (mustCommit) await new Promise<void>((resolve) => this.#partition.confirm(resolve))
    return { epoch, sequenceId: producers.stateOf(terms.producer)?.sequenceId ?? '-1' }
  }

  unregister(id: string): void {
    this.#active.delete(id)
    this.#waiting.delete(id)
    if (this.#exclusive !== '' && !this.#active.has(this.#exclusive)) this.#set(exclusiveRegister, '')
  }

  tick(pausedMs: number): void {
    const now = this.#logs.steady.now()
    for (const [id, writer] of [...this.#active, ...this.#waiting]) {
      writer.heardAt = Math.min(now, writer.heardAt + pausedMs)
      if (now - writer.heardAt >= limits.logLeaseMs) this.#expel(id)
    }
    this.unregister('')
  }

  #expel(id: string): void {
    if (id === this.#exclusive) this.#set(lapsedRegister, '1', { isNeeded: false })
    this.unregister(id)
  }

  /** Keeps an exclusive producer that has lost its access from writing beside a shared producer. */
  #fenceLapsed(): boolean {
    if (this.#partition.registers.get(lapsedRegister) === undefined) return true
    return this.#set(writerEpochRegister, String(this.#epoch + 1)) && this.#set(lapsedRegister, '')
  }

  /** Returns false if the producer must wait. */
  #admits(id: string, { name, access, epoch, replaces, writersMax }: WriterTerms, isRenewal: boolean): boolean {
    if ((isRenewal || access !== 'shared') && epoch !== undefined && epoch < this.#epoch) refuse('fenced')
    for (const [other, { terms }] of this.#active) {
      const isSame = terms?.name === name || (other === this.#exclusive && access !== 'shared' && epoch === this.#epoch)
      const isGone = replaces || epoch === this.#epoch || this.#logs.hasLost(peerOfMember(other))
      // A renewal never replaces anybody. It may come from the very registration that was replaced.
      if (isSame && isGone && !isRenewal) this.#expel(other)
      else if (isSame && (access === 'shared' || isRenewal)) refuse('busy')
    }
    const count = this.#active.size + this.#waiting.size
    if (!this.#waiting.has(id) && count >= Math.min(writersMax, limits.logWritersMax)) refuse('full')
    if (access === 'shared' && this.#active.has(this.#exclusive)) refuse('busy')
    const needsAll = access === 'exclusive' || (isRenewal && access !== 'shared')
    if (needsAll && this.#active.size + this.#waiting.size > 0) refuse('fenced')
    return access !== 'waiting' || (this.#active.size === 0 && (this.#waiting.keys().next().value ?? id) === id)
  }

  /**
   * Raises the epoch, after which the leader refuses the entries of all earlier producers. A producer that only renews
   * an expired registration keeps its epoch, because its entries already carry that epoch.
   */
  #makeExclusive(id: string, isRenewal: boolean): boolean {
    if (!isRenewal && !this.#set(writerEpochRegister, String(this.#epoch + 1))) return false
    this.#active.clear()
    if (this.#partition.registers.get(lapsedRegister) && !this.#set(lapsedRegister, '')) return false
    return this.#set(exclusiveRegister, id)
  }

  get #epoch(): number {
    return writerEpochIn(this.#partition.registers.get(writerEpochRegister))
  }

  get #exclusive(): string {
    return Buffer.from(this.#partition.registers.get(exclusiveRegister)?.value ?? []).toString()
  }

  #set(name: string, text: string, { isNeeded = true } = {}): boolean {
    const { registers } = this.#partition
    const request = { name, expect: registers.get(name)?.version ?? 0, value: Buffer.from(text) }
    if (!this.#partition.setRegister(request, () => undefined)) return false
    return text === '' || !isNeeded || registers.get(name) !== undefined || refuse('full')
  }
}
