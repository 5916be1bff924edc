/** Reads and validates scenario files, which describe a run in YAML. Each error names the file, line and field. */

import { existsSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import * as yaml from 'yaml'
import type { z } from 'zod'
import { textOf } from '../../node/base/wire/file-text.ts'
import { parseYaml } from '../../node/base/wire/yaml.ts'
import type { Violation } from '../check/judge.ts'
import type { Plan } from '../plan.ts'
import type { Stats } from '../stats.ts'
import { NoSuchPeer, planOf } from './compile.ts'
import { holds } from './measure.ts'
import { type Expectable, type ScenarioText, scenarioShape } from './shape.ts'

/** The result of `loadScenario()`. */
export interface Scenario {
  about: string
  plan: Plan
  judge(stats: Stats, at: number): Violation[]
}

/** A mistake in a scenario file, with its line. */
export class ScenarioError extends Error {
  readonly file: string
  readonly line: number
  readonly field: string

  constructor(file: string, line: number, field: string, sentence: string) {
    super(`${file}:${line}: ${field === '' ? '' : `\`${field}\` `}${sentence}`)
    this.name = 'ScenarioError'
    this.file = file
    this.line = line
    this.field = field
  }
}

/**
 * Loads a scenario file. The bundled examples can be loaded as `sim/scenario/…` from any working directory. Throws
 * `ScenarioError` or a file system error.
 */
export function loadScenario(path: string): Scenario {
  const example = join(import.meta.dirname, '../..', path)
  const found = !existsSync(path) && existsSync(example) ? example : path
  return parseScenario(textIn(readFileSync(found), basename(path)), basename(path))
}

function textIn(bytes: Buffer, file: string): string {
  try {
    return textOf(bytes)
  } catch (error) {
    throw new ScenarioError(file, 1, '', `cannot be read: ${(error as Error).message}`)
  }
}

export function parseScenario(text: string, file = 'scenario'): Scenario {
  const refusal = (line: number, why: string) => new ScenarioError(file, line, '', `is not YAML: ${why}`)
  const { document, lineOf: lineAt } = parseYaml(yaml, text, { refusal })
  const lineOf = (path: PropertyKey[]): number => {
    for (let length = path.length; length >= 0; length--) {
      const node = length === 0 ? document.contents : document.getIn(path.slice(0, length), true)
      const line = lineAt(node)
      if (line !== undefined) return line
    }
    return 1
  }
  const fail = (path: PropertyKey[], sentence: string) => new ScenarioError(file, lineOf(path), fieldOf(path), sentence)

  const parsed = scenarioShape.safeParse(document.toJS() ?? {})
  if (!parsed.success) {
    const { path, message } = deepest(parsed.error.issues)
    throw fail(path, message)
  }
  try {
    const scenario = parsed.data
    return { about: scenario.about ?? '', plan: planOf(scenario), judge: (stats, at) => unmet(scenario, stats, at) }
  } catch (error) {
    if (error instanceof NoSuchPeer) throw fail(error.path, error.message)
    throw error
  }
}

interface Place {
  path: PropertyKey[]
  message: string
}

function deepest(issues: readonly z.core.$ZodIssue[]): Place {
  const [issue] = issues
  if (issue === undefined) return { path: [], message: 'is wrong' }
  if (issue.code === 'unrecognized_keys') {
    const [key = ''] = issue.keys
    return { path: [...issue.path, key], message: 'is not known here' }
  }
  // Among the alternatives of a union, the one that matched furthest has the most helpful error message.
  if (issue.code === 'invalid_union') {
    const [best] = issue.errors
      .filter((each) => each.some((inner) => inner.path.length > 0 || inner.code === 'unrecognized_keys'))
      .map(deepest)
    if (best !== undefined) return { path: [...issue.path, ...best.path], message: best.message }
  }
  if (issue.code === 'invalid_type' && /received undefined/.test(issue.message))
    return { path: [...issue.path], message: 'is missing' }
  if (issue.code === 'invalid_key') return { path: [...issue.path], message: issue.issues[0]?.message ?? 'is no name' }
  return { path: [...issue.path], message: issue.message }
}

function fieldOf(path: PropertyKey[]): string {
  return path
    .map((part, at) => (typeof part === 'number' ? `[${part}]` : `${at === 0 ? '' : '.'}${String(part)}`))
    .join('')
}

const figures: Record<Expectable, (stats: Stats) => number> = {
  published: ({ published }) => published,
  confirmed: ({ confirmed }) => confirmed,
  delivered: ({ delivered }) => delivered,
  lost: ({ lost }) => lost,
  duplicated: ({ duplicated }) => duplicated,
  outOfOrder: ({ outOfOrder }) => outOfOrder,
  repaired: ({ repaired }) => repaired,
  copies: ({ copiesPerPayload }) => copiesPerPayload,
  deliveryP50: ({ deliveryMs }) => deliveryMs.p50,
  deliveryP99: ({ deliveryMs }) => deliveryMs.p99,
  deliveryMax: ({ deliveryMs }) => deliveryMs.max,
  hopsMax: ({ hops }) => hops.max,
  acked: ({ groups }) => groups?.acked ?? 0,
  redelivered: ({ groups }) => groups?.redelivered ?? 0,
  dead: ({ groups }) => groups?.dead ?? 0,
  takeoverMax: ({ groups }) => groups?.takeoverMs.max ?? 0,
  pauseMax: ({ groups }) => groups?.longestPauseMs ?? 0,
}

function unmet({ expect }: ScenarioText, stats: Stats, at: number): Violation[] {
  return (Object.keys(expect) as Expectable[]).flatMap((name) => {
    const wanted = expect[name]
    const value = figures[name](stats)
    if (wanted === undefined || holds(wanted, value)) return []
    const text = `expected ${name} ${wanted.relation} ${wanted.bound}, and it is ${Math.round(value * 100) / 100}`
    return [{ promise: 'expected' as const, at, text, ids: [] }]
  })
}
