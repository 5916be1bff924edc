/** Parses and compares the flows of a link. This file does no IO. */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { defaultNamespace, nameOf, storedNameOf } from '../../base/wire/namespace.ts'
import { isSubjectFilter } from '../../base/wire/subject.ts'

export type FlowKind = 'queue' | 'topic' | 'log' | 'subject'
export type Direction = 'in' | 'out'
export type Flows = Readonly<Record<Direction, readonly string[]>>

/** The flows that one forwarder serves: a queue, a topic, a log, or all subjects of one direction. */
export interface Channel {
  /** The flow, or `subject`. */
  readonly id: string
  readonly kind: FlowKind
  /** One name, or the filters. */
  readonly names: readonly string[]
}

export const linkName = z.string().regex(/^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/)
export const noFlows: Flows = { in: [], out: [] }

export function partsOf(flow: string): [kind: FlowKind, name: string] {
  const colon = flow.indexOf(':')
  return [flow.slice(0, colon) as FlowKind, flow.slice(colon + 1)]
}

export function isFlow(flow: string): boolean {
  const [kind, name] = partsOf(flow)
  if (!/^(queue|topic|log|subject):\P{C}{1,255}$/u.test(flow)) return false
  if (kind === 'subject') return isSubjectFilter(name)
  const stored = storedNameOf(defaultNamespace, name)
  return kind === 'queue' ? stored !== undefined && nameOf(stored) === name : stored === name
}

const flowList = z.array(z.string().refine(isFlow)).max(limits.meshLinkFlowsMax)
export const flowsShape = z.object({ in: flowList, out: flowList })

export function mapFlows(of: (direction: Direction) => readonly string[]): { in: string[]; out: string[] } {
  return { in: [...new Set(of('in'))], out: [...new Set(of('out'))] }
}

export function resolved(flows: Flows, link: string): Flows {
  return mapFlows((direction) => flows[direction].map((flow) => flow.replaceAll('{link}', link)))
}

/** Whether `wide` includes everything that `narrow` names. A subject's name is a filter too. */
export function covers(wide: string, narrow: string): boolean {
  if (wide === narrow) return true
  const [[kind, filter], [otherKind, other]] = [partsOf(wide), partsOf(narrow)]
  return kind === 'subject' && otherKind === 'subject' && filterCovers(filter, other)
}

export function filterCovers(wide: string, narrow: string): boolean {
  const [outer, inner] = [wide.split('/'), narrow.split('/')]
  if (narrow.startsWith('$') && !wide.startsWith('$')) return false
  for (const [at, level] of outer.entries()) {
    if (level === '#') return true
    if (inner[at] === undefined || inner[at] === '#' || (level !== '+' && level !== inner[at])) return false
  }
  return outer.length === inner.length
}

/** Returns the flows of each side that the other side includes. */
export function common(one: Flows, other: Flows): Flows {
  const within = (narrow: readonly string[], wide: readonly string[]) =>
    narrow.filter((flow) => wide.some((each) => covers(each, flow)))
  return mapFlows((direction) => {
    const all = [...new Set([...within(one[direction], other[direction]), ...within(other[direction], one[direction])])]
    return all
      .filter((flow) => !all.some((each) => each !== flow && covers(each, flow)))
      .slice(0, limits.meshLinkFlowsMax)
  })
}

export function channelIdOf(flow: string): string {
  return flow.startsWith('subject:') ? 'subject' : flow
}

export function channelsOf(flows: readonly string[]): Map<string, Channel> {
  const channelOf = ([id, own]: [string, string[]]): [string, Channel] => [
    id,
    { id, kind: partsOf(own[0] as string)[0], names: own.map((flow) => partsOf(flow)[1]).sort() },
  ]
  return new Map(Array.from(Map.groupBy(flows, channelIdOf), channelOf))
}
