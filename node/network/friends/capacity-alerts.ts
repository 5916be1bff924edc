/**
 * Reports limits that prevent other peers from connecting or replicating. Each alert is raised once, and is cleared
 * when the limit has not been reached for a while.
 */
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'

type Limit = 'connectionsMax' | 'guestsMax' | 'bridgeHopsMax'
/** Raises an alert and returns a function that clears it, like `OnLimit` in `topic/stall-alerts`. */
export type OnLimit = (limit: Limit, reason: string, topic?: TopicName) => () => void

interface Alert {
  since: number
  seenAt: number
  end: (() => void) | undefined
}

/**
 * How long `connectionsMax` must be reached before it is reported. A burst of new connections is over by then, because
 * surplus guests are disconnected after `limits.friendshipMsMin`.
 */
const burstMs = 3 * limits.friendshipMsMin
/** The quiet time that clears an alert. It spans several bridge searches, which repeat every `limits.bridgeAskMs`. */
const overMs = 4 * limits.bridgeAskMs

const messages: Record<Limit, string> = {
  connectionsMax: `All ${limits.connectionsMax} connections of this peer are in use, so new connections are refused. Start more peers, and have new peers join through them.`,
  guestsMax: `More than ${limits.guestsMax} guests use this peer and no other peer is available, so guests are disconnected for a while in turn. Start more peers, which the guests will find automatically.`,
  bridgeHopsMax: `Peers that store this topic cannot reach each other and are more than ${limits.bridgeHopsMax} hops apart, so each has only some of the records. Have one of them join the other by address, or have both join a peer that they can reach.`,
}

export class CapacityAlerts {
  readonly #clock: Clock
  readonly #tell: OnLimit
  readonly #alerts = new Map<string, Alert>()

  constructor(clock: Clock, tell: OnLimit) {
    this.#clock = clock
    this.#tell = tell
  }

  reached(limit: Limit, topic?: TopicName): void {
    const now = this.#clock.now()
    const key = `${limit} ${topic ?? ''}`
    const alert = getOrAdd(this.#alerts, key, () => ({ since: now, seenAt: now, end: undefined }))
    alert.seenAt = now
    if (limit === 'connectionsMax' && now - alert.since < burstMs) return
    alert.end ??= this.#tell(limit, messages[limit], topic)
  }

  endPast(): void {
    const now = this.#clock.now()
    for (const [key, { seenAt, end }] of this.#alerts) {
      if (now - seenAt < overMs) continue
      this.#alerts.delete(key)
      end?.()
    }
  }
}
