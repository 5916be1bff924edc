/**
 * Places a large mesh by distance. Peers that can reach each other form an island, with rings by hops around one peer.
 * Only the shortest paths are drawn, because all connections would be a tangle.
 */
import { type Point, Rings } from '../../../node/base/spread/layout.ts'
import { type Content, tag } from '../../../node/base/spread/markup.ts'
import { type Arrival, type Tree, treeOf } from '../../../node/base/spread/tree.ts'
import type { Arrangement } from './circle.ts'
import { connectionsAt, data, isUp } from './data.ts'
import { cutsAt } from './faults.ts'
import { many } from './text.ts'

const islandsMax = 4
const width = 740
/** The distance between the peers that belong to no island. They stand in rows at the bottom. */
const pitch = data.peers.length > 100 ? 8 : 14
const inRow = Math.floor(width / pitch)

export function islandsAt(ms: number, centre: string | undefined): Arrangement {
  const islands = treesAt(ms, centre)
    .filter((tree) => tree.length > 1)
    .sort((a, b) => b.length - a.length)
    .slice(0, islandsMax)
  const placed = new Set(islands.flat().map(({ peer }) => peer))
  const others = data.peers.filter((peer) => !placed.has(peer))
  const rows = Math.ceil(others.length / inRow)
  const top = 228 - pitch * rows
  const rowLeft = (-pitch * (Math.min(inRow, others.length) - 1)) / 2
  const places = new Map(
    others.map((peer, at): [string, Point] => [
      peer,
      [rowLeft + pitch * (at % inRow), top + pitch * Math.floor(at / inRow)],
    ]),
  )
  const lines: Arrangement['lines'] = []
  const ground: Content[] = [rows > 0 && tag('text', { y: top - 10, class: 'soft' }, `${others.length} down or apart`)]
  const sum = islands.reduce((total, { length }) => total + Math.sqrt(length), 0)
  let left = -width / 2
  for (const tree of islands) {
    const half = (width * Math.sqrt(tree.length)) / sum / 2
    const reachY = Math.min(half, (top + 150) / 2)
    const middle: Point = [left + half, (top - 240) / 2]
    const rings = new Rings(tree, [Math.min(0.92 * half, 1.6 * reachY), reachY], middle)
    for (const branch of tree) {
      places.set(branch.peer, rings.placeOf(branch))
      if (branch.parent) lines.push({ a: branch.parent.peer, b: branch.peer, d: rings.curveTo(branch) })
    }
    const caption = `${tree.length} peers within ${many(rings.count, 'hop')} of ${tree[0].peer}`
    ground.push(tag('text', { x: middle[0], y: middle[1] - reachY - 12, class: 'soft' }, caption))
    left += 2 * half
  }
  return { places, lines, ground }
}

/** Searches breadth first, over the connections that work. */
function treesAt(ms: number, centre: string | undefined): Tree[] {
  const isCut = cutsAt(ms)
  const friends = new Map(data.peers.filter((peer) => isUp(peer, ms)).map((peer) => [peer, [] as string[]]))
  for (const [a, b] of connectionsAt(ms)) {
    if (isCut(a, b) || !friends.has(a) || !friends.has(b)) continue
    friends.get(a)?.push(b)
    friends.get(b)?.push(a)
  }
  const unseen = new Set(friends.keys())
  const trees: Tree[] = []
  for (const root of [centre ?? '', ...friends.keys()]) {
    if (!unseen.delete(root)) continue
    const found: Arrival[] = [{ peer: root }]
    for (const { peer: from } of found)
      for (const peer of friends.get(from) ?? []) if (unseen.delete(peer)) found.push({ peer, from })
    trees.push(treeOf(root, found))
  }
  return trees
}
