/** Stores traces in a file that has one line of JSON for each seed. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import type { Trace } from './scenario.ts'

export function readTraces(path: string | URL | undefined): Map<number, Trace> {
  const lines = path !== undefined && existsSync(path) ? readFileSync(path, 'utf8').split('\n') : []
  return new Map(lines.filter((line) => line !== '').map((line) => JSON.parse(line)))
}

export function writeTraces(path: string, traces: ReadonlyMap<number, Trace>): void {
  const sorted = [...traces].sort(([a], [b]) => a - b)
  writeFileSync(path, sorted.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
}
