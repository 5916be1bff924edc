/**
 * Removes a running or dead member from the cluster, unless the removal would lose data. See
 * docs/internals/claims.md, "Removing a member".
 */

import { z } from 'zod'
import { within } from '../../base/async.ts'
import { peerText, queueText } from '../../base/diagnosis/finding.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { Guest, LogPartition, LogStatus, Member, PeerId, RemovePeerOptions, TopicName } from '../../base/types.ts'
import { checkOptions, invalidOption } from '../../base/validate.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { Holdings } from '../../cluster/members/holdings.ts'
import { progressCalls } from './departure.ts'
import type { MemberList } from './member-list.ts'
import type { MembershipOptions } from './membership.ts'

export interface RemovalOptions extends Omit<MembershipOptions, 'logs'> {
  readonly memberList: MemberList
  readonly holdings: Holdings
  logs(): Promise<LogStatus[]>
  isClosed(): boolean
}

const removeOptions = z.strictObject({
  force: z.boolean().default(false).describe('takes true or false'),
  timeoutMs: z.number().positive().default(limits.removePeerMs).describe('takes a time in ms above 0'),
})
const sawGoCalls: Subject<string, boolean> = { name: 'saw-go', request: z.string(), answer: z.boolean() }
const wholeId = /^12D3KooW[A-Za-z0-9]{44}$/
const lookMs = 500
/** The lease of the claim that serialises removals, and also the timeout for acquiring that claim. */
const lockMs = 10_000

export class Removal {
  readonly #options: RemovalOptions

  constructor(options: RemovalOptions) {
    this.#options = options
    options.calls.serve(sawGoCalls, (peer) => options.holdings.sawGo(peer as PeerId))
  }

