/**
 * `npm run bench -- breadth`. `plan.ts` lists the trials for each of `interfaces.ts`. `session.ts` starts a server, and
 * a worker with one of `clients/`, in which `trial.ts` measures. `report.ts` computes the ratios.
 */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { builtFile, checkouts } from '../systems/package.ts'
import { peersRunBy } from '../systems/serving-peers.ts'
import type { Target } from './client.ts'
import { type Interface, interfaces } from './interfaces.ts'
import { type Feature, rowNameOf, type Trial, trialsOf } from './plan.ts'
import { type Cell, type Report, type Row, readReport, withRatios } from './report.ts'
import { runSession, type Session } from './session.ts'
import { reportText } from './text.ts'
import type { Outcome } from './worker-process.ts'

export interface BreadthOptions {
  seed: number
  filter?: RegExp
  cellMs: number
  checkout?: string
  source?: boolean
  rivals: boolean
  against?: string
  json?: boolean
}

/** Sets exit code 1 if a cell of Grapevine fails, and 2 if there is nothing to measure. */
export async function runBreadth(options: BreadthOptions, onProgress: (line: string) => void): Promise<void> {
  const { seed, filter, cellMs, against, json } = options
  const refuse = (reason: string) => {
    onProgress(reason)
    process.exitCode = 2
  }
  const planned = interfaces()
    .map((via) => ({ via, trials: trialsOf(via.name, via.offer, seed, filter) }))
    .filter(({ trials }) => trials.length > 0)
  if (planned.length === 0)
    return refuse('No row matches the filter. A name is like "mqtt subject send-one 100 B x 1".')
  const checkout = resolve(options.checkout ?? checkouts.grapevine)
  const files = filesOf(checkout, options)
  if (!existsSync(files.command)) return refuse(`${files.command} is missing. Build that checkout, or give --source.`)

  const rows: Row[] = []
  const skipped: string[] = []
  for (const { via, trials } of planned) {
    const { name, missing, rival } = via
    if (missing !== undefined) {
      skipped.push(`${name}: the client needs ${missing}`)
      continue
    }
    const isRivalled = options.rivals && rival?.system.version() !== undefined
    if (options.rivals && rival && !isRivalled) skipped.push(`the rival of ${name}: ${rival.name} is not installed`)
    const began = performance.now()
    rows.push(...(await measure({ ...via, rival: isRivalled ? rival : undefined }, trials, { cellMs, files })))
    onProgress(`${name}: ${((performance.now() - began) / 1_000).toFixed(1)} s`)
  }
  const report: Report = { seed, cellMs, command: files.command, rows: withRatios(rows), skipped }
  const text = reportText(report, against === undefined ? undefined : readReport(against))
  if (json) onProgress(text)
  console.log(json ? JSON.stringify(report) : text)
  if (rows.length === 0 || rows.some(({ ours }) => ours.error !== undefined)) process.exitCode = 1
}

function filesOf(checkout: string, { source }: BreadthOptions): Target['files'] {
  const fileOf = (path: string) => (source ? resolve(checkout, `${path}.ts`) : builtFile(`${path}.js`, checkout))
  return { library: fileOf('node/index'), command: fileOf('cli/main') }
}

async function measure(
  { name: via, serves, rival }: Interface,
  trials: readonly Trial[],
  settings: Pick<Session, 'cellMs' | 'files'>,
): Promise<Row[]> {
  const start = async (folder: string) => (serves ? peersRunBy(settings.files.command, serves, folder, 1) : [])
  const ours = await runSession({ ...settings, via, system: 'grapevine', server: { start } }, trials)
  const shared = trials.filter(({ kind }) => rival?.kinds?.includes(kind) ?? true)
  const theirs = rival && (await runSession({ ...settings, via, system: rival.name, server: rival.system }, shared))
  return trials.flatMap((trial) =>
    trial.features.map((feature): Row => {
      const outcome = theirs?.get(trial)
      return {
        name: rowNameOf(via, trial, feature),
        via,
        ours: cellOf(ours.get(trial) as Outcome, feature),
        rival: rival && outcome && { name: rival.name, ...cellOf(outcome, feature) },
      }
    }),
  )
}

function cellOf(outcome: Outcome, feature: Feature): Cell {
  return 'error' in outcome ? outcome : { perSecond: outcome.rates[feature] as number }
}
