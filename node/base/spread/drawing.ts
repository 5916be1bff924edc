/**
 * Draws a record's spread as an animated SVG. It needs no script and no style sheet, so it also plays as an image, and
 * under the console's content security policy. A page pauses and seeks it with the methods of the `<svg>` element.
 */
import { type Point, Rings } from './layout.ts'
import { type Attributes, type Content, type Markup, tag } from './markup.ts'
import { Pace, playSeconds } from './pace.ts'
import { type Branch, isTraced, pathTo, slowestOf, type Tree, timeText } from './tree.ts'

export const colors = {
  pushed: 'light-dark(#7b3fa0,#c39bea)',
  forwarded: 'light-dark(#2c7a4b,#5cc285)',
  fetched: 'light-dark(#2d6da8,#6cb0ea)',
  repaired: 'light-dark(#b06f00,#efb043)',
  missed: 'light-dark(#c8442f,#f0705a)',
  unknown: 'light-dark(#6b706e,#9a9f9d)',
  ink: 'light-dark(#1c2420,#e9ece9)',
  ground: 'light-dark(#fff,#191b1c)',
}

const meanings = {
  pushed: 'pushed by the publisher',
  forwarded: 'forwarded by a friend',
  fetched: 'fetched when announced',
  repaired: 'repaired later',
  unknown: 'path unknown',
}

/** A larger tree has labels only on the chosen path. */
const labelledMax = 40
const width = 880

/** The geometry and the timing of a drawing, for layers that only some pages have. */
export interface Scene {
  rings: Rings
  pace: Pace
  /** The radius of a peer's dot. */
  radius: number
}

export interface DrawingOptions {
  nameOf(peer: string): string
  /** The peer whose path stands out. Default: the last peer that got the record. */
  chosen?: string | undefined
  /** Layers below and above the tree, and their entries in the legend. */
  layersOf?(scene: Scene): { below: Content; above: Content; legend: [color: string, text: string][] }
}

export function drawSpread(tree: Tree, { nameOf, chosen, layersOf }: DrawingOptions): Markup {
  const reach = Math.min(290, 160 + 5 * tree.length)
  const rings = new Rings(tree, [1.34 * reach, reach])
  const scene = { rings, pace: new Pace(tree), radius: Math.max(2.2, Math.min(8, 48 / Math.sqrt(tree.length))) }
  const path = pathTo(tree.find(({ peer }) => peer === chosen) ?? slowestOf(tree))
  const layers = layersOf?.(scene)
  const used = Object.entries(meanings).filter(([way]) => tree.slice(1).some((branch) => wayOf(branch) === way))
  const legend = used.map(([way, text]): [string, string] => [colors[way as keyof typeof meanings], text])
  return tag(
    'svg',
    {
      viewBox: `${-width / 2} ${-reach - 24} ${width} ${2 * reach + 92}`,
      role: 'img',
      'aria-label': 'The path of the record to each peer',
      fill: 'none',
      'font-size': 11,
      'text-anchor': 'middle',
    },
    Array.from({ length: rings.count }, (_, at) => drawRing(at + 1, rings)),
    layers?.below,
    tree.slice(1).map((branch) => drawLine(branch, scene, path.includes(branch))),
    tree.map((branch) => drawPeer(branch, scene, nameOf(branch.peer))),
    layers?.above,
    (tree.length > labelledMax ? path : tree).map((branch) => drawName(branch, scene, nameOf(branch.peer))),
    drawLegend([...legend, ...(layers?.legend ?? [])], reach + 58),
  )
}

/** Animates an attribute through `values`, which it has at the given seconds. */
export function animate(attributeName: string, values: readonly number[], seconds: readonly number[]): Markup {
  const keyTimes = [0, ...seconds, playSeconds].map((second) => Number((Math.max(0, second) / playSeconds).toFixed(3)))
  return tag('animate', {
    attributeName,
    values: [values[0], ...values, values.at(-1)].join(';'),
    keyTimes: keyTimes.join(';'),
    dur: playSeconds,
  })
}

