/** Plays scenarios with `java/Play.java`, and compares their traces. A trace is a list of what the client saw. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { compiled, type Java } from '../../client/jms/java.ts'
import { run } from '../../client/kafka/program.ts'
import type { TestTools } from '../../helper/suite.ts'

export type Traces = Map<number, readonly string[]>
type Tools = Pick<TestTools, 'use' | 'dir'>

export interface Difference {
  seed: number
  /** The entries that lead to the difference. */
  history: readonly string[]
  expected: string | undefined
  actual: string | undefined
}

/** Like the policy `prioritizedMessages` in `Broker.java`, this makes new queues deliver by priority. */
export const peerOptions = ['--no-strict']

export function compileScenarios(tools: Tools): Promise<Java> {
  const [pom, ...sources] = ['pom.xml', 'Broker.java', 'Play.java', 'Scenarios.java'].map((name) =>
    join(import.meta.dirname, 'java', name),
  )
  return compiled(tools, pom as string, sources)
}

/** An expected trace tells the scenario where to wait long for a message. It can be empty. */
export async function play(tools: Tools, java: Java, where: { urls: string[]; jobs: number }, expected: Traces) {
  if (expected.size === 0) return expected
  return parse(await run(tools, java('Play', where.urls.join(','), String(where.jobs)), format(expected)))
}

export function differencesOf(expected: Traces, actual: Traces): Difference[] {
  return [...expected].flatMap(([seed, wanted]) => {
    const seen = actual.get(seed) ?? []
    const at = [...wanted, undefined].findIndex((entry, index) => entry !== seen[index])
    return at < 0 ? [] : [{ seed, history: wanted.slice(0, at), expected: wanted[at], actual: seen[at] }]
  })
}

export function readTraces(file: string | undefined): Traces {
  return parse(file !== undefined && existsSync(file) ? readFileSync(file, 'utf8').split('\n').filter(Boolean) : [])
}

export function writeTraces(file: string, traces: Traces): void {
  writeFileSync(file, format(traces))
}

function parse(lines: readonly string[]): Traces {
  return new Map(lines.map((line) => line.split('\t')).map(([seed, ...trace]) => [Number(seed), trace]))
}

function format(traces: Traces): string {
  return [...traces]
    .sort(([a], [b]) => a - b)
    .map(([seed, trace]) => `${[seed, ...trace].join('\t')}\n`)
    .join('')
}
