/** Draws the traffic, the marks, the faults and each peer's life along the time of the run. */
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { clamp, data, downtimes, element, endMs, fill } from './data.ts'
import { faults, type ShownFault } from './faults.ts'
import { clockText, whole } from './text.ts'

const width = 1_100
const left = 110
const right = width - 12
const chartBottom = 120
const laneHeight = 17
const lanesMax = 40
const markLanesMax = 6
const tickSeconds = [1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_800, 3_600, 7_200, 21_600, 86_400]
const { stepMs } = data.activity

export function showTimeline(onChoose: (ms: number) => void): void {
  const sections: [title: string, lanes: Content[]][] = [
    ['Marks', markLanes()],
    [titleOf('Faults', faults.length), faults.slice(0, lanesMax).map(drawFault)],
    [titleOf('Peers', data.peers.length), peerLanes()],
  ]
  const parts: Content[] = []
  let y = chartBottom + 8
  for (const [title, lanes] of sections.filter(([, each]) => each.length > 0)) {
    y += 24
    parts.push(tag('text', { y, class: 'axis' }, title))
    for (const lane of lanes) {
      y += laneHeight
      parts.push(tag('g', { transform: `translate(0 ${y})` }, lane))
    }
  }
  const bottom = y + 14
  const cursor = tag('path', { id: 'cursor', d: `M0,8V${bottom}`, stroke: 'var(--ink)', 'stroke-width': 1.5 })
  fill('timeline', drawGrid(bottom), drawTraffic(), parts, cursor)
  const svg = element<SVGElement>('timeline')
  svg.setAttribute('viewBox', `0 0 ${width} ${bottom + 20}`)
  svg.addEventListener('click', ({ clientX }) => {
    const box = svg.getBoundingClientRect()
    onChoose((((clientX - box.left) / box.width) * width - left) * (endMs / (right - left)))
  })
}

export function showCursor(ms: number): void {
  element('cursor').setAttribute('transform', `translate(${xOf(ms)})`)
}

function xOf(ms: number): number {
  return left + ((right - left) * clamp(ms, 0, endMs)) / endMs
}

function titleOf(title: string, count: number): string {
  return count > lanesMax ? `${title}: the first ${lanesMax} of ${whole(count)}` : title
}

function bar(from: number, to: number, look: Record<string, string | number>): Content {
  return tag('rect', { x: xOf(from), y: -5, width: Math.max(2, xOf(to) - xOf(from)), height: 10, ...look })
}

function drawGrid(bottom: number): Content {
  const tickMs = 1_000 * (tickSeconds.find((seconds) => endMs / seconds <= 12_000) ?? Math.ceil(endMs / 12_000))
  const ticks = Array.from({ length: Math.floor(endMs / tickMs) + 1 }, (_, at) => [
    tag('path', { d: `M${xOf(at * tickMs)},12V${bottom}`, stroke: 'var(--line)' }),
    tag('text', { x: xOf(at * tickMs), y: bottom + 14, class: 'axis middle' }, clockText(at * tickMs, 0)),
  ])
  const failures = data.violations
    .slice(0, 1)
    .map(({ at }) => [
      tag('path', { d: `M${xOf(at)},12V${bottom}`, stroke: 'var(--cut)', 'stroke-width': 2 }),
      tag('text', { x: xOf(at) - 5, y: 22, class: 'bad end' }, 'failed'),
    ])
  if (data.judged === undefined) return [ticks, failures]
  const x = xOf(data.judged.safetyMs)
  return [
    tag('rect', { x, y: 8, width: right - x, height: bottom - 8, fill: 'var(--vine-soft)', opacity: 0.35 }),
    tag('text', { x, y: 6, class: x > right - 90 ? 'axis end' : 'axis' }, 'faults end'),
    ticks,
    failures,
  ]
}

