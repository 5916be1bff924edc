/** Prints the tree along which a record spread. */
import { type Branch, isTraced, pathTo, timeText, treeOfSights } from '../../node/base/spread/tree.ts'
import type { RecordSight } from '../../node/index.ts'
import { table } from '../output.ts'

export function spreadText(sights: readonly [RecordSight, ...RecordSight[]], nameOf: (peer: string) => string): string {
  const byPeer = new Map<string, RecordSight>(sights.map((sight) => [sight.peer, sight]))
  const rows = treeOfSights(sights).map((branch) => [
    `${indentOf(branch)}${nameOf(branch.peer)}`,
    String(branch.hops ?? '?'),
    branch.parent === undefined || branch.afterMs === undefined ? '-' : timeText(branch.afterMs),
    wayText(branch, nameOf),
    heldText(byPeer.get(branch.peer)),
  ])
  return table(['PEER', 'HOPS', 'AFTER', 'WAY', 'HELD'], rows)
}

function indentOf(branch: Branch): string {
  const steps = pathTo(branch).slice(1)
  const parts = steps.map((step) => {
    const isLast = step.parent?.children.at(-1) === step
    if (step !== branch) return isLast ? '   ' : '│  '
    return `${isLast ? '└' : '├'}${isTraced(step) ? '─' : '?'} `
  })
  return parts.join('')
}

function wayText(branch: Branch, nameOf: (peer: string) => string): string {
  const { parent, from, way = 'received' } = branch
  if (parent === undefined) return 'published'
  if (from === undefined) return 'unknown'
  return isTraced(branch) ? way : `${way} from ${nameOf(from)}`
}

function heldText(sight: RecordSight | undefined): string {
  if (sight === undefined) return 'no answer'
  if (sight.held === 'removed') return 'removed'
  return sight.offset === undefined ? 'yes' : `at ${sight.offset}`
}
