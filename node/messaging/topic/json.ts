/**
 * Serialises values as JSON without the silent data loss of `JSON.stringify`, which turns a `Map` into `{}`. Typed
 * arrays become arrays, and errors keep their name and message. `NaN` and invalid dates become `null`, as usual.
 */
import { types } from 'node:util'
import { isOpaque, shown } from '../../base/wire/given.ts'

/** Returns undefined if the value has no JSON form. Throws on data that would be lost, on cycles and on a `BigInt`. */
export function jsonTextOf(value: unknown): string | undefined {
  // Stringify first, because that detects cycles. Only non-plain values need the second, slower pass with a replacer.
  const text = JSON.stringify(value)
  // `isPlain` takes 0.1 times as long as `JSON.stringify`, and the full check 1.5 times.
  return isPlain(value) ? text : JSON.stringify(value, checked)
}

function isPlain(value: unknown): boolean {
  if (typeof value === 'function') return false
  if (typeof value !== 'object' || value === null) return true
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) if (!isPlain(value[i])) return false
    return true
  }
  const prototype = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null) {
    if (types.isDate(value) || Buffer.isBuffer(value)) return true
    if (!hasFields(value)) return false
  }
  for (const name in value) if (!isPlain((value as Record<string, unknown>)[name])) return false
  return true
}

function hasFields(value: object): boolean {
  if ('toJSON' in value || types.isNativeError(value) || ArrayBuffer.isView(value)) return false
  return !isOpaque(value) && Object.keys(value).length > 0
}

/** The replacer for `JSON.stringify`. It receives each value after any `toJSON` has been applied. */
function checked(name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || types.isBoxedPrimitive(value)) return value
  if (types.isNativeError(value)) return Object.assign({ name: value.name, message: value.message }, value)
  if (ArrayBuffer.isView(value) && !types.isDataView(value)) return Array.from(value as Uint8Array)
  if (isOpaque(value) || hasOnlyGetters(value)) throw lost(name, value, insteadOf(value))
  return value
}

/** Whether the object exposes its data only through class getters. `JSON.stringify` would turn it into `{}`. */
function hasOnlyGetters(value: object): boolean {
  if (Object.keys(value).length > 0) return false
  for (let at = Object.getPrototypeOf(value); at !== null; at = Object.getPrototypeOf(at)) {
    // Stop at `Object.prototype`, whose `__proto__` getter does not count.
    if (Object.getPrototypeOf(at) === null) return false
    if (Object.values(Object.getOwnPropertyDescriptors(at)).some(({ get }) => get !== undefined)) return true
  }
  return false
}

function insteadOf(value: object): string {
  if (types.isPromise(value)) return 'what it resolves with'
  if (types.isSet(value)) return '`[...set]`'
  if (types.isAnyArrayBuffer(value) || types.isDataView(value)) return 'a `Uint8Array` of it'
  if ('entries' in value) return '`Object.fromEntries(…)` of it'
  return 'a plain object, or give its class a `toJSON`'
}

function lost(name: string, value: unknown, instead: string): Error {
  const where = name === '' ? 'it' : `its field ${JSON.stringify(name)}`
  return new TypeError(`${where} is ${shown(value)}, which would be lost: publish ${instead}`)
}
