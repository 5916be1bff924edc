/** A report as tables. */
import { type Report, type Row, worstFirst } from './report.ts'

const worstCount = 10

const rateText = (perSecond: number) => `${perSecond.toFixed(perSecond < 100 ? 1 : 0)}/s`

function figuresText({ ours, ratio }: Row): string {
  if (ours.perSecond === undefined || ratio === undefined) return 'failed'
  const other = `${ratio.to} ${rateText(ratio.perSecond)}`
  return `${ratio.value.toPrecision(2).padStart(8)} ${rateText(ours.perSecond).padStart(10)}  ${other.padEnd(24)}`
}

const lineOf = (row: Row) => `${row.name.padEnd(44)}${figuresText(row)}`

function section(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [[title, ...lines.map((line) => `  ${line.trimEnd()}`)].join('\n')]
}

/** The command line would fill a single list, so each interface also gets its own worst row. */
function worstSections(rows: readonly Row[], suffix: string, textOf: (row: Row) => string): string[] {
  const sorted = worstFirst(rows)
  const worstOf = (isRival: boolean) => sorted.filter(({ ratio }) => ratio?.isRival === isRival).slice(0, worstCount)
  const ofEach = [...Map.groupBy(sorted, ({ via }) => via).values()].map(([worst]) => worst as Row)
  return [
    ...section(`Worst ratios to a rival${suffix}`, worstOf(true).map(textOf)),
    ...section(`Worst ratios to our fastest interface${suffix}`, worstOf(false).map(textOf)),
    ...section(`Worst ratio of each interface${suffix}`, ofEach.map(textOf)),
  ]
}

function failuresOf({ name, ours, rival }: Row): string[] {
  const cells = [{ ...ours, name: 'grapevine' }, ...(rival ? [rival] : [])]
  return cells.flatMap((cell) => (cell.error === undefined ? [] : [`${name}, ${cell.name}: ${cell.error}`]))
}

export function reportText({ rows, skipped }: Report, earlier?: Report): string {
  const thenAndNow = (then: Row) => {
    const now = rows.find(({ name }) => name === then.name)
    return `${lineOf(then)} now ${now ? figuresText(now) : 'not measured'}`
  }
  return [
    ...section("All rows: the ratio, Grapevine's rate, and the rate that it is compared with", rows.map(lineOf)),
    ...worstSections(rows, '', lineOf),
    ...worstSections(earlier?.rows ?? [], ' in the earlier run', thenAndNow),
    ...section('Failed', rows.flatMap(failuresOf)),
    ...section('Skipped', skipped),
  ].join('\n\n')
}