function drawTraffic(): Content {
  const { delivered, published } = data.activity
  const top = Math.max(1, ...delivered, ...published)
  const yOf = (value: number) => chartBottom - (chartBottom - 26) * Math.sqrt(value / top)
  const pointsOf = (counts: number[]) =>
    counts
      .slice(0, -1)
      .map((count, step) => `${xOf((step + 0.5) * stepMs)},${yOf(count)}`)
      .join(' ')
  const area = `${xOf(stepMs / 2)},${chartBottom} ${pointsOf(delivered)} ${xOf((delivered.length - 1.5) * stepMs)},${chartBottom}`
  const per = stepMs === 1_000 ? 's' : clockText(stepMs, 0)
  return [
    tag('polygon', { points: area, fill: 'var(--vine-soft)', opacity: 0.75 }),
    tag('polyline', { points: pointsOf(delivered), class: 'series', stroke: 'var(--vine)' }),
    tag('polyline', { points: pointsOf(published), class: 'series', stroke: 'var(--grape)' }),
    tag('path', { d: `M${left},${chartBottom}H${right}`, stroke: 'var(--muted)' }),
    tag('text', { x: left - 8, y: yOf(top) + 4, class: 'axis end' }, `${whole(top)}/${per}`),
    tag('text', { x: left - 8, y: chartBottom + 4, class: 'axis end' }, '0'),
    tag('text', { y: 54, class: 'axis', style: 'fill: var(--vine)' }, data.judged ? 'delivered' : 'copied'),
    tag('text', { y: 70, class: 'axis', style: 'fill: var(--grape)' }, 'published'),
  ]
}

/** Returns a label beside the span from `from` to `to`, on the side that has room, and the room that both take. */
function labelled(text: string, from: number, to: number): { label: Content; start: number; end: number } {
  const length = 8 + 6 * text.length
  if (to + length < right) {
    return { label: tag('text', { x: to + 7, y: 4, class: 'name' }, text), start: from, end: to + length }
  }
  const x = from - length < 0 ? to - 7 : from - 7
  return { label: tag('text', { x, y: 4, class: 'name end' }, text), start: x - length, end: to }
}

/** Each mark takes the first lane with room for its text. The other marks share a last lane, without texts. */
function markLanes(): Content[] {
  const lanes: { end: number; marks: Content[] }[] = []
  const crowded = new Map<number, Content>()
  for (const { at, text, peer } of data.marks) {
    const x = xOf(at)
    const full = peer === undefined ? text : `${peer}: ${text}`
    const sign = tag('path', { d: `M${x},-5l5,5l-5,5l-5,-5z`, class: 'mark' }, tag('title', {}, full))
    const { label, start, end } = labelled(full.length > 48 ? `${full.slice(0, 47)}…` : full, x, x)
    if (lanes.length < markLanesMax && lanes.every((each) => each.end + 6 >= start))
      lanes.push({ end: -999, marks: [] })
    const lane = lanes.find((each) => each.end + 6 < start)
    if (lane === undefined) crowded.set(Math.round(x), sign)
    else {
      lane.marks.push(sign, label)
      lane.end = end
    }
  }
  return [...lanes.map(({ marks }) => marks), [...crowded.values()]].filter(({ length }) => length > 0)
}

function drawFault({ at, end, text, color }: ShownFault): Content {
  return [bar(at, end, { rx: 3, fill: color, opacity: 0.85 }), labelled(text, xOf(at), xOf(end)).label]
}

function peerLanes(): Content[] {
  const shown = data.activity.peers.slice(0, lanesMax)
  const most = Math.max(1, ...shown.flatMap(({ delivered }) => delivered))
  return shown.map(({ name, delivered }) => [
    tag('text', { x: left - 10, y: 4, class: 'name end' }, name),
    bar(0, endMs, { rx: 2, fill: 'var(--line)', opacity: 0.45 }),
    delivered.map((count, step) => {
      const opacity = 0.2 + 0.8 * Math.sqrt(count / most)
      return count > 0 && bar(step * stepMs, (step + 1) * stepMs, { fill: 'var(--vine)', opacity })
    }),
    downtimes
      .of(name)
      .filter(({ from, to }) => to - from > 50)
      .map(({ from, to, why }) => bar(from, to, { rx: 2, class: why === 'paused' ? 'paused' : 'downtime' })),
    data.lives
      .filter(({ peer, what }) => peer === name && what === 'lost')
      .map(({ at }) => tag('circle', { cx: xOf(at), r: 3.5, fill: 'var(--blue)', stroke: 'var(--panel)' })),
  ])
}
