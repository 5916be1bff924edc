/**
 * Saves benchmark results together with a description of the machine. Results of different runs are compared only by
 * their ratios between systems, never by their absolute figures.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, release, totalmem, type } from 'node:os'
import { type Compared, type ComparedRatio, ratioText } from './compare.ts'

/** `quick` results are saved separately, because fewer systems and no warm-up give different ratios. */
export type Extent = 'full' | 'quick'

export interface SavedResult extends Compared {
  at: string
  commit: string | undefined
  machine: Machine
}

interface Machine {
  cpu: string
  cores: number
  memoryGiB: number
  system: string
  node: string
}

type Results = Partial<Record<Extent, SavedResult[]>>

/**
 * A ratio has regressed if it is below this fraction of the saved ratio and the confidence intervals do not overlap.
 */
const fallenShare = 0.75
/** Two machines count as different if the speed of the reference system differs by more than this factor. */
const paceShare = 1.5

export function savedResult(compared: Compared): SavedResult {
  return { ...compared, at: new Date().toISOString(), commit: commit(), machine: machine() }
}

function machine(): Machine {
  const all = cpus()
  return {
    cpu: all[0]?.model ?? 'unknown',
    cores: all.length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    system: `${type()} ${release()}`,
    node: process.versions.node,
  }
}

function commit(): string | undefined {
  try {
    const git = (...args: string[]) =>
      execFileSync('git', args, { cwd: import.meta.dirname, encoding: 'utf8', stdio: 'pipe' }).trim()
    // A run changes the results and the manual itself.
    const changes = git('status', '--porcelain', '--untracked-files=no', '--', ':/', ':!kept.json', ':!/docs')
    return `${git('describe', '--always')}${changes === '' ? '' : '-dirty'}`
  } catch {
    // Without git or a repository, the results are saved without a commit.
    return undefined
  }
}

export function readSavedResults(path: string, extent: Extent): SavedResult[] {
  return resultsIn(path)[extent] ?? []
}

function resultsIn(path: string): Results {
  const results: Results | null = JSON.parse(readFileSync(path, 'utf8'))
  if (results === null || !Array.isArray(results.full ?? results.quick))
    throw new Error(`${path} has no results of the benchmark.`)
  return results
}

/** Returns the saved result of this comparison from a similar machine, or else from any other machine. */
export function savedResultOf(results: readonly SavedResult[], now: SavedResult): SavedResult | undefined {
  const named = results.filter((each) => each.name === now.name)
  return named.find((each) => isAlike(each, now)) ?? named[0]
}

/** Saves results, replacing those of the same comparison and machine. Systems not measured now keep their old rows. */
export function saveResults(path: string, extent: Extent, measured: readonly SavedResult[]): void {
  const results: Results = existsSync(path) ? resultsIn(path) : {}
  const old = results[extent] ?? []
  const isOf = (one: SavedResult, other: SavedResult) => one.name === other.name && isAlike(one, other)
  const others = old.filter((before) => !measured.some((now) => isOf(now, before)))
  const news = measured.map((now) => {
    const before = old.find((each) => isOf(now, each))
    return before ? withOthers(now, before) : now
  })
  const placeOf = ({ name, machine }: SavedResult) => `${name} ${machine.cpu}`
  const all = [...others, ...news].sort((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1))
  writeFileSync(path, `${JSON.stringify({ ...results, [extent]: all }, null, 2)}\n`)
}

/** Replaces the full result of the same comparison, whichever machine or commit it came from. */
export function renewResult(path: string, now: SavedResult): SavedResult[] {
  const results = resultsIn(path)
  const full = [...(results.full ?? []).filter(({ name }) => name !== now.name), now]
  writeFileSync(path, `${JSON.stringify({ ...results, full }, null, 2)}\n`)
  return full
}

function withOthers(now: SavedResult, { at, rows, ratios }: SavedResult): SavedResult {
  const isMeasured = (name: string | undefined) => name === undefined || now.rows.some(({ system }) => system === name)
  const more = rows.filter(({ system }) => !isMeasured(system)).map((row) => ({ at, ...row }))
  const moreRatios = ratios.filter(({ of, to }) => !isMeasured(of) || !isMeasured(to)).map((one) => ({ at, ...one }))
  return { ...now, rows: [...now.rows, ...more], ratios: [...now.ratios, ...moreRatios] }
}

export interface Change {
  before: ComparedRatio
  now: ComparedRatio
  /** The new ratio relative to the earlier ratio. Higher is better. */
  share: number
  hasFallen: boolean
}

/**
 * Returns whether two results come from equivalent machines. Only such results are compared, because CPUs have
 * different strengths. Even virtual machines with the same CPU model differ, mainly in the cost of waking a process.
 * The reference system must therefore also be about equally fast on both machines.
 */
export function isAlike(one: SavedResult, other: SavedResult): boolean {
  const major = ({ node }: Machine) => node.split('.')[0]
  const [here, there] = [one.machine, other.machine]
  if (here.cpu !== there.cpu || here.cores !== there.cores || major(here) !== major(there)) return false
  const [pace, otherPace] = [paceOf(one), paceOf(other)]
  if (pace === undefined || otherPace === undefined) return true
  return Math.max(pace / otherPace, otherPace / pace) <= paceShare
}

/** Returns the main figure of the reference system, which is the system that Grapevine is compared with. */
function paceOf({ ratios, rows }: Compared): number | undefined {
  const against = ratios.find(({ to }) => to !== undefined)
  return against && rows.find(({ system }) => system === against.to)?.medians[against.toFigure]
}

export function changesOf(before: Compared, now: Compared): Change[] {
  return now.ratios.flatMap((ratio) => {
    const earlier = before.ratios.find(
      ({ of, figure, to, toFigure }) =>
        of === ratio.of && figure === ratio.figure && to === ratio.to && toFigure === ratio.toFigure,
    )
    if (earlier === undefined) return []
    const share = ratio.better === 'more' ? ratio.median / earlier.median : earlier.median / ratio.median
    const isApart = ratio.better === 'more' ? ratio.high < earlier.low : ratio.low > earlier.high
    return [{ before: earlier, now: ratio, share, hasFallen: share < fallenShare && isApart }]
  })
}

export function changeText({ before, now, share, hasFallen }: Change): string {
  const percent = `${share >= 1 ? '+' : ''}${((share - 1) * 100).toFixed(0)} %`
  return `${ratioText(now)}; was ${before.median.toFixed(2)}: ${percent}${hasFallen ? ' FALLEN' : ''}`
}
