/** Lists the members of the cluster with their topics and votes, and finds missing replicas and voters. */

import type { Guest, LogStatus, Member, PeerId, Shortfall, TopicName } from '../../base/types.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { Holdings } from '../../cluster/members/holdings.ts'
import type { MembershipOptions } from './membership.ts'

export interface MemberListOptions extends Omit<MembershipOptions, 'logs'> {
  readonly holdings: Holdings
  /** With `isLocal`, no other peer is asked, and partitions without a replica on this peer are omitted. */
  logs(isLocal: boolean): Promise<LogStatus[]>
}

export class MemberList {
  readonly #options: MemberListOptions

  constructor(options: MemberListOptions) {
    this.#options = options
  }

  /** This peer comes first. A voter of a log is listed even if nothing else is known about it. */
  async list(logs: readonly LogStatus[]): Promise<Member[]> {
    const { members, claims } = this.#options
    const voters = logs.flatMap(({ state }) => state.flatMap(({ voters }) => voters.map(({ peer }) => peer)))
    const ids = [...new Set([...this.#ids(), ...claims.arbiters, ...voters])]
    const listed = ids.filter((id) => members.entries.removalOf(id) !== 'done')
    return Promise.all(listed.map((id) => this.#describe(id, logs)))
  }

  /** A command's temporary peer does not list itself. */
  guests(): Guest[] {
    const { members, presence } = this.#options
    const running = [...presence.cards()].flatMap(({ peer, role }) =>
      role === 'guest' && !members.entries.has(peer) && !members.entries.removalOf(peer) ? peer : [],
    )
    return Array.from(new Set([...members.entries.guests(), ...running]), (id) => {
      const [card, record] = [members.cardOf(id), members.entries.guestRecordOf(id)]
      const { name, zone } = card ?? record ?? {}
      const state = card !== undefined ? 'running' : record?.isStopped ? 'stopped' : 'absent'
      return { id, name, ...(zone !== undefined && { zone }), state, isInMemory: card?.storage === 'memory' }
    })
  }

  /** Absent members count too: a cluster of three that has lost a peer lacks replicas until that peer is removed. */
  async shortfalls(isLocal: boolean): Promise<Shortfall[]> {
    const { me, members, claims, logs } = this.#options
    const ids = this.#ids().filter((id) => members.disks.counts(id) && members.departureOf(id) !== 'removed')
    const running = ids.filter((id) => members.cardOf(id) !== undefined)
    const ofLogs = (await logs(isLocal)).flatMap(({ queue, name: log, replicas, state }) =>
      state.map(({ partition, voters }): Shortfall => {
        const subject = queue === undefined ? { name: log, partition } : { name: log, partition, queue }
        const has = voters.filter(({ peer, isThere }) => isThere && !members.isLeftBehind(peer)).length
        const possible = Math.min(replicas, ids.length)
        // In a cluster of two peers, one peer is the voter, and the other stores a replica without voting.
        if (possible === 2 && voters.length === 1)
          return { kind: 'log', ...subject, has: has * running.length, wanted: 2 }
        const wanted = Math.max(voters.length, possible - ((possible + 1) % 2))
        return { kind: 'log', ...subject, has, wanted }
      }),
    )
    // Removed arbiters are not missing, because the next claim replaces them.
    const arbiters = claims.arbiters.filter((id) => members.entries.removalOf(id) !== 'done')
    const has = arbiters.filter((id) => (id === me ? claims.hasTable : members.cardOf(id) !== undefined)).length
    const ofNames: Shortfall = { kind: 'council', name: '', has, wanted: arbiters.length }
    return [...(await this.#ofTopics(ids)), ...ofLogs, ofNames].filter(({ has, wanted }) => has < wanted)
  }

  async #ofTopics(ids: readonly PeerId[]): Promise<Shortfall[]> {
    const { me, members, holdings, placement, presence } = this.#options
    // A truncated presence card omits topics that its peer stores, so the replicas cannot be counted.
    if (members.cards().some(({ truncated }) => truncated)) return []
    const topics = placement.known()
    const carriersOf = (name: TopicName) => [...presence.carriersOf(name), ...(placement.isCarried(name) ? [me] : [])]
    for (const id of ids)
      if (members.cardOf(id) === undefined) for (const topic of await holdings.of(id)) topics.add(topic)
    return [...topics]
      .filter((topic) => !isOwn(topic) && !placement.isDeleted(topic) && placement.openedLog(topic)?.isEmpty !== true)
      .map((name) => ({
        kind: 'topic',
        name,
        has: carriersOf(name).filter((peer) => members.disks.counts(peer) && !members.isLeftBehind(peer)).length,
        wanted: Math.min(placement.keepOf(name), ids.length),
      }))
  }

  #ids(): PeerId[] {
    const { members } = this.#options
    return [...new Set([...members.cards().map(({ peer }) => peer), ...members.entries.peers()])]
  }

  async #describe(id: PeerId, logs: readonly LogStatus[]): Promise<Member> {
    const { me, members, holdings, claims, placement } = this.#options
    const [card, record] = [members.cardOf(id), members.entries.recordOf(id)]
    const topics = id === me ? (card?.topics ?? []) : await holdings.of(id)
    const zone = members.zoneOf(id)
    const isRemoving = members.departureOf(id) === 'removed'
    const votes = logs.flatMap(({ name, state, queue }) =>
      state
        .filter(({ voters }) => voters.some(({ peer }) => peer === id))
        .map(({ partition }) => ({ log: name, partition, ...(queue !== undefined && { queue }) })),
    )
    const stored = topics.filter((topic) => !placement.isDeleted(topic))
    const queues = votes.flatMap(({ queue }) => (queue as TopicName | undefined) ?? [])
    return {
      id,
      name: card?.name ?? record?.name,
      ...(zone !== undefined && { zone }),
      state: card !== undefined ? 'running' : members.departureOf(id) === 'stopped' ? 'stopped' : 'absent',
      isRemoving,
      ...(this.#options.isExcluded(id) && { isExcluded: true }),
      isInMemory: card?.storage === 'memory',
      isArbiter: claims.arbiters.includes(id),
      topics: [...new Set([...stored, ...queues])].filter((topic) => !isOwn(topic)).sort(),
      votes,
    }
  }
}
