/** Builds the report of a run as a single HTML file that works offline. */
import { readFileSync } from 'node:fs'
import type { RunResult } from '../run.ts'
import type { Stats } from '../stats.ts'
import type { Activity, Histograms } from './gather.ts'
import type { Recording } from './recording.ts'
import { pageScript } from './script.ts'
import { storedActivityOf, storedHistogramsOf } from './stored.ts'

export interface ReportContext {
  commit: string
  /** The command that reproduces the run. */
  again: string
  /** The description from the scenario file, if the run has one. */
  about?: string
  /** The outcomes of all runs, if several seeds were run together. */
  others?: readonly { seed: number | string; ok: boolean }[]
}

/** The outcome of any simulation. It passed if there are no `violations`. */
export interface Verdict extends Partial<ReportContext> {
  seed: number | string
  /** `promise` is a short heading, such as the name of a guarantee or of an error. */
  violations: readonly { promise: string; at: number; text: string }[]
  trace?: string
}

/** What only a run with a plan and a workload knows. */
export interface Judged {
  isReal: boolean
  safetyMs: number
  hostile: readonly string[]
  publishers: readonly string[]
  stats: Stats
}

export interface ReportData extends Verdict, Recording {
  activity: Activity
  histograms: Histograms
  judged?: Judged
}

/** Returns the report of a run as an HTML page. */
export function reportHtml(result: RunResult, context: ReportContext): string {
  const { seed, violations, trace, stats } = result
  const { plan, recording, activity, histograms } = result.timeline
  const { safetyMs, workload } = plan
  const publishers = workload.publishers.map(({ peer }) => peer)
  const judged = { isReal: trace === '', safetyMs, hostile: workload.hostile, publishers, stats }
  return pageOf({ ...context, ...recording, seed, violations, trace, activity, histograms, judged })
}

/** Returns the report of any recorded world as an HTML page. Call it after the world has ended. */
export function recordingHtml(recording: Recording, verdict: Verdict): string {
  const charts = { activity: storedActivityOf(recording), histograms: storedHistogramsOf(recording) }
  return pageOf({ ...verdict, ...recording, ...charts })
}

function pageOf(data: ReportData): string {
  const json = JSON.stringify(data).replaceAll('<', '\\u003c')
  const parts: Record<string, string> = {
    '/* page.css */': asset('page.css') + asset('spread.css'),
    '/* page.js */': pageScript(),
    '["data"]': json,
  }
  // One pass, because the data may contain the other placeholders.
  return asset('page.html').replace(/\/\* page\.\w+ \*\/|\["data"\]/g, (place) => parts[place] ?? place)
}

function asset(name: string): string {
  return readFileSync(new URL(`./${name}`, import.meta.url), 'utf8')
}
