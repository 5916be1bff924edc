/** Finds the faults that touched certain peers in a certain period. */
import { never } from '../disks/history.ts'
import { type FaultEvent, flagsOf } from '../fault/kinds.ts'
import type { FaultNote, History } from '../history.ts'
import { calmAfterMs } from '../workload/gateway/machine.ts'
import type { Recorded } from './judge.ts'

/** The time that a peer needs after its start to find the other peers and to learn the registry. */
const startMs = 5_000

/** Returns the reason why the peers may have been out of touch at some time from `from` to `to`. */
export function troubleOf(evidence: Recorded, peers: readonly string[], from: number, to: number): string | undefined {
  const { faults, peerNotes } = evidence.history
  const fault = faults.find(({ event, at, endedAt = never }) => {
    // Every list in a fault is a list of peers.
    const touched: string[] = 'peer' in event ? [event.peer] : Object.values(event).filter(Array.isArray).flat()
    const isOver = endedAt + (flagsOf(event).disturbs === 'nothing' && event.kind !== 'power' ? 0 : calmAfterMs) < from
    return at <= to && !isOver && touched.some((peer) => peers.includes(peer))
  })
  if (fault !== undefined) return `fault: ${fault.event.kind}`
  if (relayStopsOf(evidence).some((stop) => stop.from <= to && stop.to + calmAfterMs >= from)) return 'a relay stopped'
  const hasStarted = peerNotes.some(({ peer, at }) => peers.includes(peer) && at <= to && at + startMs > from)
  return hasStarted ? 'a peer started or stopped' : undefined
}

export function pausesOf({ faults }: History, peer: string): FaultNote[] {
  return faults.filter(({ event }) => isPause(event) && event.peer === peer)
}

/** Returns the periods in which a possible relay was down or paused. Relayed links fail in those periods. */
export function relayStopsOf({ plan, history }: Recorded): { peer: string; from: number; to: number }[] {
  if (!plan.peers.some(({ router }) => router)) return []
  return plan.peers.flatMap(({ name: peer, router }) => {
    if (router) return []
    const notes = history.peerNotes.filter((note) => note.peer === peer)
    const startAfter = (from: number) => notes.find(({ what, at }) => what === 'started' && at >= from)?.at ?? never
    const stops = notes.filter(({ what }) => what === 'killed' || what === 'power')
    return [
      ...stops.map(({ at }) => ({ peer, from: at, to: startAfter(at) })),
      ...pausesOf(history, peer).map(({ at, endedAt = never }) => ({ peer, from: at, to: endedAt })),
    ]
  })
}

function isPause(event: FaultEvent): event is Extract<FaultEvent, { peer: string }> {
  return flagsOf(event).disturbs === 'process' && 'peer' in event
}
