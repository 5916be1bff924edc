/** Turns the results in `kept.json` into the manual's page of benchmark results. */
import { join } from 'node:path'
import { type Figure, figureText, type Row } from './compare.ts'
import { ratioOf } from './rounds.ts'
import type { SavedResult } from './saved-results.ts'
import { type Section, sections, systemsOf } from './summary-plan.ts'

export const keptPath = join(import.meta.dirname, 'kept.json')
export const summaryPath = join(import.meta.dirname, '../../docs/reference/benchmarks.md')

export function summaryOf(results: readonly SavedResult[]): string {
  const machines = results.map(
    ({ machine }) => `${machine.cores} cores (${machine.cpu}), ${machine.memoryGiB} GiB and Node.js ${machine.node}`,
  )
  const parts = sections.flatMap((section) =>
    results.filter(({ name }) => name === section.name).flatMap((result) => partsOf(section, result)),
  )
  return `${['# Benchmark results', `Measured on ${[...new Set(machines)].join('; ')}.`, ...parts].join('\n\n')}\n`
}

function partsOf(section: Section, { title, figures, rows }: SavedResult): string[] {
  const shown = systemsOf(section).flatMap((name) => rows.filter(({ system }) => system === name))
  const cellOf = (row: Row, figure: Figure) => {
    const ours = rows.find(({ system }) => section.pairs.some(([of, to]) => of === system && to === row.system))
    const ratio = ratioOf(ours?.figures[figure.name] ?? [], row.figures[figure.name] ?? [])
    const value = figureText({ ...figure, name: '' }, row.medians[figure.name] ?? Number.NaN)
    return ratio ? `${value} (${ratio.median.toFixed(2)}×)` : value
  }
  const table = [
    ['', ...shown.map(({ system }) => system)],
    ['---', ...shown.map(() => '---')],
    ...figures.map((figure) => [figure.name, ...shown.map((row) => cellOf(row, figure))]),
  ]
  return [`## ${section.heading}`, `${title}.`, table.map((cells) => `| ${cells.join(' | ')} |`).join('\n')]
}
