/**
 * Replaces the relay server's expiry of reservations. The library does not cancel the timer of a renewal, so it would
 * close all relayed connections of a peer one lifetime after that peer's first renewal.
 */
import type { CircuitRelayService } from '@libp2p/circuit-relay-v2'
import type { PeerId } from '@libp2p/interface'
import { limits } from '../../../base/limits.ts'
import type { Clock } from '../../../base/ports.ts'

interface Internals {
  reservationStore: { reserve(peer: PeerId, ...rest: unknown[]): unknown }
}

/** Each request for a reservation deletes the expired reservations. Their open connections stay open. */
export function takeOverExpiry(server: CircuitRelayService, clock: Clock): void {
  const { reservations } = server
  const { reservationStore } = server as unknown as Internals
  const reserve = reservationStore.reserve.bind(reservationStore)
  const expiresAt = new WeakMap<object, number>()
  reservationStore.reserve = (peer, ...rest) => {
    for (const [holder, held] of reservations.entries())
      if ((expiresAt.get(held) ?? 0) <= clock.now()) reservations.delete(holder)
    const result = reserve(peer, ...rest)
    const reservation = reservations.get(peer)
    if (reservation === undefined) return result
    reservation.signal.clear()
    reservation.signal.reset = () => undefined
    expiresAt.set(reservation, clock.now() + limits.reservationMs)
    return result
  }
}
