/** Finds the faults that touched certain peers in a certain period. */
import { never } from '../disks/history.ts'
import { flagsOf } from '../fault/kinds.ts'
import { calmAfterMs } from '../workload/gateway/machine.ts'
import { type Evidence, relayStopsOf } from './judge.ts'

/** The time that a peer needs after its start to find the other peers and to learn the registry. */
const startMs = 5_000

/** Returns the reason why the peers may have been out of touch at some time from `from` to `to`. */
export function troubleOf(evidence: Evidence, peers: readonly string[], from: number, to: number): string | undefined {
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