  /** Lists the members. A member that is being removed also has the number of votes and topics that must still move. */
  async list(): Promise<Member[]> {
    const { memberList, logs } = this.#options
    const all = await memberList.list(await logs())
    return Promise.all(
      all.map(async (member) => (member.isRemoving ? { ...member, left: await this.#left(member, all) } : member)),
    )
  }

  /** Rejects with `InvalidOption`, `RemovalRefused`, `RemovalTimeout`. */
  async remove(name: string, options: RemovePeerOptions): Promise<Member> {
    const { force, timeoutMs } = checkOptions(removeOptions, options)
    const { members, memberList, clock, logs, isClosed } = this.#options
    await members.triedAll()
    const all = await memberList.list(await logs())
    // A guest often has the host name of a member.
    const guests = all.some((each) => each.name === name)
      ? []
      : memberList.guests().filter(({ isInMemory }) => !isInMemory)
    // A peer in memory is no longer listed after its death, but its vote may still count.
    const isUnlisted = !all.some(({ id }) => id === name) && !guests.some(({ id }) => id === name)
    if (
      force &&
      isUnlisted &&
      wholeId.test(name) &&
      !members.cardOf(name as PeerId) &&
      !members.entries.removalOf(name as PeerId)
    )
      return this.#forget({ id: name as PeerId, name: undefined, state: 'absent', isInMemory: true }, force)
    const member = findPeer<Member | Guest>(name, [...all, ...guests])
    if (!('votes' in member)) return this.#forget(member, force)
    const { id } = member
    if (members.entries.removalOf(id) === undefined || member.state !== 'running') await this.#begin(member, force)
    const endsAt = clock.now() + timeoutMs
    while (members.entries.removalOf(id) !== 'done') {
      if (isClosed()) throw closedError()
      const now = (await this.list()).find((each) => each.id === id)
      const { votes = 0, topics = 0 } = now?.left ?? {}
      // A running peer completes its own removal, after it has checked that other peers have its records.
      const isDone = now?.state !== 'running' && (force || votes + topics === 0)
      // The peer may have died during the removal while it had the only replica of a topic.
      if (isDone && !force && now !== undefined) this.#refuseLosses(now, await this.list(), await logs())
      if (isDone) await members.entries.setRemoval(id, 'done')
      else if (clock.now() >= endsAt) throw timedOut(member, votes, topics)
      else await clock.tasks.sleep(lookMs)
    }
    return member
  }

  /** No other peer knows whether a guest has unsent records. */
  async #forget(guest: Guest, force: boolean): Promise<Member> {
    if (guest.state === 'running' || !force) {
      const message = `guest ${peerText(guest)} was not removed: it may have records that no member has. Stop it while it is connected, and then force the removal`
      throw new GrapevineError('RemovalRefused', message, { peer: guest.id, topics: [], logs: [] })
    }
    await this.#options.members.entries.setRemoval(guest.id, 'done')
    return { ...guest, isRemoving: false, isArbiter: false, topics: [], votes: [] }
  }

  /** Removals of running members begin one at a time, so that the members cannot count on each other as heirs. */
  async #begin({ id, state }: Member, force: boolean): Promise<void> {
    const { members, memberList, logs } = this.#options
    const release = state === 'running' ? await this.#lock() : undefined
    try {
      const statuses = await logs()
      const all = await memberList.list(statuses)
      const member = all.find((each) => each.id === id)
      // Even `force` does not remove a running peer while no other peer can take its data.
      if (member !== undefined && (!force || member.state === 'running')) this.#refuseLosses(member, all, statuses)
      if (member?.state === 'absent' && !force) await this.#refuseUnseen(id, all)
      if (members.entries.removalOf(id) === undefined) await members.entries.setRemoval(id, 'begun')
    } finally {
      release?.().catch(this.#options.clock.tasks.reporting('release a claim', operatingErrors))
    }
  }

  /**
   * Refuses the removal unless a running member saw this member disappear. Otherwise the member may have kept running
   * alone, and may have confirmed records that no other peer has.
   */
  async #refuseUnseen(id: PeerId, all: readonly Member[]): Promise<void> {
    const { members, holdings, calls, clock } = this.#options
    if (members.entries.recordOf(id) === undefined || (await holdings.sawGo(id))) return
    const asked = all.filter(({ state }) => state === 'running').slice(0, limits.electorsMax)
    const answers = await within(clock, limits.dialTimeoutMs, (signal) =>
      Promise.all(asked.map((other) => calls.call(other.id, sawGoCalls, id, signal))),
    )
    if (answers.includes(true)) return
    const topics = all.find((member) => member.id === id)?.topics ?? []
    const message = `peer ${members.titleOf(id)} was not removed: it was still running when the other members stopped, so it may have the only replica of later records. Start that peer, or force the removal and lose these records`
    throw new GrapevineError('RemovalRefused', message, { peer: id, topics, logs: [] })
  }

  /**
   * Returns the function that releases the lock, or undefined if the council has no quorum. A removal must work without
   * the council, because removing dead peers is the way to repair the council.
   */
  async #lock(): Promise<(() => Promise<void>) | undefined> {
    const { claims, clock } = this.#options
    for (;;) {
      const result = await claims.claim('removal', { value: '', leaseMs: lockMs, timeoutMs: lockMs })
      if (result.outcome !== 'lost') return result.outcome === 'won' ? result.release : undefined
      await clock.tasks.sleep(lookMs)
    }
  }

