/** libp2p creates an event after every write to a stream or a connection, although hardly anybody listens to it. */

export interface EventSource {
  listenerCount(type: string): number
  dispatchEvent(event: Event): boolean
  safeDispatchEvent(type: never, detail?: { detail?: unknown }): boolean
}

export function skipUnheardEvents(source: EventSource): void {
  source.safeDispatchEvent = dispatchIfHeard
}

function dispatchIfHeard(this: EventSource, type: string, detail?: { detail?: unknown }): boolean {
  return this.listenerCount(type) === 0 || this.dispatchEvent(new CustomEvent(type, detail))
}
