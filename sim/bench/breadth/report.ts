/** The results of a run, and their ratios. */
import { readFileSync } from 'node:fs'

/** Has either a rate or an error. */
export interface Cell {
  perSecond?: number
  error?: string
}

export interface Row {
  /** The interface, kind, feature and shape. */
  name: string
  via: string
  ours: Cell
  rival?: (Cell & { name: string }) | undefined
  /** Our rate divided by the rate of `to`, so a low ratio is bad. */
  ratio?: { value: number; to: string; perSecond: number; isRival: boolean }
}

export interface Report {
  seed: number
  cellMs: number
  /** The main file of the checkout that was measured. */
  command: string
  rows: Row[]
  skipped: string[]
}

const taskOf = ({ name, via }: Row) => name.slice(via.length)

/** Compares each row with its rival, or without a rival's rate with our fastest interface for the same task. */
export function withRatios(rows: readonly Row[]): Row[] {
  const fastestFirst = rows.toSorted((one, other) => (other.ours.perSecond ?? 0) - (one.ours.perSecond ?? 0))
  return rows.map((row) => {
    const { ours, rival } = row
    if (ours.perSecond === undefined) return row
    const fastest = fastestFirst.find((other) => taskOf(other) === taskOf(row)) as Row
    const isRival = rival?.perSecond !== undefined
    const perSecond = rival?.perSecond ?? (fastest.ours.perSecond as number)
    const to = isRival ? rival.name : fastest.via
    return { ...row, ratio: { value: ours.perSecond / perSecond, to, perSecond, isRival } }
  })
}

/** Leaves out the rows without a ratio. */
export function worstFirst(rows: readonly Row[]): Row[] {
  return rows.filter(({ ratio }) => ratio).sort((one, other) => (one.ratio?.value ?? 0) - (other.ratio?.value ?? 0))
}

export function readReport(path: string): Report {
  const report: Report = JSON.parse(readFileSync(path, 'utf8'))
  if (!Array.isArray(report?.rows)) throw new Error(`${path} is not the output of \`breadth --json\`.`)
  return report
}
