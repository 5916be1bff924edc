/** Sums the backlogs of links, and tells them apart from the backlogs of applications. */
import type { InventoryQueue, InventorySession, InventorySubscription, LinkFlow, LinkSummary } from '../types.ts'

export interface LinkTotals {
  backlog: number | undefined
  oldestAgeMs: number | undefined
  missed: number | undefined
}

/** A figure is undefined if no flow has it. */
export function totalsOf(flows: readonly LinkFlow[]): LinkTotals {
  // All flows of subjects in one direction share their backlog.
  const counted = [...new Map(flows.map((its) => [its.direction + its.flow.replace(/^subject:.*/s, ''), its])).values()]
  const fold = (field: keyof LinkTotals, join: (a: number, b: number) => number) => {
    const known = counted.flatMap((flow) => flow[field] ?? [])
    return known.length === 0 ? undefined : known.reduce((a, b) => join(a, b))
  }
  const add = (a: number, b: number) => a + b
  return { backlog: fold('backlog', add), oldestAgeMs: fold('oldestAgeMs', Math.max), missed: fold('missed', add) }
}

/** Returns why a link or one of its flows waits. */
export function problemOf({ problem, flows }: LinkSummary): string | undefined {
  return problem ?? flows.find((flow) => flow.problem !== undefined)?.problem
}

/** Whether the link needs an operator. An offline link does not. */
export function isStuck({ state, isShared, flows }: LinkSummary): boolean {
  return state === 'refused' || isShared === true || flows.some(({ problem }) => problem !== undefined)
}

/** Each function returns the name of the link that forwards the object's backlog, if there is one. */
export interface LinkSources {
  ofQueue(queue: InventoryQueue): string | undefined
  ofSubscription(subscription: InventorySubscription): string | undefined
  ofSession(session: InventorySession): string | undefined
}

export function sourcesOf(links: readonly LinkSummary[] = []): LinkSources {
  const byPlace = new Map<string, string>()
  const placeOf = (...parts: string[]) => JSON.stringify(parts)
  for (const { name, role, namespace, flows } of links)
    for (const { flow, direction } of flows) {
      if ((direction === 'out') !== (role === 'hub')) continue
      if (flow.startsWith('queue:')) byPlace.set(placeOf(namespace, flow), name)
      else if (flow.startsWith('subject:')) byPlace.set(placeOf(namespace, 'session', `link/${name}`), name)
      else byPlace.set(placeOf(namespace, flow, `link-${name}`), name)
    }
  const find = (...parts: string[]) => (byPlace.size === 0 ? undefined : byPlace.get(placeOf(...parts)))
  return {
    ofQueue: ({ namespace, name }) => find(namespace, `queue:${name}`),
    ofSubscription: ({ namespace, kind, source, name }) =>
      kind === 'group' ? undefined : find(namespace, `${kind === 'log-group' ? 'log' : 'topic'}:${source}`, name),
    ofSession: ({ namespace, name }) => find(namespace, 'session', name),
  }
}
