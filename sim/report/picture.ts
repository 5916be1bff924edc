/** Draws a recorded batch's spread, with what only the simulator knows: wasted copies, and peers that were down. */
import { animate, colors, drawSpread, label, type Scene } from '../../node/base/spread/drawing.ts'
import type { Point } from '../../node/base/spread/layout.ts'
import { type Content, type Markup, tag } from '../../node/base/spread/markup.ts'
import { type Tree, treeOf } from '../../node/base/spread/tree.ts'
import { type Absence, type Journey, spreadOf, type WastedCopy } from './journey.ts'

const red = colors.missed
/** With more absent peers than this, their names and lost paths would hide the tree. */
const detailedMax = 8
/** With more wasted copies than this, only the chosen peer's copies get lines. */
const wastedLinesMax = 24

export function drawJourney({ batch, absences }: Journey, peers: readonly string[], chosen?: string): Markup {
  const { publisher, arrivals, wasted, tree: reached } = spreadOf(batch, peers)
  // A peer that never got the batch keeps its earlier place, so that the detour is visible.
  const known = new Set(reached.map(({ peer }) => peer))
  const missed = absences.map(({ peer, fedBy, usualMs }) => {
    return { peer, from: known.has(fedBy) ? fedBy : undefined, afterMs: usualMs, isMissed: true }
  })
  const tree = treeOf(publisher, [...arrivals, ...missed])
  const lines = wasted.length > wastedLinesMax ? wasted.filter(({ peer }) => peer === chosen) : wasted
  return drawSpread(tree, {
    nameOf: (peer) => peer,
    chosen,
    layersOf: (scene) => {
      const placeOf = placesIn(tree, scene)
      const isDetailed = ({ peer }: Absence) => absences.length <= detailedMax || peer === chosen
      const detailed = absences.filter(isDetailed)
      const legend: [string, string][] = []
      if (wasted.length > 0) legend.push([colors.unknown, 'wasted copy'])
      if (absences.length > 0) legend.push([red, 'dead peer, and its earlier paths'])
      return {
        below: [
          drawWaste(wasted, placeOf, scene),
          lines.map((copy) => drawWastedLine(copy, placeOf, scene)),
          detailed.map((absence) => drawLostPaths(absence, placeOf)),
        ],
        above: absences.map((absence) => drawCross(absence, placeOf(absence.peer), scene, isDetailed(absence))),
        legend,
      }
    },
  })
}

type PlaceOf = (peer: string) => Point | undefined

function placesIn(tree: Tree, { rings }: Scene): PlaceOf {
  const places = new Map(tree.map((branch) => [branch.peer, rings.placeOf(branch)]))
  return (peer) => places.get(peer)
}

/** A grey halo grows with the number of copies that a peer did not need. */
function drawWaste(wasted: readonly WastedCopy[], placeOf: PlaceOf, { pace, radius }: Scene): Content {
  return [...Map.groupBy(wasted, ({ peer }) => peer)].map(([peer, copies]) => {
    const [cx, cy] = placeOf(peer) ?? []
    const second = pace.secondOf(copies[0]?.afterMs)
    const r = radius * Math.sqrt(1 + 1.3 * Math.min(copies.length, 6))
    const halo = { cx, cy, r, fill: colors.unknown, opacity: 0.28 }
    return cx !== undefined && tag('circle', halo, animate('fill-opacity', [0, 1], [second - 0.1, second]))
  })
}

function drawWastedLine({ peer, from, afterMs }: WastedCopy, placeOf: PlaceOf, { pace }: Scene): Content {
  const d = arcOf(placeOf(from), placeOf(peer))
  const second = pace.secondOf(afterMs)
  const line = { d, stroke: colors.unknown, opacity: 0.3, pathLength: 1, 'stroke-dasharray': '1 2' }
  return d && tag('path', line, animate('stroke-dashoffset', [1, 0], [second - 0.4, second]))
}

function drawLostPaths({ peer, fed }: Absence, placeOf: PlaceOf): Content {
  return fed.map((child) => {
    const d = arcOf(placeOf(peer), placeOf(child))
    return d && tag('path', { d, stroke: red, 'stroke-width': 1.3, 'stroke-dasharray': '4 4', opacity: 0.8 })
  })
}

function drawCross({ peer, why }: Absence, place: Point | undefined, { radius }: Scene, isNamed: boolean): Content {
  if (place === undefined) return undefined
  const [x, y] = place
  const arm = isNamed ? Math.max(6, radius) : radius
  const d = `M${x - arm},${y - arm}l${2 * arm},${2 * arm}m0,${-2 * arm}l${-2 * arm},${2 * arm}`
  const stroke = { stroke: red, 'stroke-width': arm / 2.4, 'stroke-linecap': 'round' }
  return [
    tag('path', { d, ...stroke, 'pointer-events': 'none', 'data-absent': peer }),
    isNamed && label([x, y - arm - 6], { fill: red, 'font-weight': 600 }, `${peer} ${whyText(why)}`),
  ]
}

export function whyText(why: Absence['why']): string {
  return why === 'power' ? 'without power' : why
}

function arcOf(from: Point | undefined, to: Point | undefined): string | undefined {
  if (from === undefined || to === undefined) return undefined
  const bend = [(from[0] + to[0]) / 2 + (to[1] - from[1]) / 8, (from[1] + to[1]) / 2 - (to[0] - from[0]) / 8]
  return `M${from}Q${bend} ${to}`
}
