/**
 * Refuses values that do not fit the schema that a topic, queue or log requires. The registry entry `schema/NAME` marks
 * such a name. Only the paths on which clients send values ask the gate, so dead letters and Grapevine's own records
 * are never refused. The code that reads schemas, in `schema/`, is loaded when the first value needs it.
 */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { unpackContent } from '../../base/message/overflow.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { Headers, TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import { type EntryKind, invalidName } from '../../cluster/registry/kind.ts'
import type { Registry, RegistrySync } from '../../cluster/registry/registry.ts'
import type { View } from '../../cluster/registry/view.ts'

const prefix = 'schema/'

/** The value of an entry is the subject, which the stored name does not reveal if it is a hash. */
export const requiredSchemaKind: EntryKind = {
  prefix,
  isRemoval: (value) => value === '',
  problemOf: (path) => (isTopicName(path) ? undefined : invalidName),
}

export interface Violation {
  /** Empty if the value as a whole is at fault. */
  readonly field: string
  readonly reason: string
}

/** Judges the values of one namespace. `version` is given if the sender has named the version of its value. */
export interface SchemaJudge {
  /** Returns false if the value does not fit, but also if the answer must wait, for example for a schema. */
  fitsNow(subject: string, value: Uint8Array, version?: number): boolean
  violationOf(subject: string, value: Uint8Array, version?: number): Promise<Violation | undefined>
}

export interface SchemaGateOptions extends Pick<RegistrySync, 'tell'> {
  readonly view: Pick<View, 'current'>
  readonly registry: Registry
  judgeOf(namespace: string): Promise<SchemaJudge>
}

export class SchemaGate {
  readonly #options: SchemaGateOptions
  /** The subject of each stored name that requires a schema. */
  readonly #subjects = new Map<string, string>()
  readonly #judges = new Map<string, SchemaJudge>()
  /** For each name, the end of the line of values that wait for their verdicts. */
  readonly #lines = new Map<string, Promise<unknown>>()
  #waitingBytes = 0

  constructor(options: SchemaGateOptions) {
    this.#options = options
    for (const name of options.registry.names(prefix)) this.onEntry(name)
  }

  get required(): ReadonlyMap<string, string> {
    return this.#subjects
  }

  onEntry(name: string): void {
    if (!name.startsWith(prefix)) return
    const subject = this.#options.registry.get(name)?.value
    if (subject) this.#subjects.set(name.slice(prefix.length), subject)
    else this.#subjects.delete(name.slice(prefix.length))
  }

  /** An empty subject ends the requirement. Rejects with `RegistryFull`. */
  async require(name: TopicName, subject: string): Promise<void> {
    const { registry, tell, view } = this.#options
    await view.current()
    await tell(await registry.put(`${prefix}${name}`, subject))
  }

  /** Whether values for this name must go through `pass` or `check`. */
  guards(name: string): boolean {
    return this.#subjects.size + this.#lines.size > 0 && (this.#subjects.has(name) || this.#lines.has(name))
  }

  /**
   * Returns undefined if the value may be stored under all of the names. Otherwise returns a promise, which rejects
   * with `SchemaViolation` unless the value turns out to fit. The value must not change meanwhile.
   */
  check(names: readonly string[], value: Uint8Array, headers?: Headers, version?: number): Promise<void> | undefined {
    const body = headers === undefined ? value : unpackContent({ value, headers }).value
    const open = names.filter((name) => {
      const subject = this.#subjects.get(name)
      return subject !== undefined && this.#judges.get(namespaceOf(name))?.fitsNow(subject, body, version) !== true
    })
    return open.length === 0 ? undefined : this.#judge(open, body, version)
  }

  /** Like `check`, for the values of one name. A null value deletes a key, and always passes. */
  checkAll(
    name: string,
    values: readonly (Uint8Array | null)[],
    version?: number,
    first = 0,
  ): Promise<void> | undefined {
    for (let at = first; at < values.length; at++) {
      const value = values[at]
      const checking = value ? this.check([name], value, undefined, version) : undefined
      if (checking !== undefined) return checking.then(() => this.checkAll(name, values, version, at + 1))
    }
    return undefined
  }

  /**
   * Calls `store` if the values pass `check`. The calls for one `line` keep their order, although a verdict may have to
   * wait. `size` is the size of the values, which must be copies. Throws `QueueFull` if too many values are waiting.
   */
  pass<R>(line: string, size: number, check: () => Promise<void> | undefined, store: () => Promise<R>): Promise<R> {
    const [before, limitBytes] = [this.#lines.get(line), limits.publishQueueBytesMax]
    if (before !== undefined && this.#waitingBytes > limitBytes)
      throw new GrapevineError('QueueFull', 'too many values wait for their schemas: await them', { limitBytes })
    const checking = check()
    if (checking === undefined && before === undefined) return store()
    const bytes = size + limits.clientEntryBytes
    this.#waitingBytes += bytes
    const started = Promise.allSettled([checking, before]).then(([verdict]) => {
      this.#waitingBytes -= bytes
      if (this.#lines.get(line) === end) this.#lines.delete(line)
      if (verdict.status === 'rejected') throw verdict.reason
      // Wrapped, so that the line does not wait for the confirmation.
      return { stored: store() }
    })
    const end: Promise<unknown> = started.catch(awaitedElsewhere)
    this.#lines.set(line, end)
    return started.then(({ stored }) => stored)
  }

  async #judge(names: readonly string[], value: Uint8Array, version: number | undefined): Promise<void> {
    for (const stored of names) {
      const [namespace, name, subject] = [namespaceOf(stored), nameOf(stored), this.#subjects.get(stored)]
      const judge = await this.#options.judgeOf(namespace)
      this.#judges.set(namespace, judge)
      const violation = subject === undefined ? undefined : await judge.violationOf(subject, value, version)
      if (violation === undefined) continue
      const { field, reason } = violation
      const sentence = `${field === '' ? 'the value' : `field ${field}`} ${reason}: ${name} accepts only values that fit the schema ${subject}`
      throw new GrapevineError('SchemaViolation', sentence, { name, field, reason })
    }
  }
}
