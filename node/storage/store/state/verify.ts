/** Reads the whole state database at a start, and compares it with its head and with the mark. */
import { limits } from '../../../base/limits.ts'
import type { StateLevel, StateRange } from '../../../base/ports.ts'
import { isExpected } from '../../../base/tasks.ts'
import type { StatePart } from '../../../base/types.ts'
import type { Mark } from './mark.ts'
import {
  addWeight,
  type Head,
  headKey,
  jsonIn,
  noDigests,
  partOf,
  sincePrefix,
  stateParts,
  unsealed,
  weightOf,
} from './rows.ts'
import type { Unsettled } from './writer.ts'

type Row = [key: string, value: Uint8Array]

/** `lost` names the parts in which rows are missing or outdated. It can be empty, if only the head was damaged. */
export type Verdict = ({ isIntact: true } & Unsettled) | { isIntact: false; lost: StatePart[] }

const readAhead = { highWaterMarkBytes: 2 ** 20 }
/** A larger value is a piece of a snapshot, whose absence its reader notices. */
const lookedUpBytesMax = 64 * 1024

/** Whether the error shows damage in LevelDB's files. A table that is too short or missing causes an I/O error. */
function isUnreadable(error: unknown): boolean {
  if (isExpected(error, ['LEVEL_CORRUPTION'])) return true
  return isExpected(error, ['LEVEL_IO_ERROR']) && !/too many open files|permission denied/i.test(String(error))
}

export function unlessUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error
}

export async function readHead(level: StateLevel): Promise<Head | undefined> {
  return jsonIn<Head>(headKey, await level.get(headKey).catch(unlessUnreadable))
}

export async function* pagesOf(level: StateLevel, range: StateRange, size: number): AsyncGenerator<Row[]> {
  const rows = level.iterator({ ...range, ...readAhead })
  try {
    for (let page = await rows.nextv(size); page.length > 0; page = await rows.nextv(size)) yield page
  } finally {
    await rows.close()
  }
}

export async function verify(level: StateLevel, head: Head | undefined, mark: Mark | undefined): Promise<Verdict> {
  const [changed, notes] = [new Map<string, number>(), new Set<string>()]
  const digests = noDigests()
  const intact = new Set<string>()
  const scan = async () => {
    let isWhole = true
    for await (const page of pagesOf(level, {}, limits.statePageRows)) {
      isWhole &&= await isFoundByKey(level, page)
      for (const [key, value] of page) {
        if (unsealed(key, value) === undefined) isWhole = false
        else if (key.startsWith(sincePrefix)) {
          notes.add(key)
          for (const [each, weight] of jsonIn<[string, number][]>(key, value) ?? []) changed.set(each, weight)
        } else if (changed.has(key)) intact.add(key)
        else if (key !== headKey) addWeight(digests, key, weightOf(value))
      }
    }
    return isWhole
  }
  const isWhole = (await scan().catch(unlessUnreadable)) === true
  for (const [key, weight] of changed) addWeight(digests, key, weight)
  const isCurrent = head !== undefined && head.seq >= (mark?.seq ?? 0)
  const expected = isCurrent ? head : mark
  // The digests say nothing about the rows that changed after the head.
  const unsure = new Set(isWhole ? [] : [...changed.keys()].filter((key) => !intact.has(key)).map(partOf))
  const lost = stateParts.filter((part) => digests[part] !== expected?.digests[part] || unsure.has(part))
  if (isWhole && isCurrent && lost.length === 0 && !mark?.facts.includes('damage'))
    return { isIntact: true, head, changed, notes }
  return { isIntact: false, lost }
}

/** Damage in a table's index or filter hides a row from a look-up, but not from a scan. */
async function isFoundByKey(level: StateLevel, page: readonly Row[]): Promise<boolean> {
  const rows = page.filter(([, value]) => value.length <= lookedUpBytesMax)
  const found = await level.getMany(rows.map(([key]) => key)).catch(unlessUnreadable)
  return found !== undefined && rows.every(([, value], at) => weightOf(found[at]) === weightOf(value))
}
