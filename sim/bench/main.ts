/** Entry point of `npm run bench`. See docs/reference/performance.md, "Measure it yourself". */
import { appendFileSync, writeFileSync } from 'node:fs'
import { Argument, Command, InvalidArgumentError, Option } from 'commander'
import { readReport } from './breadth/report.ts'
import { type BreadthOptions, runBreadth } from './breadth/run.ts'
import { type Comparison, compare, comparedText } from './compare.ts'
import { comparisonsOf } from './comparison/all.ts'
import { withEarlier } from './comparison/earlier.ts'
import { type CopiesOptions, measureCopies } from './copies.ts'
import { pageOf } from './page.ts'
import {
  changesOf,
  changeText,
  type Extent,
  isAlike,
  readSavedResults,
  renewResult,
  type SavedResult,
  savedResult,
  savedResultOf,
  saveResults,
} from './saved-results.ts'
import { delaySyncs, isUndelayed } from './slow-sync.ts'
import { keptPath, summaryOf, summaryPath } from './summary.ts'
import { roundsOf, sections } from './summary-plan.ts'

/** The maximum number of bytes that all peers together may send per byte delivered. */
const ratioMax = 1.15
const roundsDefault = 7
/** A quick run has two rounds, one for each order of the systems, so that it stays under three minutes. */
const quickRounds = 2
/** A repeated comparison gets this many extra rounds, so that one outlier does not decide the result. */
const againRounds = 3

const onProgress = (line: string) => console.error(line)
const keepNothing = (path: string) => saveResults(path, 'full', [])

function wholeFrom(least: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= least) return Number(text)
    throw new InvalidArgumentError(`Give a whole number from ${least}.`)
  }
}

/** Returns an argument parser that tests a path with `act`, so that a bad path fails before an hour of measuring. */
function pathFor(act: (path: string) => unknown): (path: string) => string {
  return (path) => {
    try {
      act(path)
      return path
    } catch (error) {
      throw new InvalidArgumentError(error instanceof Error ? error.message : String(error))
    }
  }
}

function patternOf(text: string): RegExp {
  try {
    return new RegExp(text)
  } catch (error) {
    throw new InvalidArgumentError(String(error))
  }
}

interface Flags {
  rounds?: number
  only?: string[]
  syncDelay?: number
  quick?: boolean
  json?: boolean
  save?: string
  against?: string
  html?: string
  page?: boolean
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => process.exit(1))

/** Runs the comparisons. Sets exit code 1 if Grapevine misses a target, has become slower, fails, or loses a record. */
async function runAll(names: readonly string[], flags: Flags): Promise<void> {
  const { only, json, against, save, html } = flags
  const extent: Extent = flags.quick ? 'quick' : 'full'
  const earlier = against === undefined ? undefined : readSavedResults(against, extent)
  const rounds = flags.rounds ?? (flags.quick ? quickRounds : roundsDefault)
  const measured: SavedResult[] = []
  const all = await Promise.all(comparisonsOf(extent).map((each) => withEarlier(each, extent)))
  const wanted = all.filter(
    ({ name, systems }) =>
      (names.length === 0 || names.includes(name)) && (only === undefined || systems.some((one) => only.includes(one))),
  )
  if (wanted.length === 0)
    program.error(
      `There is nothing to measure: ${all.map(({ name, systems }) => `${name} has ${systems.join(', ')}`).join('; ')}.`,
    )
  if (flags.syncDelay !== undefined) {
    const undelayed = (only ?? wanted.flatMap(({ systems }) => systems)).find(isUndelayed)
    if (undelayed !== undefined) program.error(`--sync-delay cannot slow ${undelayed}: leave it out with --only.`)
    delaySyncs(flags.syncDelay)
  }
  /**
   * The comparisons to repeat. They run last, because another process may be loading the machine for several minutes.
   */
  const again = new Set<(typeof wanted)[number]>()
  const queue = [...wanted]
  for (const comparison of queue) {
    const measure = (rounds: number) => compare(comparison, { rounds, cold: flags.quick, only, onProgress })
    const isAgain = again.has(comparison)
    const compared = savedResult(await measure(isAgain ? rounds + againRounds : rounds))
    const before = earlier && savedResultOf(earlier, compared)
    if (compared.rows.length === 0) {
      onProgress(`${comparison.name}: nothing was measured`)
      process.exitCode = 1
      continue
    }
    if (!isAgain && before !== undefined && (hasFallen(before, compared) || hasFailed(compared))) {
      onProgress(
        `${comparison.name}: a ratio fell, or something failed; measured once more after the others, in case something else has the machine`,
      )
      again.add(comparison)
      queue.push(comparison)
      continue
    }
    measured.push(compared)
    if (save !== undefined) saveResults(save, extent, measured)
    if (html !== undefined) writeFileSync(html, pageOf(measured))
    console.log(json ? JSON.stringify(compared) : comparedText(compared))
    if (hasFailed(compared)) process.exitCode = 1
    if (earlier === undefined) {
      if (compared.ratios.some(({ met }) => met === false)) process.exitCode = 1
    } else if (before === undefined) onProgress(`${comparison.name}: nothing was kept to compare it with`)
    else {
      for (const change of changesOf(before, compared)) onProgress(`  ${changeText(change)}`)
      if (!isAlike(before, compared))
        onProgress(
          `  what was kept is of another machine (${before.machine.cpu}): it is told, and not held against this one`,
        )
      if (hasFallen(before, compared)) process.exitCode = 1
    }
  }
}

