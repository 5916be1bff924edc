/** The faults of the run, with their texts, colours and cuts. */
import { cutOf, cutOff } from '../../fault/network.ts'
import type { Cut } from '../../fault/target.ts'
import type { Fault } from '../recording.ts'
import { data, endMs } from './data.ts'
import { few } from './text.ts'

export interface ShownFault {
  event: Fault
  at: number
  end: number
  text: string
  color: string
  cut: Cut | undefined
}

/** A fault without a duration stays visible this long. */
const shownMsMin = 400
const networkKinds = ['partition', 'delay', 'reset', 'halfopen', 'router', 'zone']
const processKinds = ['pause', 'kill', 'power', 'churn', 'skew']
export const diskColor = 'var(--blue)'

const words: Partial<Record<Fault['kind'], string>> = {
  kill: 'killed',
  power: 'power cut',
  pause: 'paused',
  wipe: 'wiped',
  bitflip: 'bits flipped',
  fulldisk: 'disk full',
  slowdisk: 'slow disk',
  rollback: 'old disk',
  truncate: 'files cut',
  skew: 'clock jumped',
  reset: 'connections reset',
  halfopen: 'half-open',
}

export const faults: ShownFault[] = data.faults.map(({ event, at, endedAt = endMs }) => {
  return { event, at, end: endedAt, text: textOf(event), color: colorOf(event), cut: cutBy(event) }
})

export function faultsAt(ms: number): ShownFault[] {
  return faults.filter(({ at, end }) => at <= ms && ms < Math.max(end, at + shownMsMin))
}

/** Returns a function that tells whether the link between two peers is cut in either direction. */
export function cutsAt(ms: number): Cut {
  const cuts = faults.flatMap(({ at, end, cut }) => (cut && at <= ms && ms < end ? [cut] : []))
  return (a, b) => cuts.some((cut) => cut(a, b) || cut(b, a))
}

function textOf(event: Fault): string {
  const word = words[event.kind] ?? event.kind
  if (event.kind === 'partition') {
    if (event.shape === 'ring') return `partition: ring of ${event.a.length}`
    return `partition: ${few(event.a)} ${event.shape === 'oneway' ? '↛' : '|'} ${few(event.b)}`
  }
  if (event.kind === 'delay') return `slow: ${few(event.from)} → ${few(event.to)}`
  if ('a' in event) return `${word}: ${few(event.a)} – ${few(event.b)}`
  return `${word}: ${'peers' in event ? few(event.peers) : event.peer}`
}

function colorOf({ kind }: Fault): string {
  if (networkKinds.includes(kind)) return 'var(--grape)'
  return processKinds.includes(kind) ? 'var(--amber)' : diskColor
}

function cutBy(event: Fault): Cut | undefined {
  if (event.kind === 'partition') return cutOf(event)
  return event.kind === 'zone' && event.how === 'cut' ? cutOff(event.peers) : undefined
}
