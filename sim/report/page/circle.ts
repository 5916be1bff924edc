/** Places a small mesh on a circle, with all of its connections. A network partition pulls its sides apart. */
import type { Point } from '../../../node/base/spread/layout.ts'
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { clamp, connectionsAt, data } from './data.ts'
import { faults, type ShownFault } from './faults.ts'

/** The places of the peers around 0, 0, the connections to draw, and what lies behind them. */
export interface Arrangement {
  places: Map<string, Point>
  lines: { a: string; b: string; d?: string }[]
  ground: Content
}

/** The partitions that divide all peers into two sides. */
const splits = faults.flatMap((fault) => {
  const { event } = fault
  if (event.kind !== 'partition' || event.shape === 'ring' || event.shape === 'oneway') return []
  return event.a.length + event.b.length < data.peers.length ? [] : [{ ...fault, sides: [event.a, event.b] }]
})

/** The sides of the first partition stand next to each other. */
const left = new Set(splits[0]?.sides[0])
const order = data.peers.toSorted((a, b) => Number(left.has(b)) - Number(left.has(a)))
const turn = Math.PI - (Math.PI * Math.max(0, left.size - 1)) / order.length
const circle = new Map(
  order.map((name, at): [string, Point] => {
    const angle = turn + (2 * Math.PI * at) / order.length
    return [name, [205 * Math.cos(angle), 160 * Math.sin(angle)]]
  }),
)

export function circleAt(ms: number): Arrangement {
  const places = new Map(circle)
  const ground: Content[] = []
  for (const split of splits) {
    const share = pullOf(split, ms)
    if (share === 0) continue
    for (const [at, side] of split.sides.entries()) {
      pull(places, side, at === 0 ? -212 : 212, share)
      const { centre, reach } = extentOf(side, places)
      const [cx, cy] = centre
      ground.push(tag('circle', { cx, cy, r: reach + 44, fill: 'var(--grape-soft)', opacity: 0.55 * share }))
    }
    ground.push(
      tag('path', { d: 'M0,-200V200', class: 'wall', opacity: share }),
      tag('text', { y: -210, class: 'bad', opacity: share }, ms < split.end ? 'partition' : 'healing'),
    )
  }
  return { places, lines: connectionsAt(ms).map(([a, b]) => ({ a, b })), ground }
}

/** Moves a side towards `x`. The side keeps its shape, and shrinks if it is spread over the circle. */
function pull(places: Map<string, Point>, side: readonly string[], x: number, share: number): void {
  const { centre, reach } = extentOf(side, circle)
  const scale = clamp(130 / reach, 0.5, 1.15)
  for (const name of side) {
    const [homeX, homeY] = circle.get(name) ?? centre
    const [nowX, nowY] = places.get(name) ?? centre
    const goalX = x + (homeX - centre[0]) * scale
    const goalY = (homeY - centre[1]) * scale
    places.set(name, [nowX + (goalX - nowX) * share, nowY + (goalY - nowY) * share])
  }
}

function extentOf(side: readonly string[], places: ReadonlyMap<string, Point>): { centre: Point; reach: number } {
  const points = side.map((name): Point => places.get(name) ?? [0, 0])
  const meanOf = (axis: 0 | 1) => points.reduce((sum, point) => sum + point[axis], 0) / points.length
  const centre: Point = [meanOf(0), meanOf(1)]
  return { centre, reach: Math.max(1, ...points.map(([x, y]) => Math.hypot(x - centre[0], y - centre[1]))) }
}

/** The fraction, 0 to 1, by which a partition has pulled its sides apart. */
function pullOf({ at, end }: ShownFault, ms: number): number {
  const rampMs = clamp((end - at) / 4, 200, 1_200)
  const x = clamp(Math.min(ms - at, end + rampMs - ms) / rampMs, 0, 1)
  return x * x * (3 - 2 * x)
}
