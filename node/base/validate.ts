/** Validates the options and arguments that callers pass. Each failure is an `InvalidOption` that names the culprit. */
import { z } from 'zod'
import { type GrapevineError, optionError } from './errors.ts'
import { limits } from './limits.ts'
import type { PublishOptions } from './types.ts'
import { isOpaque, shown, shownWhole, withoutSecrets } from './wire/given.ts'

interface CheckContext {
  /** The name of the option that contains the checked options, such as `retention`. */
  parent?: string
  /** If true, error messages do not quote the given value. Set it if any of the options can be a secret. */
  hidesValues?: boolean
}

/**
 * Validates `options` and returns them with defaults applied. Error messages quote the text from the schema's
 * `.describe('takes …')`. Put that call last in the schema, because a later `.default()` drops the description.
 */
export function checkOptions<S extends z.ZodRawShape>(
  known: z.ZodObject<S>,
  options: object,
  { parent, hidesValues = false }: CheckContext = {},
): z.output<z.ZodObject<S>> {
  const parsed = known.safeParse(options)
  if (parsed.success) return parsed.data
  const [issue] = parsed.error.issues
  const isUnknown = issue?.code === 'unrecognized_keys'
  const option = String((isUnknown ? issue.keys : issue?.path)?.[0] ?? 'options')
  const name = parent === undefined ? option : `${parent}.${option}`
  if (isUnknown) throw invalidOption(name, `is not known: the valid options are ${Object.keys(known.shape).join(', ')}`)
  const field = known.shape[option]
  const takes = (field && z.globalRegistry.get(field)?.description) ?? issue?.message
  const given = (options as Record<string, unknown>)[option]
  throw invalidOption(name, hidesValues ? `${takes}` : `is ${shownWhole(given)}: it ${takes}`)
}

export function invalidOption(option: string, problem: string): GrapevineError<'InvalidOption'> {
  return optionError(option, `option \`${option}\` ${withoutSecrets(problem)}`)
}

export function invalidArgument(option: string, given: unknown, wanted: string): GrapevineError<'InvalidOption'> {
  return optionError(option, `${option} is ${shown(given)}: it must be ${wanted}`)
}

/** Pass `'unlimited'` to allow `Infinity` too, as consumers do. */
export function checkConcurrency(given: unknown, unlimited?: 'unlimited'): void {
  if (Number.isSafeInteger(given) && isBetween(given, 1, limits.groupConcurrencyMax)) return
  if (unlimited !== undefined && given === Number.POSITIVE_INFINITY) return
  throw invalidArgument('concurrency', given, `a whole number from 1 to ${limits.groupConcurrencyMax}`)
}

/** Checks for a method instead of using `instanceof`, because some test runners have their own `AbortSignal` class. */
export function checkSignal(given: AbortSignal | undefined): void {
  if (given === undefined || typeof given?.addEventListener === 'function') return
  throw invalidArgument('signal', given, 'an AbortSignal')
}

export function checkFunction(option: string, given: unknown): void {
  if (typeof given !== 'function') throw invalidArgument(option, given, 'a function')
}

export function checkExtension(ms: unknown): void {
  if (isBetween(ms, 1, limits.groupExtendMsMax)) return
  throw invalidArgument('ms', ms, `a time in ms from 1 to ${limits.groupExtendMsMax} (12 hours)`)
}

function isBetween(given: unknown, least: number, most: number): boolean {
  return typeof given === 'number' && given >= least && given <= most
}

const names = {
  topic: ['codec'],
  publish: ['key', 'headers', 'confirm', 'timeoutMs'],
  publishMany: ['confirm', 'timeoutMs', 'onProgress'],
  subscribe: ['name', 'from', 'signal', 'where'],
  consume: ['concurrency', 'signal', 'where'],
  consumeAll: ['concurrency', 'signal'],
  respond: ['concurrency'],
  browse: ['max'],
  browseQueue: ['max', 'where'],
  redrive: ['max', 'ids'],
  redriveQueue: ['max', 'to', 'ids'],
  purge: ['keepInFlight'],
  drain: ['timeoutMs'],
  mesh: ['timeoutMs'],
  inventory: ['namespace'],
  nack: ['delayMs'],
  schemas: ['namespace'],
  subjects: ['codec', 'namespace'],
  publishSubject: ['headers', 'retain', 'expiresMs'],
  subscribeSubjects: ['name', 'where', 'retained', 'signal'],
  bindSubjects: ['where'],
}

const internalNames: Partial<Record<keyof typeof names, string[]>> = {
  subscribe: ['keepsOffsets', 'points', 'marksEnd'],
}

export function checkNames(what: keyof typeof names, options: object): void {
  checkObject('options', options)
  const known = names[what]
  for (const option in options) {
    if (known.includes(option) || internalNames[what]?.includes(option)) continue
    throw optionError(option, `option \`${option}\` is not known: the valid options are ${known.join(', ')}`)
  }
}

export function checkObject(option: string, given: object): void {
  if (typeof given === 'object' && given !== null && !isOpaque(given)) return
  throw optionError(option, `${option} is ${shown(given)}: give it as a plain object`)
}

export function checkValues(values: unknown): void {
  if (typeof values === 'object' && values !== null && (Symbol.iterator in values || Symbol.asyncIterator in values))
    return
  throw optionError('values', `values is ${shown(values)}: publishMany takes an array or another iterable`)
}

export function confirmOptionsOf<D extends number | undefined>(
  { confirm = 'auto', timeoutMs }: PublishOptions,
  usualMs: D,
): { confirm: number | 'auto'; timeoutMs: number | D } {
  if (confirm !== 'auto' && (!Number.isSafeInteger(confirm) || confirm < 0))
    throw invalidArgument('confirm', confirm, "'auto' or the number of other peers to wait for, from 0")
  if (timeoutMs === undefined) return { confirm, timeoutMs: usualMs }
  if (timeoutMs > 0) return { confirm, timeoutMs: Math.min(Number(timeoutMs), 2 ** 31 - 1) }
  throw invalidArgument('timeoutMs', timeoutMs, 'a time in ms above 0')
}

/**
 * Checks that the key and the headers are well-formed strings. UTF-8 encoding replaces every unpaired surrogate with
 * the same character, so two different malformed keys could become equal.
 */
export function checkTexts({ key, headers }: Pick<PublishOptions, 'headers'> & { key?: string | undefined }): void {
  if (key !== undefined && typeof key !== 'string') throw invalidArgument('key', key, 'a string, such as `String(id)`')
  if (key?.isWellFormed() === false) throw malformed('key', `key ${shown(key)}`)
  if (headers === undefined) return
  checkObject('headers', headers)
  for (const [name, value] of Object.entries(headers)) {
    if (typeof value !== 'string')
      throw optionError('headers', `header ${shown(name)} is ${shown(value)}: it must be a string`)
    if (!name.isWellFormed() || !value.isWellFormed()) throw malformed('headers', `header ${shown(name)}`)
  }
}

function malformed(option: string, what: string): GrapevineError<'InvalidOption'> {
  return optionError(option, `${what} has half of a surrogate pair: check whether the string was truncated`)
}

/** Throws `InvalidOption` if the string is not a valid name for a namespace. */
export function checkNamespace(namespace: string): void {
  if (
    typeof namespace !== 'string' ||
    !/^\P{C}+$/u.test(namespace) ||
    Buffer.byteLength(namespace) > limits.routeBytesMax
  )
    throw invalidArgument('namespace', namespace, `a printable text of 1 to ${limits.routeBytesMax} bytes, such as "/"`)
}
