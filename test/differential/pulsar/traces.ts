/** Plays the scenarios of `Scenarios.java`, and stores and compares their traces. A trace has one string per step. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Java } from '../../client/kafka/java.ts'
import { run } from '../../client/kafka/program.ts'
import { linesOf } from '../../helper/process.ts'
import type { TestTools } from '../../helper/suite.ts'

export type Traces = Map<number, string[]>

export interface Player {
  readonly tools: Pick<TestTools, 'use' | 'dir'>
  readonly java: Java
  readonly urls: readonly string[]
  /** The number of scenarios that run at the same time. */
  readonly jobs: number
}

export const pom = join(import.meta.dirname, '../../client/pulsar/java/pom.xml')

/** If a seed has an expected trace, each step waits for as many messages as it has there. */
export async function play({ tools, java, urls, jobs }: Player, seeds: number[], expected?: Traces): Promise<Traces> {
  const countsOf = (seed: number) => (expected?.get(seed) ?? []).flatMap((step) => /=> (\d+):/.exec(step)?.[1] ?? [])
  const file = join(tools.dir(), 'jobs')
  writeFileSync(file, seeds.map((seed) => `${[seed, ...countsOf(seed)].join(' ')}\n`).join(''))
  return tracesIn(await run(tools, java(join(import.meta.dirname, 'Scenarios.java'), file, String(jobs), ...urls)))
}

/** Describes the first step that differs, or returns undefined. */
export function differenceOf(seed: number, expected: Traces, actual: Traces): string | undefined {
  const [wanted = [], seen = []] = [expected.get(seed), actual.get(seed)]
  const at = [...Array(Math.max(wanted.length, seen.length)).keys()].find((step) => wanted[step] !== seen[step])
  if (at === undefined) return undefined
  return [`seed ${seed}`, ...wanted.slice(0, at), `expected: ${wanted[at]}`, `actual:   ${seen[at]}`].join('\n  ')
}

export function readTraces(file: string | undefined): Traces {
  return tracesIn(file !== undefined && existsSync(file) ? linesOf(readFileSync(file)) : [])
}

export function writeTraces(file: string, traces: Traces): void {
  const sorted = [...traces].sort(([a], [b]) => a - b)
  writeFileSync(file, sorted.map(([seed, trace]) => `${seed}\t${trace.join('\t')}\n`).join(''))
}

function tracesIn(lines: readonly string[]): Traces {
  const split = lines.map((line) => line.split('\t').map((step) => step.trim()))
  return new Map(split.map(([seed, ...trace]) => [Number(seed), trace]))
}