/** Renews the manual's results one section at a time. The other sections stay as they are. */
async function runPage(names: readonly string[], { json }: Flags): Promise<void> {
  const known = sections.map(({ name }) => name)
  if (names.some((name) => !known.includes(name))) program.error(`--page shows only ${known.join(', ')}.`)
  for (const comparison of comparisons.filter(({ name }) => names.length === 0 || names.includes(name))) {
    const section = sections.find(({ name }) => name === comparison.name)
    if (section === undefined) continue
    const plan = roundsOf(section)
    const options = { rounds: Math.max(...Object.values(plan)), roundsOf: plan, only: Object.keys(plan), onProgress }
    const result = savedResult(await compare(await withEarlier(comparison, 'full'), options))
    console.log(json ? JSON.stringify(result) : comparedText(result))
    if (hasFailed(result) || result.skipped.some(({ system }) => system !== 'grapevine-before')) {
      onProgress(`${result.name}: not written to the page, because a system failed or is not installed`)
      process.exitCode = 1
    } else writeFileSync(summaryPath, summaryOf(renewResult(keptPath, result)))
  }
}

/**
 * Returns whether Grapevine lost a record or failed in any round, or another system failed in every round. Lesser
 * failures of other systems only appear in the report.
 */
function hasFailed({ rows }: SavedResult): boolean {
  return rows.some(({ system, figures, lost }) => {
    const isFailed = Object.values(figures).flatMap((rounds) => rounds.map((figure) => figure === null))
    return system.startsWith('grapevine') ? lost !== undefined || isFailed.includes(true) : !isFailed.includes(false)
  })
}

function hasFallen(before: SavedResult, now: SavedResult): boolean {
  return isAlike(before, now) && changesOf(before, now).some((change) => change.hasFallen)
}

const comparisons: Comparison<string>[] = comparisonsOf('full')
const systemNames = [...new Set(comparisons.flatMap(({ systems }) => systems))]
const program = new Command('bench').description('Measure Grapevine on this machine, beside other systems.')
program
  .enablePositionalOptions()
  // Usage errors exit with code 2, because code 1 means a missed target.
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .addArgument(
    new Argument('[comparison...]', 'these (default: all)').choices(comparisons.map(({ name }) => name)).default([]),
  )
  .option(
    '--rounds <n>',
    `in each, every system has one turn (default: ${roundsDefault}, quick ${quickRounds})`,
    wholeFrom(1),
  )
  .addOption(new Option('--only <system...>', 'these systems').choices(systemNames))
  .addOption(
    new Option('--sync-delay <ms>', 'adds this time to each sync, as on a cloud disk')
      .argParser(wholeFrom(1))
      .conflicts(['save', 'against']),
  )
  .option('--quick', 'some comparisons and systems, without a warm-up')
  .option('--save <file>', 'keeps the results, and the machine, in this JSON file', pathFor(keepNothing))
  .option(
    '--against <file>',
    'says what changed since those were kept, and on a machine like theirs fails where a ratio fell by over 25 %',
    pathFor((path) => readSavedResults(path, 'full')),
  )
  .option(
    '--html <file>',
    'writes a page with plots',
    pathFor((path) => appendFileSync(path, '')),
  )
  .option('--json', 'a line of JSON for each comparison')
  .addOption(
    new Option('--page', "writes the manual's benchmark results").conflicts([
      'rounds',
      'only',
      'syncDelay',
      'quick',
      'save',
      'against',
      'html',
    ]),
  )
  .action((names: string[], flags: Flags) => (flags.page ? runPage : runAll)(names, flags))

program
  .command('copies')
  .description(`Bytes that all peers send for each byte of payload delivered: exit 1 above ${ratioMax}.`)
  .option('--peers <n>', 'one publishes, the others subscribe', wholeFrom(2), 8)
  .option('--records <n>', 'how many', wholeFrom(1), 400)
  .option('--bytes <n>', 'random bytes in each', wholeFrom(1), 65_536)
  .option('--warmup <n>', 'records published before counting begins', wholeFrom(0), 0)
  .option('--joining', 'count from the start of the peers (default: from when the mesh has formed)', false)
  .option('--json', 'one line of JSON')
  .action(async ({ json, ...options }: CopiesOptions & { json?: boolean }) => {
    const result = await measureCopies(options)
    const mib = (bytes: number) => `${(bytes / 1024 / 1024).toFixed(1)} MiB`
    const text = [
      `${result.records} bodies of ${result.bodyBytes} bytes from one peer to ${result.peers - 1}, in ${result.seconds.toFixed(1)} s`,
      `delivered ${mib(result.deliveredBytes)}, sent by all peers ${mib(result.sentBytes)}`,
      `ratio ${result.ratio.toFixed(3)}, at most ${ratioMax}`,
    ]
    console.log(json ? JSON.stringify({ ...result, ratioMax }) : text.join('\n'))
    process.exitCode = result.ratio > ratioMax ? 1 : 0
  })

program
  .command('breadth')
  .description('Times each feature through each interface, and lists the worst ratios: exit 1 if Grapevine fails.')
  .option('--seed <n>', 'draws the sizes and the number of objects of one shape', wholeFrom(0), 1)
  .option('--filter <regexp>', 'only the rows whose name matches, such as "^(mqtt|embedded) subject"', patternOf)
  .option('--cell-ms <ms>', 'how long each feature is timed', wholeFrom(1), 100)
  .option('--checkout <folder>', 'measures this built checkout of Grapevine instead')
  .option('--source', 'runs the source of the checkout, which needs no build but starts more slowly')
  .option('--no-rivals', 'compares only with the fastest interface of Grapevine')
  .option('--against <file>', 'also lists the worst rows of this output of --json, then and now', pathFor(readReport))
  .option('--json', 'one line of JSON, with the tables on stderr')
  .action((options: BreadthOptions) => runBreadth(options, onProgress))

await program.parseAsync()
