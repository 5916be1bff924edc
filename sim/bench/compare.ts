import { nodeFlags } from './client-pool.ts'
import { medianOf, type Ratio, ratioOf, turnsOf } from './rounds.ts'
import { loadSystem, type SystemName } from './systems/all.ts'
import type { About } from './systems/system.ts'

export interface Figure {
  name: string
  /** The label to display instead of `name`. Saved results are still matched by `name`. */
  title?: string
  unit: string
  better: 'more' | 'less'
  digits?: number
}

export interface Turn {
  figures: Record<string, number>
  beside: string
  /** The fraction of the sent records that never arrived. Default: 0. */
  lost?: number
}

/** A target for the ratio of two figures. The target is a minimum if higher is better, and otherwise a maximum. */
export interface Aim<Name = SystemName> {
  of: Name
  figure: string
  /** The system to compare with. If undefined, `ratio` is a target for the figure itself. */
  to?: Name
  toFigure?: string
  ratio: number
}

export interface Comparison<Name = SystemName> {
  name: string
  title: string
  /** The figures that are measured. The first is the main figure. */
  figures: readonly Figure[]
  /** The systems that are measured. The first is compared with each of the others. */
  systems: readonly Name[]
  aims: readonly Aim<Name>[]
  /** If true, the systems are measured without a warm-up run. */
  isCold?: boolean
  /** Needed unless the systems are those of `systems/all.ts`. */
  about?(system: Name): About | Promise<About>
  turn(system: Name): Promise<Turn>
}

export interface CompareOptions {
  rounds: number
  /** The systems that take part in fewer rounds. */
  roundsOf?: Record<string, number>
  cold?: boolean
  only?: readonly string[] | undefined
  onProgress(line: string): void
}

export interface Row {
  system: string
  version: string
  client: string
  durability: string
  figures: Record<string, (number | null)[]>
  medians: Record<string, number>
  /** Details of the measurement that is closest to the median, and the failures of all measurements. */
  beside: string
  /** The largest fraction of records lost in any measurement. Undefined if no record was lost. */
  lost?: number
  /** When the row was measured. Set only for a saved row that is older than the rest of the result. */
  at?: string
}

export interface ComparedRatio extends Ratio {
  of: string
  figure: string
  /** The system that is compared with. If undefined, the value is the figure itself instead of a ratio. */
  to?: string
  toFigure: string
  better: 'more' | 'less'
  aim?: number
  /** Whether the whole confidence interval meets the target (`aim`). */
  met?: boolean
  at?: string
}

export interface Compared {
  name: string
  title: string
  figures: readonly Figure[]
  rows: Row[]
  ratios: ComparedRatio[]
  skipped: { system: string; why: string }[]
}

export async function compare(comparison: Comparison<string>, options: CompareOptions): Promise<Compared> {
  const { name, title, figures } = comparison
  const { rounds, cold = comparison.isCold ?? false, only = comparison.systems, onProgress } = options
  const wanted = comparison.systems.filter((system) => only.includes(system))
  const loaded = new Map<string, About>()
  const needs = new Map<string, string>()
  for (const system of wanted) {
    const one = await aboutOf(comparison, system)
    if (one.version() === undefined) needs.set(system, one.needs ?? 'what it needs')
    else loaded.set(system, one)
  }
  const here = [...loaded.keys()]
  const skipped = wanted
    .filter((system) => !loaded.has(system))
    .map((system) => ({ system, why: `${needs.get(system)} is not installed here` }))
  for (const { system, why } of skipped) onProgress(`${name}: ${system} is left out: ${why}`)

  const turns = new Map<string, (Turn | undefined)[]>(here.map((system) => [system, []]))
  const take = async (system: string, round: string): Promise<Turn | undefined> => {
    const turn = await comparison.turn(system).catch((error: unknown) => {
      onProgress(`${name}: ${round}: ${system} failed: ${error instanceof Error ? error.message : String(error)}`)
    })
    if (turn) onProgress(`${name}: ${round}: ${system} ${figuresText(figures, turn.figures)}; ${turn.beside}`)
    return turn ?? undefined
  }
  if (!cold) for (const system of here) await take(system, 'warm-up')
  for (const [round, order] of turnsOf(here, rounds).entries())
    for (const system of order.filter((each) => round < (options.roundsOf?.[each] ?? rounds)))
      turns.get(system)?.push(await take(system, `round ${round + 1} of ${rounds}`))

  const rows = [...loaded].map(([name, system]) => rowOf(name, system, figures, turns.get(name) ?? []))
  return { name, title, figures, rows, ratios: ratiosOf(comparison, rows), skipped }
}

export async function aboutOf(comparison: Comparison<string>, name: string): Promise<About> {
  if (comparison.about !== undefined) return comparison.about(name)
  const system = await loadSystem(name as SystemName)
  return { ...system, client: `${system.client}, node ${nodeFlags.join(' ')}` }
}

