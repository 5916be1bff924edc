/** Describes any value that a caller passed, for use in error messages. Never throws. */
import { types } from 'node:util'

const shownMax = 60

/** Returns a short description, such as `7n`, `"text"`, `null`, `a Map` or `an array`. */
export function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.length > shownMax ? `${value.slice(0, shownMax)}…` : value)
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return String(value)
  const kind = kindOf(value)
  return `${/^[aeio]/i.test(kind) ? 'an' : 'a'} ${kind}`
}

/** Like `shown`, but prints an object with all its fields, such as `{"a":1}`. */
export function shownWhole(value: unknown): string {
  if (typeof value !== 'object' || value === null || isOpaque(value)) return shown(value)
  try {
    return JSON.stringify(value, (_, field) => (typeof field === 'bigint' ? shown(field) : field))
  } catch {
    // The value is circular, or the application's `toJSON` threw.
    return shown(value)
  }
}

function kindOf(value: object): string {
  try {
    if (Array.isArray(value)) return 'array'
    const tag = tagOf(value)
    if (tag !== 'Object') return tag
    const { name } = Object.getPrototypeOf(value)?.constructor ?? Object
    return name === 'Object' || typeof name !== 'string' ? 'object' : name
  } catch {
    // The application's getter or proxy threw.
    return 'object'
  }
}

const open = ['Object', 'Module', 'Array', 'Arguments']

/** Whether the object keeps its contents outside its own fields, as a `Map`, `Promise` or `Headers` does. */
export function isOpaque(value: object): boolean {
  if (Object.getPrototypeOf(value) === Object.prototype) return false
  if (types.isMap(value) || types.isSet(value)) return true
  if (Array.isArray(value) || Object.keys(value).length > 0) return false
  return !open.includes(tagOf(value)) || Symbol.iterator in value
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}

/** Hides invites and the passwords of URLs, which reach error messages when a user puts them in the wrong place. */
export function withoutSecrets(text: string): string {
  return text.replace(/(gv\d-|eyJhIjpb)[\w-]{16,}/gi, '$1…').replace(/(:\/\/[^\s/:@]{0,255}:)\S{1,1024}@/g, '$1…@')
}
