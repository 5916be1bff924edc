/** Parsers for command-line arguments. On invalid input, each throws an error that shows the expected form. */
import { existsSync, statSync } from 'node:fs'
import { InvalidArgumentError } from 'commander'
import { argumentOf } from '../input/text.ts'

const unitMs = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const

const unitBytes = {
  '': 1,
  b: 1,
  kb: 1e3,
  mb: 1e6,
  gb: 1e9,
  tb: 1e12,
  kib: 2 ** 10,
  mib: 2 ** 20,
  gib: 2 ** 30,
  tib: 2 ** 40,
} as const

/** Parses a duration into ms. The result fits a single Node timer, whose maximum is about 24 days. */
export function duration(text: string): number {
  const ms = msOf(text)
  if (ms > 0 && ms < 2 ** 31) return ms
  throw durationError(ms, '7d (at most 24d)')
}

/** Parses a duration of any length into ms. The result may be too long for a single Node timer. */
export function period(text: string): number {
  const ms = msOf(text)
  if (ms > 0 && ms <= Number.MAX_SAFE_INTEGER) return ms
  throw durationError(ms, '730d')
}

/** Like `period`, for a time to wait, which can be zero. */
export function delay(text: string): number {
  return msOf(text) === 0 ? 0 : period(text)
}

function durationError(ms: number, longest: string): InvalidArgumentError {
  const cause = ms === 0 ? 'This time cannot be zero. ' : ''
  return new InvalidArgumentError(`${cause}Give a duration such as 500ms, 30 or 30s, 10m, 2h or ${longest}.`)
}

/** Formats a duration, for example as `7d`. */
export function periodText(ms: number): string {
  const [unit, size] = Object.entries(unitMs).findLast(([, size]) => ms % size === 0) ?? ['ms', 1]
  return `${ms / size}${unit}`
}

/** Parses a retention period. The unit is required, because reading `30` as seconds instead of days would lose data. */
export function age(text: string): number {
  if (isNumber(text)) throw new InvalidArgumentError(`Give the unit as well, such as ${text}d or ${text}h.`)
  return period(text)
}

/** Returns NaN if the text is not a duration. A number without a unit means seconds. */
function msOf(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s|m|h|d|)$/.exec(text)
  return Number(match?.[1]) * unitMs[(match?.[2] || 's') as keyof typeof unitMs]
}

function isNumber(text: string): boolean {
  return /^\d+(?:\.\d+)?$/.test(text)
}

export function size(text: string): number {
  const match = /^(\d+(?:\.\d+)?)((?:[kmgt]i?)?b|)$/i.exec(text)
  const bytes = Math.floor(Number(match?.[1]) * unitBytes[match?.[2]?.toLowerCase() as keyof typeof unitBytes])
  if (bytes > 0 && Number.isSafeInteger(bytes)) return bytes
  throw new InvalidArgumentError('Give a size such as 512MiB, 10GB or a number of bytes.')
}

export const count = whole(0, 'Give a whole number, 0 or more.')
export const atLeastOne = whole(1, 'Give a whole number above 0.')

function whole(least: number, says: string): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (/^\d+$/.test(text) && Number.isSafeInteger(value) && value >= least) return value
    throw new InvalidArgumentError(says)
  }
}

export function start(text: string): 'earliest' | 'latest' | Date {
  if (text === 'earliest' || text === 'latest') return text
  if (isNumber(text))
    throw new InvalidArgumentError(
      `Give ${text}s for ${text} seconds ago. \`sub\` and \`log read\` take an offset with --offset.`,
    )
  if (msOf(text) > 0) return new Date(Math.max(0, Date.now() - period(text)))
  const date = /^\d{4}-\d{2}/.test(text) ? new Date(text) : new Date(Number.NaN)
  if (!Number.isNaN(date.getTime())) return date
  throw new InvalidArgumentError('Give earliest, latest, a duration ago (10m) or a date (2025-01-31T12:00:00Z).')
}

/** Accepts a directory that exists or can be created. */
export function folder(text: string): string {
  if (!existsSync(text) || statSync(text).isDirectory()) return text
  throw new InvalidArgumentError('This is a file, not a directory.')
}

/** Accepts only a directory that exists. Commands that only read use it, so that a typo creates no directory. */
export function knownFolder(text: string): string {
  if (existsSync(text)) return folder(text)
  throw new InvalidArgumentError('There is no such directory.')
}

export function header(given: string, before: Record<string, string> = {}): Record<string, string> {
  const text = argumentOf(given)
  const at = text.indexOf('=')
  if (at > 0) return { ...before, [text.slice(0, at)]: text.slice(at + 1) }
  throw new InvalidArgumentError('Give a header as NAME=VALUE.')
}

/** Collects scopes by role. The last `=` ends the role, because the name of an LDAP group has several. */
export function role(text: string, before: Record<string, string[]> = {}): Record<string, string[]> {
  const [, name, scopes] = /^\s*(\S.*?)\s*=\s*([^=\s][^=]*)$/.exec(text) ?? []
  if (name === undefined || scopes === undefined)
    throw new InvalidArgumentError('Give a role as ROLE=SCOPES, with spaces between the scopes.')
  const known = Object.hasOwn(before, name) ? (before[name] as string[]) : []
  return { ...before, [name]: [...known, ...scopes.trim().split(/\s+/)] }
}

/** Collects passwords by user name. The environment variable may hold several users, one on each line. */
export function user(given: string, before: Record<string, string> = {}): Record<string, string> {
  const lines = given.split(/[\r\n]/).filter((line) => !/^\s*(#|$)/.test(line))
  const users = lines.map((line) => {
    const [name = '', password = ''] = line.split(/:(.*)/).map((part) => part.trim())
    if (name === '' || password === '') throw new InvalidArgumentError('Give a user as NAME:PASSWORD.')
    if (/\s#/.test(password)) throw new InvalidArgumentError('Put a comment on its own line, not after a password.')
    return [name, password]
  })
  return { ...before, ...Object.fromEntries(users) }
}

/** Collects the values of a repeatable option. They are trimmed, because a script may pass a line of a file. */
export function each(text: string, before: string[] = []): string[] {
  return [...before, text.trim()]
}