function rowOf(
  name: string,
  { version, client, durability }: About,
  figures: readonly Figure[],
  turns: readonly (Turn | undefined)[],
): Row {
  const byRound = Object.fromEntries(
    figures.map((figure) => [figure.name, turns.map((turn) => turn?.figures[figure.name] ?? null)] as const),
  )
  const medians = Object.fromEntries(
    Object.entries(byRound).map(
      ([figure, values]) => [figure, medianOf(values.filter((value) => value !== null))] as const,
    ),
  )
  const first = figures[0]?.name ?? ''
  const away = (turn: Turn) => Math.abs((turn.figures[first] ?? 0) - (medians[first] ?? 0))
  const [typical] = turns.filter((turn) => turn !== undefined).toSorted((a, b) => away(a) - away(b))
  const [failed, lost] = [turns.filter((turn) => !turn).length, Math.max(0, ...turns.map((turn) => turn?.lost ?? 0))]
  const beside = [
    ...(typical ? [typical.beside] : []),
    ...(lost > (typical?.lost ?? 0) ? [`in another round ${(lost * 100).toFixed(2)} % lost`] : []),
    ...(failed > 0 ? [`failed in ${failed} of ${turns.length} rounds`] : []),
  ].join(', ')
  const about = { system: name, version: version() ?? '', client, durability }
  return { ...about, figures: byRound, medians, beside, ...(lost > 0 && { lost }) }
}

/** Computes the ratios that have a target, then the first system's main figure relative to each other system. */
function ratiosOf({ aims, systems: names, figures }: Comparison<string>, rows: readonly Row[]): ComparedRatio[] {
  const [first] = names
  const [figure] = figures
  if (first === undefined || figure === undefined) return []
  const others = names
    .filter((to) => to !== first && !aims.some((aim) => aim.to === to && aim.of === first))
    .map((to): Omit<Aim<string>, 'ratio'> & { ratio?: number } => ({ of: first, figure: figure.name, to }))
  return [...aims, ...others].flatMap(({ of, figure: name, to, toFigure = name, ratio: aim }) => {
    const seriesOf = (system: string, figure: string) => rows.find((row) => row.system === system)?.figures[figure]
    const ones = seriesOf(of, name)
    const those = to === undefined ? ones?.map(() => 1) : seriesOf(to, toFigure)
    const ratio = ones && those && ratioOf(ones, those)
    if (!ratio) return []
    const better = figures.find((each) => each.name === name)?.better ?? 'more'
    const asked = aim === undefined ? {} : { aim, met: better === 'more' ? ratio.low >= aim : ratio.high <= aim }
    return [{ of, figure: name, ...(to !== undefined && { to }), toFigure, better, ...ratio, ...asked }]
  })
}

function figuresText(figures: readonly Figure[], values: Record<string, number>): string {
  return figures.map((figure) => figureText(figure, values[figure.name] ?? Number.NaN)).join(', ')
}

export function figureText({ name, unit, digits = 0 }: Figure, value: number): string {
  const digitsOf = { minimumFractionDigits: digits, maximumFractionDigits: digits }
  const number = Number.isNaN(value) ? '-' : value.toLocaleString('en', digitsOf)
  return `${name === '' ? '' : `${name} `}${number}${unit}`
}

export function ratioText({
  of,
  figure,
  to,
  toFigure,
  median,
  low,
  high,
  rounds,
  better,
  aim,
  met,
}: ComparedRatio): string {
  const what = figure === '' ? '' : `${figure} `
  const other = to === undefined ? '' : ` of ${toFigure === figure || toFigure === '' ? '' : `${toFigure} of `}${to}`
  const digits = (ratio: number) => ratio.toFixed(2)
  const interval = `95 % interval ${digits(low)} to ${digits(high)}, ${rounds} rounds`
  const asked =
    aim === undefined ? '' : `; at ${better === 'more' ? 'least' : 'most'} ${aim}: ${met ? 'met' : 'MISSED'}`
  return `${what}of ${of} is ${digits(median)}${other} (${interval})${asked}`
}

export function comparedText({ title, figures, rows, ratios, skipped }: Compared): string {
  const lines = rows.flatMap(({ system, version, client, durability, medians, beside }) => [
    `  ${`${system} ${version}`.padEnd(24)} ${figuresText(figures, medians)}`,
    `  ${' '.repeat(24)} ${beside}`,
    `  ${' '.repeat(24)} ${client}; ${durability}`,
  ])
  for (const ratio of ratios) lines.push(`  ${ratioText(ratio)}`)
  for (const { system, why } of skipped) lines.push(`  ${system} is left out: ${why}`)
  return [title, ...lines].join('\n')
}
