/**
 * Draws the line charts of the web console. A chart covers up to one hour, and shows the values at the time under the
 * mouse pointer.
 */
import { useState } from 'preact/hooks'
import type { HistoryJson } from '../http/api/page.ts'
import { usePolled, useStatus } from './state.ts'
import { count, when } from './text.ts'

type Samples = (number | null)[]

export interface Line {
  label: string
  samples?: Samples | undefined
  /** The current value. Default: the last sample. */
  now?: number | undefined
  isBad?: boolean
}

interface ChartProps {
  title: string
  lines: Line[]
  history: HistoryJson | undefined
  show?(value: number): string
  /** If true, the ticks of the vertical axis are at round numbers of KiB, MiB and so on. */
  isBytes?: boolean
}

const [width, height] = [600, 100]
/** A line is interrupted where more than this many consecutive samples are missing. */
const gapMax = 6
/** The number of samples in an hour. */
const samplesMax = 360
/**
 * The possible lengths of the time axis, in samples, during a peer's first hour. A chart uses the shortest length that
 * covers the peer's uptime.
 */
const spans = [13, 25, 37, 61, 121, 241]

export function useHistory(of: string): HistoryJson | undefined {
  return usePolled<HistoryJson>(`/v1/history?of=${encodeURIComponent(of)}`, 5_000)
}

export function Chart({ title, lines: given, history, show = count, isBytes = false }: ChartProps) {
  const [at, setAt] = useState<number>()
  const since = useStatus()?.since ?? 0
  const taken = history === undefined ? 0 : (history.time - since) / history.everyMs + 1
  const length = spans.find((span) => span >= taken) ?? samplesMax
  const lines = given.map((line) => ({ ...line, samples: line.samples?.slice(-length) }))
  const highest = Math.max(0, ...lines.flatMap(({ samples = [] }) => samples.map((value) => value ?? 0)))
  const top = axisTop(highest, isBytes)
  const timeOf = (index: number) => (history?.time ? history.time - (length - 1 - index) * history.everyMs : undefined)
  const time = at === undefined ? undefined : timeOf(at)
  const figure = ({ samples, now }: Line) => {
    const value = at === undefined ? (now ?? samples?.findLast((each) => each !== null)) : samples?.[at]
    return value === undefined || value === null ? '–' : show(value)
  }
  const point = (event: PointerEvent) => {
    const box = (event.currentTarget as Element).getBoundingClientRect()
    const part = (event.clientX - box.left) / box.width
    setAt(Math.max(0, Math.min(length - 1, Math.round(part * (length - 1)))))
  }
  return (
    <figure class="chart">
      <figcaption>
        {title} <small>{time === undefined ? '' : when(time)}</small>
      </figcaption>
      <ul class="figures">
        {lines.map((line, i) => (
          <li key={line.label} class={`line-${i}`}>
            <strong class={line.isBad && line.now ? 'bad' : ''}>{figure(line)}</strong> {line.label}
          </li>
        ))}
      </ul>
      <div class="plot">
        <div class="y-axis" aria-hidden="true">
          {[top, top / 2, 0].map((value) => (
            <span key={value}>{show(value).replace(/\.0\b/, '')}</span>
          ))}
        </div>
        <svg
          viewBox={`0 0 ${width} ${height}`}
          preserveAspectRatio="none"
          role="img"
          aria-label={`${title}, at most ${show(highest)}`}
          onPointerMove={point}
          onPointerLeave={() => setAt(undefined)}
        >
          <path class="grid" d={`M0 0H${width}V${height}M0 ${height / 2}H${width}M${width / 2} 0V${height}`} />
          <path class="axes" d={`M0 0V${height}H${width}`} />
          {lines.map(({ label, samples = [] }, i) => (
            <path key={label} class={`line-${i}`} d={pathOf(samples, top)} />
          ))}
          {at !== undefined && <path class="axes" d={`M${xOf(at, length)} 0V${height}`} />}
        </svg>
        <div class="x-axis" aria-hidden="true">
          {[0, (length - 1) / 2, length - 1].map((index) => (
            <span key={index}>{clock(timeOf(index))}</span>
          ))}
        </div>
      </div>
    </figure>
  )
}

/**
 * Returns a round number for the top of the vertical axis. The number is even, so that the label in the middle of the
 * axis is also an integer.
 */
function axisTop(highest: number, isBytes: boolean): number {
  const unit = isBytes && highest > 1 ? 1_024 ** Math.floor(Math.log2(highest) / 10) : 1
  const half = Math.max(1, highest / unit / 2)
  const power = 10 ** Math.floor(Math.log10(half))
  const steps = [1, 1.5, 2, 2.5, 3, 4, 5, 6, 8, 10].map((step) => step * power)
  return 2 * unit * (steps.find((step) => step >= half && Number.isInteger(step)) ?? half)
}

function clock(time: number | undefined): string {
  return time === undefined ? '' : new Date(time).toLocaleTimeString('en-GB')
}

function xOf(at: number, length: number): number {
  return (at / Math.max(1, length - 1)) * width
}

function pathOf(samples: Samples, top: number): string {
  let path = ''
  let last = Number.NEGATIVE_INFINITY
  for (const [at, value] of samples.entries()) {
    if (value === null) continue
    const point = `${xOf(at, samples.length).toFixed(1)} ${((1 - value / top) * height).toFixed(1)}`
    // `h0` draws a dot, so that a single sample is visible.
    path += at - last > gapMax ? `M${point}h0` : `L${point}`
    last = at
  }
  return path
}

/** Estimates the acknowledgements per second: the arrival rate minus the growth of the backlog. */
export function ackRate(came: Samples | undefined, history: HistoryJson | undefined, ...left: string[]): Samples {
  const seconds = (history?.everyMs ?? 1) / 1_000
  const backlog = (at: number) => {
    const values = left.map((name) => history?.values[name]?.[at] ?? null)
    return values.includes(null) ? null : values.reduce<number>((sum, value) => sum + (value ?? 0), 0)
  }
  return (came ?? []).map((rate, at) => {
    const [before, now] = [backlog(at - 1), backlog(at)]
    return rate === null || before === null || now === null ? null : Math.max(0, rate - (now - before) / seconds)
  })
}