  async #left(member: Member, all: readonly Member[]): Promise<{ votes: number; topics: number }> {
    const { calls, clock, placement, members } = this.#options
    const ask = (signal: AbortSignal) => calls.call(member.id, progressCalls, null, signal)
    const told = member.state === 'running' ? await within(clock, limits.logKnownMs, ask) : undefined
    if (told !== undefined) return told
    const staying = all.filter(
      ({ id, state, isRemoving }) => state === 'running' && !isRemoving && members.disks.counts(id),
    )
    const copies = countCopies(staying)
    const lacksCopies = (topic: TopicName) => {
      const count = copies.get(topic) ?? 0
      return count > 0 && count < Math.min(placement.keepOf(topic), staying.length)
    }
    return { votes: member.votes.length, topics: member.topics.filter(lacksCopies).length }
  }

  #refuseLosses(member: Member, all: readonly Member[], statuses: readonly LogStatus[]): void {
    const { id, state, isInMemory } = member
    const others = all.filter((other) => other.id !== id && !other.isRemoving)
    const queues = new Map(statuses.map(({ name, queue }) => [name as string, queue]))
    const queueNames = new Set(member.votes.map(({ queue }) => queue))
    const titleOf = (log: string): string => {
      const queue = queues.get(log)
      return queue === undefined ? `log ${log}` : queueText(queue)
    }
    const refuse = (why: string, topics: readonly string[] = [], logs: readonly string[] = []) => {
      const named = topics.filter((name) => !queueNames.has(name))
      const what = [...named.map((name) => `topic ${name}`), ...logs.map(titleOf)]
      const listed = `${what.slice(0, 10).join(', ')}${what.length > 10 ? ` and ${what.length - 10} more` : ''}`
      const data = { peer: id, topics: [...topics], logs: [...logs] }
      const message = `peer ${peerText(member)} was not removed: ${why.replace('%', listed)}`
      throw new GrapevineError('RemovalRefused', message, data)
    }
    const votesOn = [...new Set(member.votes.map(({ log }) => log))]
    // If no running peer has a replica of a partition, its voters are unknown. Any absent member may be among them.
    const isStuck = ({ voters }: LogPartition) =>
      (voters.length === 0 ? state !== 'running' : voters.some(({ peer }) => peer === id)) &&
      2 * voters.filter(({ isThere }) => isThere).length <= voters.length
    const stuck = statuses.filter((log) => log.state.some(isStuck)).map(({ name }) => name)
    if (stuck.length > 0)
      refuse(
        'a majority of the voters of % is unreachable, and may have the only replicas of confirmed records. Start those voters, or force the removal and lose these records',
        [],
        stuck,
      )
    if (state !== 'running') {
      const copies = countCopies(others)
      const lost = member.topics.filter((topic) => !copies.has(topic))
      if (lost.length > 0)
        refuse('it has the only replica of %. Start that peer, or force the removal and lose these records', lost)
      return
    }
    const hasHeir = others.some((other) => other.state === 'running' && (isInMemory || !other.isInMemory))
    if (!hasHeir && member.topics.length + votesOn.length > 0)
      refuse('no other running peer with a data directory can take %. Start another peer first', member.topics, votesOn)
    if (!hasHeir) refuse('it is the last running peer with a data directory. Stop it instead')
  }
}

/** Finds a member by its id, by its name, or by the end of its id, which is the form that commands print. */
export function findPeer<M extends Pick<Member, 'id' | 'name'> & { state: string }>(
  name: string,
  all: readonly M[],
  option = 'peer',
): M {
  const matching = (fits: (member: M) => boolean) => (all.some(fits) ? all.filter(fits) : undefined)
  const [member, ...more] =
    matching(({ id }) => id === name) ??
    matching((each) => each.name === name) ??
    matching(({ id }) => typeof name === 'string' && name.length >= 6 && id.endsWith(name)) ??
    []
  if (member === undefined)
    throw invalidOption(
      option,
      `is ${JSON.stringify(name)}, which is not a member of this cluster: \`grapevine peer list\` shows the members, and --data or --api selects a peer of another cluster`,
    )
  if (more.length === 0) return member
  const ids = [member, ...more].map(({ id, state }) => `${id.slice(-6)} (${state})`).join(', ')
  throw invalidOption(
    option,
    `is ${JSON.stringify(name)}, which is the name of several members: use one of the ids ${ids}`,
  )
}

function countCopies(members: readonly Member[]): Map<TopicName, number> {
  const copies = new Map<TopicName, number>()
  for (const { topics } of members) for (const topic of topics) copies.set(topic, (copies.get(topic) ?? 0) + 1)
  return copies
}

function timedOut(member: Member, votes: number, topics: number): GrapevineError<'RemovalTimeout'> {
  const message = `peer ${peerText(member)} still has ${votes} votes and ${topics} topics to hand over. The removal continues. Repeat the command to wait until it is complete`
  return new GrapevineError('RemovalTimeout', message, { peer: member.id, votes, topics })
}
