/**
 * Finds the schema of a value, and checks or decodes the value with it. See docs/concepts/schemas.md, "Requiring a
 * schema".
 */
import { limits } from '../../base/limits.ts'
import type { Headers } from '../../base/types.ts'
import { buffer } from '../../base/wire/bytes.ts'
import { framedIdOf, framingBytes, schemaVersionHeader } from '../../base/wire/schema.ts'
import type { SchemaJudge, Violation } from '../topic/schema-gate.ts'
import type { Version } from './catalog.ts'
import { Budget, type Compiled, jsonIn, Misfit, TooComplex } from './compiled.ts'
import type { Compiler } from './compiler.ts'
import type { Journal } from './journal.ts'

/** One way to read a value. */
interface Attempt {
  readonly version: Version
  readonly isFramed: boolean
}

import { isError } from '../../base/errors.ts'
import { expecting } from '../../base/tasks.ts'
import type { Rivals } from './rivals.ts'

export interface ValuesParts {
  /** Decides about JSON for an Avro or Protobuf schema, if the subject has no setting for that. */
  toleratesJson(): boolean
  /** Resolves in a later turn of the event loop. */
  pause(): Promise<void>
}

export class Values implements SchemaJudge {
  readonly #journal: Journal
  readonly #rivals: Rivals
  readonly #compiler: Compiler
  readonly #parts: ValuesParts
  /** The steps since the last pause that the sizes of the values do not account for. */
  #excessSteps = 0
  #pausing: Promise<void> | undefined

  constructor(journal: Journal, rivals: Rivals, compiler: Compiler, parts: ValuesParts) {
    this.#journal = journal
    this.#rivals = rivals
    this.#compiler = compiler
    this.#parts = parts
  }

