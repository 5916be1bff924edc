/** Prints the plan of a migration, reports its progress, and says when it is safe to switch. */
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from '../../node/base/async.ts'
import { expecting } from '../../node/base/tasks.ts'
import { countOf, note, table, tell, write, writeJson } from '../output.ts'
import type { Migration, Plan, Progress, Setting } from './migration.ts'

export interface RunOptions {
  json?: boolean
  dryRun?: boolean
  untilSafe?: boolean
}

const progressMs = 1_000
/** A message that a publisher has just sent may not be counted yet, so one answer is not enough. */
const safeAnswers = 3
/** An unchanged report is repeated after this many answers. */
const repeatAnswers = 30
const differencesShownMax = 50
/** An outage gives each queue the same obstacle. */
const obstaclesShownMax = 3

export async function migrate(migration: Migration, setting: Setting, options: RunOptions, stop: AbortSignal) {
  const plan = await migration.plan()
  setting.requireChosen()
  await (options.json ? writeJson({ plan }) : write(planText(plan, setting)))
  if (options.dryRun) return
  if (stop.aborted) throw new Error('stopped before anything was done')
  await migration.create()
  const done = new AbortController()
  const ending = AbortSignal.any([stop, done.signal])
  const watching = watch(migration, setting, options, ending).finally(() => done.abort())
  const copying = migration.copy(ending).finally(() => done.abort())
  await Promise.allSettled([watching, copying])
  await copying
  const isSafe = await watching
  if (options.untilSafe && !isSafe) throw new Error('stopped before it was safe to switch: run the command again')
}

function planText({ creates, copies, skips }: Plan, { source, destination }: Setting): string {
  const total = copies.reduce((sum, { messages }) => sum + messages, 0)
  const rows = [
    ...creates.map(({ kind, name }) => ['create', `${kind} ${name}`, '']),
    ...copies.map(({ name, messages }) => ['copy', name, countOf(messages, 'message')]),
    ...skips.map(({ what, why }) => ['note', what, why]),
  ]
  const summary = `create ${countOf(creates.length, 'object')}, and copy about ${countOf(total, 'message')}`
  return `${table(['STEP', 'OBJECT', 'DETAILS'], rows)}\nFrom ${source.name} to ${destination.name}: ${summary}.\n`
}

/** Resolves with whether it was safe to switch at the last answer. */
async function watch(migration: Migration, setting: Setting, options: RunOptions, stop: AbortSignal): Promise<boolean> {
  const state = { quiet: 0, copied: 0, line: '', repeats: 0 }
  while (!stop.aborted) {
    const progress = await raceSignal(migration.progress(), stop).catch((error: Error): Progress => {
      return { copied: state.copied, left: Number.NaN, obstacles: [error.message] }
    })
    if (stop.aborted) break
    const isQuiet = progress.left === 0 && progress.obstacles.length === 0 && progress.copied === state.copied
    state.quiet = isQuiet ? state.quiet + 1 : 0
    state.copied = progress.copied
    const isSafe = state.quiet >= safeAnswers
    const line = progressText(progress, isSafe, setting)
    state.repeats = line === state.line ? state.repeats + 1 : 0
    state.line = line
    if (state.repeats % repeatAnswers === 0) {
      if (options.json) await writeJson({ ...progress, isSafe })
      else if (isSafe) await write(`${line}\n`)
      else note(line)
    }
    if (isSafe && options.untilSafe) break
    await sleep(progressMs, undefined, { signal: stop }).catch(expecting('AbortError'))
  }
  return state.quiet >= safeAnswers
}

function progressText(
  { copied, left, obstacles }: Progress,
  isSafe: boolean,
  { source, destination }: Setting,
): string {
  const count = `copied ${countOf(copied, 'message')}`
  const caveat = `Keep this command running while publishers use ${source.name}.`
  if (isSafe)
    return `${count}. Safe to switch: ${destination.name} has all that ${source.name} has got so far. ${caveat}`
  const shown = obstacles.slice(0, obstaclesShownMax)
  if (obstacles.length > shown.length) shown.push(`and ${obstacles.length - shown.length} more`)
  return [Number.isNaN(left) ? count : `${count}, ${left} left`, ...shown].join('; ')
}

/** Sets the exit code to 1 if the ends differ. */
export async function verify(migration: Migration, setting: Setting, { json }: RunOptions): Promise<void> {
  const verification = await migration.verify()
  setting.requireChosen()
  const { messages, differences } = verification
  if (differences.length > 0) process.exitCode = 1
  if (json) return writeJson(verification)
  const rows = differences.slice(0, differencesShownMax).map(({ name, what }) => [name, what])
  if (rows.length > 0) await write(table(['OBJECT', 'DIFFERENCE'], rows))
  tell(`compared ${countOf(messages, 'message')}, and found ${countOf(differences.length, 'difference')}`)
}
