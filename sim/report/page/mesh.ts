/** Draws the peers and their connections at the chosen time. */
import type { Point } from '../../../node/base/spread/layout.ts'
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { type Arrangement, circleAt } from './circle.ts'
import { clamp, data, downtimes, fill, isUp, stepAt } from './data.ts'
import { cutsAt, diskColor, faultsAt } from './faults.ts'
import { islandsAt } from './islands.ts'

const isLarge = data.peers.length > 12
const namedMax = 30
const radius = isLarge ? clamp(55 / Math.sqrt(data.peers.length), 1.6, 6) : clamp(26 - data.peers.length / 2, 13, 23)
const activities = new Map(data.activity.peers.map((peer) => [peer.name, peer]))
const publishers = new Set(data.judged?.publishers ?? data.batches.map(({ publisher }) => data.peers[publisher]))

/** `centre` is the peer from which a large mesh shows the distances. */
export function showMesh(ms: number, centre: string | undefined): void {
  const arrangement = isLarge ? islandsAt(ms, centre) : circleAt(ms)
  const onDisks = faultsAt(ms).filter(({ color }) => color === diskColor)
  const hurt = new Set(onDisks.flatMap(({ event }) => ('peer' in event ? [event.peer] : [])))
  const peers = [...arrangement.places].map(([name, place]) => drawPeer(name, place, ms, hurt.has(name)))
  fill('mesh', arrangement.ground, drawLines(arrangement, ms), peers)
}

export function showMeshLegend(): void {
  const entry = (sign: string, color: string, text: string) =>
    tag('span', {}, tag('b', { style: `color: var(--${color})` }, sign), text)
  fill(
    'legend',
    entry('━', 'vine', isLarge ? 'shortest path: click a peer to measure from there' : 'connected'),
    !isLarge && entry('┅', 'cut', 'connected, but cut'),
    data.judged && entry(isLarge ? '●' : '◔', 'vine', 'share of the records it has read'),
    entry('◌', 'amber', 'down or paused'),
    !isLarge && entry('bold', 'ink', 'publishes'),
  )
}

function drawLines({ lines, places }: Arrangement, ms: number): Content {
  const isCut = cutsAt(ms)
  const delays = faultsAt(ms).flatMap(({ event }) => (event.kind === 'delay' ? [event] : []))
  const isSlow = (a: string, b: string) => delays.some(({ from, to }) => from.includes(a) && to.includes(b))
  return lines.map(({ a, b, d = `M${places.get(a)}L${places.get(b)}` }) => {
    const opacity = isUp(a, ms) && isUp(b, ms) ? clamp(7 / data.peers.length, 0.3, 0.6) : 0.12
    if (isCut(a, b)) return tag('path', { d, opacity, class: 'link cut' })
    return tag('path', { d, opacity, class: isSlow(a, b) || isSlow(b, a) ? 'link slow' : 'link' })
  })
}

function drawPeer(name: string, [x, y]: Point, ms: number, isHurt: boolean): Content {
  const down = downtimes.at(name, ms)
  const share = shareOf(name, ms)
  const state = down ? 'down' : isHurt ? 'hurt' : ''
  const body = tag('circle', { r: radius, class: `body ${state}` })
  const group = { transform: `translate(${x} ${y})`, 'data-member': name }
  if (isLarge) {
    const filling = !down && tag('circle', { r: radius, fill: 'var(--vine)', opacity: share ?? 0.8 })
    const label = data.peers.length <= namedMax && !down && tag('text', { y: radius + 11, class: 'soft' }, name)
    return tag('g', { ...group, class: 'dot' }, tag('title', {}, name), body, filling, label)
  }
  const delivered = down ? 0 : (activities.get(name)?.delivered[stepAt(ms)] ?? 0)
  const role = data.judged?.hostile.includes(name) ? 'bad' : publishers.has(name) ? 'strong' : undefined
  return tag(
    'g',
    group,
    tag('circle', { r: radius + Math.min(20, 3 * Math.sqrt(delivered)), fill: 'var(--vine)', opacity: 0.16 }),
    body,
    down && tag('text', { y: 5, class: 'down' }, down.why === 'paused' ? 'II' : '×'),
    !down &&
      share !== undefined && [
        tag('circle', { r: radius, class: 'share', pathLength: 1, 'stroke-dasharray': `${share} 1` }),
        tag('text', { y: 4, class: 'soft' }, `${Math.floor(100 * share)}`),
      ],
    tag('text', { y: radius + 17, class: role }, name),
  )
}

/** The share of its topics' records that a peer has read, or undefined if it has nothing to read. */
function shareOf(name: string, ms: number): number | undefined {
  const { have = [], of = [] } = activities.get(name) ?? {}
  const step = stepAt(ms)
  const fraction = ms / data.activity.stepMs - step
  const now = (totals: number[]) => (totals[step] ?? 0) * fraction + (totals[step - 1] ?? 0) * (1 - fraction)
  return now(of) === 0 ? undefined : clamp(now(have) / now(of), 0, 1)
}
