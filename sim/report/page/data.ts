/** The data of the report, and what several parts of the page derive from it. */
import { type Content, sourceOf } from '../../../node/base/spread/markup.ts'
import { Downtimes } from '../downtime.ts'
import type { ReportData } from '../report.ts'

export function element<E extends Element = HTMLElement>(id: string): E {
  return document.querySelector(`#${id}`) as E
}

export function fill(id: string, ...content: Content[]): void {
  element(id).innerHTML = sourceOf(content)
}

export const data: ReportData = JSON.parse(element('data').textContent)
export const endMs = Math.max(1, data.endMs, data.judged?.safetyMs ?? 0)
export const downtimes = new Downtimes(data)
/** The choices in the address, as in `#theme=dark&t=12&record=FEED/INDEX`. */
export const address = new URLSearchParams(location.hash.slice(1))

export function stepAt(ms: number): number {
  return clamp(Math.floor(ms / data.activity.stepMs), 0, data.activity.published.length - 1)
}

/** Returns each pair of connected peers once. */
export function connectionsAt(ms: number): [string, string][] {
  const pairs = new Map<number, [string, string]>()
  for (const [a, b, openedAt, closedAt = Infinity] of data.connections) {
    if (ms < openedAt || ms >= closedAt) continue
    pairs.set(Math.min(a, b) * data.peers.length + Math.max(a, b), [data.peers[a] ?? '', data.peers[b] ?? ''])
  }
  return [...pairs.values()]
}

export function isUp(peer: string, ms: number): boolean {
  const down = downtimes.at(peer, ms)
  return down === undefined || down.why === 'paused'
}

export function clamp(value: number, low: number, high: number): number {
  return Math.max(low, Math.min(high, value))
}

/** Returns the value of a `data-` attribute on the event's target or around it. */
export function clicked({ target }: Event, name: string): string | undefined {
  return (target as Element).closest(`[data-${name}]`)?.getAttribute(`data-${name}`) ?? undefined
}
