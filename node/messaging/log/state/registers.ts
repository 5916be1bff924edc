/**
 * A register is a small named value that a partition stores beside its records, such as the progress of a group. It is
 * changed by compare-and-set. Each change is committed like a record, but has no offset. This file does no IO.
 */

import { plain } from '../../../base/wire/bytes.ts'

export interface Register {
  /** The version of the last change. All registers of a partition share one increasing version counter. */
  readonly version: number
  /** Never empty, because writing an empty value deletes the register. */
  readonly value: Uint8Array
}

export interface RegisterChange extends Register {
  readonly name: string
}

export class Registers {
  readonly #committed = new Map<string, Register>()
  #committedVersion = 0
  /** The register that the last committed change has set or deleted. */
  #committedName = ''
  /** The uncommitted changes, oldest first. */
  #changes: RegisterChange[] = []

  /** The number of committed registers. */
  get size(): number {
    return this.#committed.size
  }

  /** The version of the newest change, which may be uncommitted. */
  get version(): number {
    return this.#last
  }

  /** Returns the newest value of a register, including uncommitted changes. */
  get(name: string): Register | undefined {
    for (let at = this.#changes.length - 1; at >= 0; at--) {
      const change = this.#changes[at] as RegisterChange
      if (change.name === name) return change.value.length > 0 ? change : undefined
    }
    return this.#committed.get(name)
  }

  committed(name: string): Register | undefined {
    return this.#committed.get(name)
  }

  committedNames(): Iterable<string> {
    return this.#committed.keys()
  }

  /** The names of the committed registers and of those with uncommitted changes. A name can occur several times. */
  *names(): Generator<string> {
    yield* this.#committed.keys()
    for (const { name } of this.#changes) yield name
  }

  /** Returns the changes that rebuild the committed registers and the version counter, ordered by version. */
  committedChanges(): RegisterChange[] {
    const changes = [...this.#committed].map(([name, register]) => ({ name, ...register }))
    const [name, version] = [this.#committedName, this.#committedVersion]
    if (version > 0 && !this.#committed.has(name)) changes.push({ name, version, value: new Uint8Array(0) })
    return changes.sort((a, b) => a.version - b.version)
  }

  /** Adds an uncommitted change and returns it. The caller must write it into a batch, and must not modify `value`. */
  set(name: string, value: Uint8Array): RegisterChange {
    const change = { name, value: plain(value), version: this.#last + 1 }
    this.#changes.push(change)
    return change
  }

  /** Adds the register changes from an uncommitted batch. Any change that is already known is skipped. */
  add(changes: readonly RegisterChange[]): void {
    this.#changes.push(...changes.filter(({ version }) => version > this.#last))
  }

  /** Applies the register changes from a committed batch. Any change that has already been applied is skipped. */
  commit(changes: readonly RegisterChange[]): void {
    for (const { name, version, value } of changes) {
      if (version <= this.#committedVersion) continue
      this.#committedVersion = version
      this.#committedName = name
      if (value.length > 0) this.#committed.set(name, { version, value: withLittleMemory(value) })
      else this.#committed.delete(name)
    }
    if (this.#changes.length > 0)
      this.#changes = this.#changes.filter(({ version }) => version > this.#committedVersion)
  }

  /** Discards all uncommitted changes. */
  rollBack(): void {
    this.#changes = []
  }

  get #last(): number {
    return this.#changes.at(-1)?.version ?? this.#committedVersion
  }
}

/** An allocation costs about as much memory as this many bytes of a batch. */
const spareBytesMax = 1024

/** Copies a value that shares a large buffer, which it would keep in memory. */
function withLittleMemory(value: Uint8Array): Uint8Array {
  return value.buffer.byteLength > value.length + spareBytesMax ? new Uint8Array(value) : value
}
