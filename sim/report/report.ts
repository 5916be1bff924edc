/** Builds the report of a run as a single HTML file that works offline. */
import { readFileSync } from 'node:fs'
import { cutOf, cutOff } from '../fault/network.ts'
import type { FaultNote } from '../history.ts'
import type { RunResult } from '../run.ts'

export interface ReportContext {
  commit: string
  /** The command that reproduces the run. */
  again: string
  /** The description from the scenario file, if the run has one. */
  about?: string
  /** The outcomes of all runs, if several seeds were run together. */
  others?: readonly { seed: number; ok: boolean }[]
}

/** Returns the report of a run as an HTML page. */
export function reportHtml(result: RunResult, context: ReportContext): string {
  const { timeline, ...figures } = result
  const data = {
    ...context,
    ...figures,
    safetyMs: timeline.plan.safetyMs,
    peers: timeline.plan.peers,
    readers: [...new Set(timeline.plan.workload.readers.map(({ peer }) => peer))],
    publishers: [...new Set(timeline.plan.workload.publishers.map(({ peer }) => peer))],
    hostile: timeline.plan.workload.hostile,
    faults: timeline.faults.map((note) => ({ ...note, cuts: cutsOf(note, timeline.plan.peers) })),
    notes: timeline.peers,
    samples: timeline.samples,
    activity: timeline.activity,
    histograms: timeline.histograms,
  }
  const json = JSON.stringify(data).replaceAll('<', '\\u003c')
  return asset('page.html')
    .replace('/* page.css */', () => asset('page.css'))
    .replace('/* page.js */', () => asset('page.js'))
    .replace('<title>Grapevine simulation', (begin) => `${begin}, seed ${result.seed}`)
    .replace('"data"<', () => `${json}<`)
}

/** Returns the links that a network partition cuts, as one [from, to] pair for each direction. */
function cutsOf({ event }: FaultNote, peers: readonly { name: string }[]): [string, string][] {
  const cut =
    event.kind === 'partition' ? cutOf(event) : event.kind === 'zone' && event.how === 'cut' && cutOff(event.peers)
  if (!cut) return []
  return peers.flatMap(({ name: from }) =>
    peers.flatMap(({ name: to }): [string, string][] => (from !== to && cut(from, to) ? [[from, to]] : [])),
  )
}

function asset(name: string): string {
  return readFileSync(new URL(`./${name}`, import.meta.url), 'utf8')
}
