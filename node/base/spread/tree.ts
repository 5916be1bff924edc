/**
 * Builds the tree along which a record spread: each peer hangs below the friend that brought it the record. The
 * simulator's report, the console and `grapevine why` share this room, so its files must also run in a browser.
 */
import type { RecordSight, Way } from '../types.ts'

/** How one peer got the record. A peer that has restarted since knows only that it has the record. */
export interface Arrival {
  peer: string
  from?: string | undefined
  /** The time from publishing until the record was on the peer's disk. */
  afterMs?: number | undefined
  way?: Way | undefined
  /** True if the peer never got the record. `from` and `afterMs` then tell how it usually gets records. */
  isMissed?: boolean
}

export interface Branch extends Arrival {
  /** The sender's branch. If the path to the sender is unknown, this is the publisher's branch. */
  parent: Branch | undefined
  children: Branch[]
  depth: number
  /** Undefined if a part of the path from the publisher is unknown. */
  hops: number | undefined
  /** True if the peer told nothing itself, and is known only as a sender or as the publisher. */
  isSilent: boolean
}

/** The publisher comes first, and each branch comes directly before its children. */
export type Tree = [Branch, ...Branch[]]

/** Only a peer's first arrival counts. Every peer is in the tree once, even if the arrivals contradict each other. */
export function treeOf(publisher: string, arrivals: readonly Arrival[]): Tree {
  const branches = new Map<string, Branch>()
  const add = (arrival: Arrival, isSilent: boolean) => {
    const branch = { ...arrival, parent: undefined, children: [], depth: 0, hops: undefined, isSilent }
    if (!branches.has(arrival.peer)) branches.set(arrival.peer, branch)
  }
  add({ peer: publisher, afterMs: 0 }, !arrivals.some(({ peer }) => peer === publisher))
  for (const arrival of arrivals) add(arrival, false)
  for (const { from } of branches.values()) if (from !== undefined) add({ peer: from }, true)
  const [root, ...others] = [...branches.values()] as Tree
  // The latest arrivals are attached first, so that a cycle is cut at its earliest arrival.
  for (const branch of others.sort((a, b) => (b.afterMs ?? 0) - (a.afterMs ?? 0))) {
    const sender = branch.from === undefined ? undefined : branches.get(branch.from)
    branch.parent = sender === undefined || pathTo(sender).includes(branch) ? root : sender
  }
  for (const branch of others.reverse()) branch.parent?.children.push(branch)
  root.hops = 0
  return listed(root) as Tree
}

export function treeOfSights(sights: readonly [RecordSight, ...RecordSight[]]): Tree {
  const time = sights.find((sight) => sight.time !== undefined)?.time
  const arrivals = sights.map(({ peer, from, at, way }) => {
    return { peer, from, way, afterMs: at === undefined || time === undefined ? undefined : at - time }
  })
  return treeOf(sights[0].publisher, arrivals)
}

/** Whether the record is known to have come from the branch's parent. */
export function isTraced({ from, parent }: Branch): boolean {
  return parent !== undefined && parent.peer === from
}

/** Returns the branches from the publisher down to `branch`. */
export function pathTo(branch: Branch): Branch[] {
  const path: Branch[] = []
  for (let step: Branch | undefined = branch; step !== undefined; step = step.parent) path.push(step)
  return path.reverse()
}

export function slowestOf(tree: Tree): Branch {
  const reached = tree.filter(({ isMissed }) => !isMissed)
  return reached.reduce((slowest, branch) => ((branch.afterMs ?? 0) > (slowest.afterMs ?? 0) ? branch : slowest))
}

export function timeText(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`
  return ms < 600_000 ? `${(ms / 1_000).toFixed(1)} s` : `${Math.round(ms / 60_000)} min`
}

function listed(branch: Branch, list: Branch[] = []): Branch[] {
  list.push(branch)
  for (const child of branch.children) {
    child.depth = branch.depth + 1
    if (branch.hops !== undefined && isTraced(child)) child.hops = branch.hops + 1
    listed(child, list)
  }
  return list
}