  fitsNow(subject: string, value: Uint8Array, named?: number): boolean {
    if (this.#mustPause) return false
    const budget = new Budget()
    return this.#attemptsFor(subject, value, named).some((attempt) => {
      const compiled = this.#compiler.cached(attempt.version)
      return compiled !== undefined && this.#misfitOf(compiled, value, attempt, budget) === undefined
    })
  }

  async violationOf(subject: string, value: Uint8Array, named?: number): Promise<Violation | undefined> {
    if (this.#mustPause) {
      while (this.#mustPause) await this.#pause()
      if (this.fitsNow(subject, value, named)) return undefined
    }
    // Another peer may just have registered the version that this value fits.
    const isConfirmed = await this.#journal.refresh()
    const violation = await this.#violationOf(subject, value, named)
    if (violation === undefined || isConfirmed || violation.field !== '') return violation
    await this.#journal.confirm()
    return this.#violationOf(subject, value, named)
  }

  /** Returns the value as JSON text, or null if it names no known schema or does not fit that schema. */
  async decode(subject: string, value: Uint8Array, headers: Headers = {}): Promise<string | null> {
    const { catalog } = this.#journal
    const named = headers[schemaVersionHeader]
    const version = named ? catalog.find(subject, Number(named) + 1) : await this.#framedIn(subject, value)
    if (version === undefined) return null
    const compiled = await this.#compiler.of(version, catalog)
    const payload = buffer(value).subarray(named ? 0 : framingBytes)
    while (this.#mustPause) await this.#pause()
    const budget = new Budget()
    try {
      const decoded = compiled.read(payload, budget, !named)
      // The text of a JSON value is kept, so that long numbers keep their digits.
      const isJson = version.format === 'json' || compiled.kind === 'Pulsar JSON'
      return isJson ? payload.toString().replace(/[\r\n]+/g, ' ') : JSON.stringify(decoded)
    } catch (error) {
      asMisfit(error)
      return null
    } finally {
      this.#count(budget.steps, value)
    }
  }

  /**
   * Returns the version that a value's framing names. Other binary data can begin like the framing, so a value must fit
   * a version that does not belong to `subject`.
   */
  async writerOf(subject: string, value: Uint8Array): Promise<Version | undefined> {
    const version = await this.#framedIn(subject, value)
    if (version === undefined) return undefined
    const isSame = (each: Version): boolean => each.subject === subject && each.print === version.print
    const own = [version, ...this.#journal.catalog.withId(version.id)].find(isSame)
    return own ?? ((await this.decode(subject, value)) === null ? undefined : version)
  }

  async #framedIn(subject: string, value: Uint8Array): Promise<Version | undefined> {
    const id = framedIdOf(value) ?? -1
    const own = this.#journal.catalog.withId(id)
    if (!this.#rivals.exist) return own[0]
    const isAmbiguous = (error: unknown) => isError(error, 'SchemaRefused')
    return (await this.#rivals.resolve(id, own, subject).catch(expecting(isAmbiguous)))?.[0]
  }

  get #mustPause(): boolean {
    return this.#excessSteps > limits.schemaTurnSteps
  }

  /** All waiting values share one pause, so each must check `#mustPause` again afterwards. */
  #pause(): Promise<void> {
    this.#pausing ??= this.#parts.pause().finally(() => {
      this.#pausing = undefined
      this.#excessSteps = 0
    })
    return this.#pausing
  }

  #count(steps: number, value: Uint8Array): void {
    this.#excessSteps += Math.max(0, steps - limits.schemaByteSteps * value.length)
  }

  async #violationOf(subject: string, value: Uint8Array, named: number | undefined): Promise<Violation | undefined> {
    const { catalog } = this.#journal
    const attempts = this.#attemptsFor(subject, value, named)
    const budget = new Budget()
    let first: Violation | undefined
    for (const attempt of attempts) {
      const compiled = await this.#compiler.of(attempt.version, catalog)
      while (this.#mustPause) await this.#pause()
      const misfit = this.#misfitOf(compiled, value, attempt, budget)
      if (misfit === undefined) return undefined
      first ??= { field: misfit.field, reason: misfit.reason }
    }
    const id = framedIdOf(value)
    if (named === undefined && id !== undefined && id <= catalog.lastId && id > 0 && !attempts[0]?.isFramed)
      return { field: '', reason: `names the schema with the id ${id}, which is not a version of the subject` }
    return first ?? { field: '', reason: named === undefined ? 'has no schema to fit' : 'names an unknown version' }
  }

  /** A value that names its version must fit that version. Any other value may fit one of the newest versions. */
  #attemptsFor(subject: string, value: Uint8Array, named: number | undefined): Attempt[] {
    const { catalog } = this.#journal
    if (named !== undefined) {
      const version = catalog.find(subject, named)
      return version === undefined || version.isDeleted ? [] : [{ version, isFramed: false }]
    }
    const framed = catalog.withId(framedIdOf(value) ?? -1).find((each) => each.subject === subject && !each.isDeleted)
    if (framed !== undefined) return [{ version: framed, isFramed: true }]
    const attempts: Attempt[] = []
    const all = catalog.subjects.get(subject) ?? []
    for (let at = all.length - 1; at >= 0 && attempts.length < limits.schemaVersionsTriedMax; at--) {
      const version = all[at] as Version
      if (!version.isDeleted) attempts.push({ version, isFramed: false })
    }
    return attempts
  }

  #misfitOf(compiled: Compiled, value: Uint8Array, { version, isFramed }: Attempt, budget: Budget): Misfit | undefined {
    const [bytes, before] = [buffer(value), budget.steps]
    try {
      const json = isFramed || compiled.checkJson === undefined ? undefined : parsed(bytes)
      if (json === undefined) compiled.read(bytes.subarray(isFramed ? framingBytes : 0), budget, isFramed)
      else if (typeof json === 'object' || !isReadable(compiled, bytes, budget)) {
        compiled.checkJson?.(json, budget)
        const choice = this.#journal.catalog.settings.get(version.subject)?.json
        if (choice === undefined ? !this.#parts.toleratesJson() : choice === 'refuse')
          return new Misfit(`is JSON, which consumers of ${compiled.kind} cannot decode`)
      }
      return undefined
    } catch (error) {
      return asMisfit(error)
    } finally {
      this.#count(budget.steps - before, value)
    }
  }
}

/** A short binary value can look like a number in JSON. */
function isReadable(compiled: Compiled, bytes: Buffer, budget: Budget): boolean {
  try {
    compiled.read(bytes, budget)
    return true
  } catch {
    // The caller then judges the value as JSON, and reports that verdict.
    return false
  }
}

/** Returns undefined if the bytes are not JSON. The first character spares most binary values the cost of an error. */
function parsed(bytes: Buffer): unknown {
  try {
    return /^\s*(\{\s*["}]|[["\d-]|true|false|null|$)/.test(bytes.toString('latin1', 0, 64)) ? jsonIn(bytes) : undefined
  } catch {
    // The caller then judges the value as binary, and reports that verdict.
    return undefined
  }
}

/** Throws the error again if it is a programming mistake. */
function asMisfit(error: unknown): Misfit {
  if (error instanceof Misfit) return error
  if (error instanceof TooComplex) return new Misfit(`is too complex: ${error.message}`)
  if (error instanceof RangeError) return new Misfit('nests too deeply')
  throw error
}
