/** Moves one partition between peers. Gateways must offer this class only to administrators. */
import { limits } from '../base/limits.ts'
import type { PeerId, TopicName } from '../base/types.ts'
import { peerOf } from '../messaging/log/consensus/replica-id.ts'
import { leaderFirst } from '../messaging/log/placement/placements.ts'
import type { Logs } from '../messaging/log-api/logs.ts'

export class PartitionMoves {
  readonly #logs: Logs
  readonly #topic: TopicName

  constructor(logs: Logs, topic: TopicName) {
    this.#logs = logs
    this.#topic = topic
  }

  /** The wanted voters, with the preferred leader first. Undefined if the peers choose them. */
  get wanted(): readonly PeerId[] | undefined {
    return this.#logs.placements.peersOf(this.#topic)
  }

  /** Asks the leader for the voters, and lists the leader first. Resolves with an empty list if they are unknown. */
  async voters(): Promise<PeerId[]> {
    const { voters = [], leader } = (await this.#logs.view(this.#topic)) ?? {}
    return leaderFirst(voters.map(peerOf), leader && peerOf(leader))
  }

  async pending(): Promise<{ from: readonly PeerId[]; to: readonly PeerId[] } | undefined> {
    const { placements } = this.#logs
    if (placements.of(this.#topic) === undefined) return undefined
    const from = await this.voters()
    const placement = placements.pending(this.#topic, from)
    return placement && { from, to: placement.to }
  }

  /** Resolves with the reason if the move is refused. Rejects with `InvalidOption` or `RegistryFull`. */
  async start(voters: readonly PeerId[], to: readonly PeerId[]): Promise<string | undefined> {
    const { placements, rebalancer } = this.#logs
    const objection = rebalancer.objectionTo(to, voters)
    if (objection === undefined) await placements.set(this.#topic, { from: voters, to, at: 0 })
    return objection
  }

  /** Resolves with false if the partition is not moving. */
  async cancel(voters: readonly PeerId[]): Promise<boolean> {
    const { placements } = this.#logs
    if (placements.pending(this.#topic, voters) === undefined) return false
    await placements.set(this.#topic, { from: voters, to: voters, at: 0 })
    return true
  }

  /** Waits for the preferred leader, to which any other leader hands over by itself. */
  async elect(timeoutMs: number): Promise<'not-needed' | 'elected' | 'unavailable'> {
    const logs = this.#logs
    const [preferred] = this.wanted ?? []
    if (preferred === undefined) return 'not-needed'
    for (let waitedMs = 0; ; waitedMs += limits.logTickMs) {
      const { leader, voters = [], missing = [] } = (await logs.view(this.#topic)) ?? {}
      if (leader !== undefined && peerOf(leader) === preferred) return waitedMs === 0 ? 'not-needed' : 'elected'
      const isFit = voters.some((voter) => peerOf(voter) === preferred && !missing.includes(voter))
      if (!isFit || waitedMs >= Math.min(timeoutMs, limits.logWaitMsMax)) return 'unavailable'
      await logs.waits.until(() => false, limits.logTickMs)
    }
  }
}
