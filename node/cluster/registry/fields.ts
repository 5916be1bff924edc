/**
 * Merges concurrent changes of an entry whose value is a JSON object of settings. Beside its whole value, such an entry
 * says when each field last changed. An entry without these times replaces all fields.
 */
import { isDeepStrictEqual } from 'node:util'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { jsonOf } from '../../base/wire/json.ts'
import type { Entry } from './entry.ts'

type Fields = Readonly<Record<string, unknown>>
type Path = readonly string[]
type Change = readonly [time: number, path: Path]

/** The fields in `changes` were set or removed at their times, and all other fields are as they were at `since`. */
interface History {
  readonly since: number
  readonly changes: readonly Change[]
}

const storedHistory = z.object({
  since: z.number(),
  changes: z.array(z.tuple([z.number(), z.array(z.string()).min(1).max(4)])).max(limits.registryFieldsMax),
})

export interface Revision {
  /** The live entry that is changed. Without one, all fields were absent at `since`. */
  readonly known: Entry | undefined
  readonly since: number
  readonly value: string
  readonly time: number
  /** The fields that hold further settings, each of which changes by itself. They may be JSON texts. */
  readonly maps: readonly string[]
}

/** Returns the history to store with a changed value. */
export function historyOf({ known, since, value, time, maps }: Revision): string {
  const before = known === undefined ? { since, changes: [] } : historyIn(known)
  const paths = differences(fieldsIn(jsonOf(known?.value)), fieldsIn(jsonOf(value)), maps)
  return textOf(before.since, [...before.changes, ...paths.map((path): Change => [time, path])])
}

/**
 * Combines two versions of an entry, so that each field has its latest change. Returns undefined if `newer` has them
 * all. The order of merges does not matter, so all peers arrive at the same value.
 */
export function mergeFields(newer: Entry, older: Entry): Pick<Entry, 'value' | 'history'> | undefined {
  const sideOf = (entry: Entry) => ({ ...historyIn(entry), fields: fieldsIn(jsonOf(entry.value)) })
  const [first, second] = [sideOf(newer), sideOf(older)]
  const { since, fields } = second.since > first.since ? second : first
  const changes = [first, second]
    .flatMap((side) => side.changes.map(([time, path]) => ({ time, path, value: valueAt(side.fields, path) })))
    .filter(({ time }) => time > since)
    .sort((a, b) => a.time - b.time || (`${JSON.stringify(a.value)}` < `${JSON.stringify(b.value)}` ? -1 : 1))
  const value = JSON.stringify(changes.reduce((all, { path, value }) => withValue(all, path, value), fields))
  const times = changes.map(({ time, path }): Change => [time, path])
  const history = textOf(since, times)
  const isSame = history === textOf(first.since, first.changes) && isDeepStrictEqual(jsonOf(value), first.fields)
  return isSame ? undefined : { value, history }
}

function historyIn({ history, time }: Entry): History {
  return jsonOf(history, storedHistory) ?? { since: time, changes: [] }
}

/** Keeps the last change of each field. `changes` is sorted by time. */
function textOf(since: number, changes: readonly Change[]): string {
  const byPath = new Map(changes.map((change) => [JSON.stringify(change[1]), change]))
  const latest = [...byPath].sort(([a, [x]], [b, [y]]) => x - y || (a < b ? -1 : 1)).map(([, change]) => change)
  const forgotten = latest.at(-limits.registryFieldsMax - 1)?.[0] ?? since
  return JSON.stringify({ since: forgotten, changes: latest.filter(([time]) => time > forgotten) })
}

function differences(before: Fields, after: Fields, maps: readonly string[]): Path[] {
  return Object.keys({ ...before, ...after }).flatMap((key) => {
    const [old, now] = [valueAt(before, [key]), valueAt(after, [key])]
    const isMap = maps.includes(key) && (typeof (old ?? now) === 'object' || (isMapText(old) && isMapText(now)))
    if (!isMap) return isDeepStrictEqual(old, now) ? [] : [[key]]
    return differences(fieldsIn(old), fieldsIn(now), maps).map((path) => [key, ...path])
  })
}

function isMapText(value: unknown): boolean {
  return typeof value === 'string' && value.startsWith('{') && jsonOf(value) !== undefined
}

function fieldsIn(given: unknown): Fields {
  const value = isMapText(given) ? jsonOf(given as string) : given
  return typeof value === 'object' && value !== null ? (value as Fields) : {}
}

function valueAt(fields: Fields, [key = '', ...rest]: Path): unknown {
  const value = Object.hasOwn(fields, key) ? fields[key] : undefined
  return rest.length === 0 ? value : valueAt(fieldsIn(value), rest)
}

function withValue(fields: Fields, path: Path, value: unknown): Fields {
  const [key = '', ...rest] = path
  if (isDeepStrictEqual(valueAt(fields, path), value)) return fields
  if (rest.length === 0) return { ...fields, [key]: value }
  const old = valueAt(fields, [key])
  const map = withValue(fieldsIn(old), rest, value)
  return { ...fields, [key]: isMapText(old) ? JSON.stringify(map) : map }
}