/** Draws a text with a rim, so that it can be read on top of lines. */
export function label([x, y]: Point, attributes: Attributes, ...content: Content[]): Markup {
  const rim = { stroke: colors.ground, 'stroke-width': 3, 'stroke-linejoin': 'round', 'paint-order': 'stroke' }
  return tag('text', { x, y, ...rim, 'pointer-events': 'none', ...attributes }, content)
}

function wayOf(branch: Branch): keyof typeof colors {
  if (branch.isMissed) return 'missed'
  return (isTraced(branch) && branch.way) || 'unknown'
}

function drawRing(depth: number, rings: Rings): Content {
  const [rx, ry] = rings.radiiOf(depth)
  const isNamed = depth % Math.ceil(rings.count / 14) === 0
  return [
    tag('ellipse', { rx, ry, stroke: colors.unknown, opacity: 0.18 }),
    isNamed && label([0, 3 - ry], { fill: colors.unknown, 'font-size': 10 }, depth === 1 ? '1 hop' : `${depth} hops`),
  ]
}

function drawLine(branch: Branch, { rings, pace, radius }: Scene, isChosen: boolean): Content {
  if (branch.isMissed && !isTraced(branch)) return undefined
  const line = { d: rings.curveTo(branch), stroke: colors[wayOf(branch)] }
  if (!isTraced(branch) || branch.afterMs === undefined) return tag('path', { ...line, 'stroke-dasharray': '2 4' })
  const end = pace.secondOf(branch.afterMs)
  const start = Math.max(end - 1.2, Math.min(end - 0.05, pace.secondOf(branch.parent?.afterMs)))
  const thickness = isChosen ? { 'stroke-width': 3 } : { 'stroke-width': radius / 4.5, opacity: 0.7 }
  const growing = animate('stroke-dashoffset', [1, 0], [start, end])
  return tag('path', { ...line, ...thickness, pathLength: 1, 'stroke-dasharray': '1 2' }, growing)
}

function drawPeer(branch: Branch, { rings, pace, radius }: Scene, name: string): Markup {
  const { peer, parent, hops, way, afterMs, isSilent, isMissed } = branch
  const [cx, cy] = rings.placeOf(branch)
  const color = parent === undefined ? colors.pushed : colors[wayOf(branch)]
  const second = pace.secondOf(afterMs)
  const facts = [name, way, !isMissed && afterMs && timeText(afterMs), isSilent && 'did not answer']
  const path = isTraced(branch) && !isMissed && { 'data-from': branch.from, 'data-hops': hops, 'data-way': way }
  const look = {
    r: parent === undefined ? 11 : radius,
    stroke: color,
    fill: isSilent || isMissed ? colors.ground : color,
  }
  return tag(
    'circle',
    { cx, cy, ...look, 'data-peer': peer, ...path },
    tag('title', {}, facts.filter(Boolean).join(', ')),
    second > 0 && animate('fill-opacity', [0, 1], [second - 0.1, second]),
  )
}

function drawName(branch: Branch, { rings, pace, radius }: Scene, name: string): Content {
  if (branch.isMissed) return undefined
  const [x, y] = rings.placeOf(branch)
  const top = y + (branch.parent === undefined ? 11 : radius) + 12
  const second = pace.secondOf(branch.afterMs)
  const time = branch.parent && branch.afterMs !== undefined && timeText(branch.afterMs)
  const appearing = animate('opacity', [0, 1], [second - 0.1, second])
  return [
    label([x, top], { fill: colors.ink }, name.length > 20 ? `${name.slice(0, 9)}…${name.slice(-10)}` : name),
    time && label([x, top + 11], { fill: colors.unknown, 'font-size': 10 }, time, appearing),
  ]
}

function drawLegend(entries: readonly [color: string, text: string][], y: number): Content {
  const spans = entries.map(([fill, text], at) => [tag('tspan', { fill, dx: at && 16 }, '━ '), text])
  return tag('text', { y, fill: colors.unknown }, spans)
}
