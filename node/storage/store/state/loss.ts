/**
 * Remembers that the state database was rebuilt, until the peer has made up for the loss. Each rebuild keeps the
 * damaged files and a report in a directory of its own.
 */
import { limits } from '../../../base/limits.ts'
import type { Disk, StateDb } from '../../../base/ports.ts'
import type { StatePart } from '../../../base/types.ts'
import { jsonOf } from '../../../base/wire/json.ts'
import { writeText } from '../folder.ts'
import type { Fact } from './mark.ts'

export const lossKey = 'state-loss'
const keptFolder = 'state-damaged'

export interface StateLoss {
  readonly lost: readonly StatePart[]
  /** The directory with the damaged files, relative to the data directory. */
  readonly keptIn: string
  /** The facts at the time of the loss. Undefined if the mark was lost too. */
  readonly facts?: readonly Fact[] | undefined
}

const meanings: Record<StatePart, string> = {
  settings: 'settings (of queues, topics, logs, bindings, users or members)',
  votes: 'votes',
  snapshots: 'snapshots of logs',
  secrets: 'invites or a rotated secret',
  positions: 'positions of subscriptions, or addresses of peers',
}

export function describeLoss({ lost }: StateLoss): string {
  const what = lost.length === 0 ? 'at most its last changes' : `some ${lost.map((part) => meanings[part]).join(', ')}`
  return `The state database (state/) was damaged, and has lost ${what}.`
}

export async function readLoss(state: StateDb): Promise<StateLoss | undefined> {
  return jsonOf<StateLoss>(await state.get(lossKey))
}

/** Returns the directory for the next rebuild, and removes the oldest directories. */
export async function nextKeptFolder(disk: Disk): Promise<string> {
  const numbers = (await disk.list(keptFolder))
    .filter((name) => /^\d{1,9}$/.test(name))
    .map(Number)
    .sort((a, b) => b - a)
  for (const number of numbers.slice(limits.damagedStatesMax - 1)) await disk.remove(`${keptFolder}/${number}`)
  return `${keptFolder}/${(numbers[0] ?? 0) + 1}`
}

export function writeReport(disk: Disk, loss: StateLoss, now: number): Promise<void> {
  return writeText(disk, `${loss.keptIn}/report.txt`, `${new Date(now).toISOString()} ${describeLoss(loss)}\n`)
}

/** An operator accepts a loss by deleting its directory. */
export async function isAccepted(disk: Disk, { keptIn }: StateLoss): Promise<boolean> {
  return (await disk.list(keptIn)).length === 0
}
