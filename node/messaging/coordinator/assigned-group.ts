/**
 * A group whose assignment the coordinator computes (Kafka's consumer protocol, KIP-848). Each member moves towards its
 * target with its own heartbeats, and gets a partition only after the previous owner has released it. Members of the
 * classic protocol take the same steps with their joins. This file does no IO.
 * See docs/internals/logs.md, "Kafka groups".
 */
import { limits } from '../../base/limits.ts'
import { assignors } from './assignors.ts'
import type { Joined, JoinRequest, Synced, SyncRequest } from './classic-group.ts'
import type { GroupParts, MemberInfo, MemberRef, PartitionKey, Readable } from './member.ts'
import { refuse } from './refusal.ts'

export interface Subscription extends Readable {
  /** The names of logs, as the member knows them. */
  readonly names: readonly string[]
  /** A regular expression that selects further logs, or an empty text. */
  readonly pattern: string
}

/** A field that is null has not changed since the previous heartbeat. */
export interface Heartbeat extends MemberInfo, Readable {
  /** The group's configs, if they are set. */
  readonly sessionMs?: number | undefined
  readonly intervalMs?: number | undefined
  /** The member's epoch. 0 joins the group, and -1 leaves it. -2 says that a static member will return. */
  readonly generation: number
  readonly rebalanceMs: number | null
  readonly names: readonly string[] | null
  readonly pattern: string | null
  readonly assignor: string | null
  readonly owned: readonly PartitionKey[] | null
}

export interface HeartbeatAnswer {
  readonly generation: number
  readonly intervalMs: number
  /** Null if the member has confirmed its current assignment. */
  readonly partitions: readonly PartitionKey[] | null
}

interface StoredMember extends MemberInfo, Subscription {
  readonly generation: number
  readonly previous: number
  readonly rebalanceMs: number
  readonly assignor: string | null
  readonly partitions: readonly PartitionKey[]
  /** The partitions that the member must give up before it reaches the group's epoch. */
  readonly revoking: readonly PartitionKey[]
  readonly target: readonly PartitionKey[]
  readonly sessionMs?: number | undefined
  /** Set for a member of the classic protocol. */
  readonly classic?: Pick<JoinRequest, 'protocols' | 'logs'> | undefined
}

export interface StoredAssignedGroup {
  readonly type: 'consumer'
  readonly state: 'Empty' | 'Reconciling' | 'Stable'
  readonly generation: number
  readonly assignor: string
  readonly members: readonly StoredMember[]
}

export interface AssignedGroupParts extends GroupParts {
  /** Returns the number of partitions of each selected log, by the log's id. Throws for an invalid pattern. */
  logsOf(subscription: Subscription): Map<string, number>
  /** Returns an object that is replaced whenever a log may have changed. */
  logsVersion(): object
}

interface Member {
  stored: StoredMember
  heardAt: number
  /** The time at which the member was told to give up partitions. */
  revokedAt: number
  /** The time at which a classic member was first told to join again. */
  calledAt?: number | undefined
  /** The partitions that the member last reported. Undefined before its first report to this coordinator. */
  owned?: readonly PartitionKey[] | undefined
}

const [joins, leaves, returns] = [0, -1, -2]

export class AssignedGroup {
  readonly #parts: AssignedGroupParts
  readonly #members = new Map<string, Member>()
  #generation = 0
  /**
   * Identifies the list of logs from which the members' target assignments were computed. Undefined if the members have
   * changed since then, so that the assignments must be computed again.
   */
  #assignedFor: object | undefined

  constructor(parts: AssignedGroupParts, stored?: StoredAssignedGroup) {
    this.#parts = parts
    this.#generation = stored?.generation ?? 0
    for (const member of stored?.members ?? []) this.#add(member)
  }

  get stored(): StoredAssignedGroup {
    const members = [...this.#members.values()].map(({ stored }) => stored)
    const state = members.length === 0 ? 'Empty' : this.#isStable ? 'Stable' : 'Reconciling'
    return { type: 'consumer', state, generation: this.#generation, assignor: this.#assignor, members }
  }

  get isEmpty(): boolean {
    return this.#members.size === 0
  }

  /** Whether all members use the classic protocol. */
  get isClassic(): boolean {
    return this.#members.values().every(({ stored }) => stored.classic !== undefined)
  }

  heartbeat(beat: Heartbeat): HeartbeatAnswer {
    if (beat.generation < 0) return this.#leave(beat)
    const member = beat.generation === joins ? this.#join(beat) : this.#currentMemberOf(beat)
    const before = JSON.stringify(member.stored)
    member.heardAt = this.#parts.now()
    member.owned = beat.owned ?? member.owned
    this.#subscribe(member, beat)
    const isReassigned = this.#assignIfStale()
    this.#reconcile(member)
    if (isReassigned || beat.generation === joins || JSON.stringify(member.stored) !== before) this.#parts.save()
    const { generation, partitions } = member.stored
    const isConfirmed = beat.generation === generation && member.owned !== undefined && isSame(member.owned, partitions)
    // Heartbeats are more frequent during a rebalance, because each step takes one heartbeat.
    const intervalMs = this.#isStable ? (beat.intervalMs ?? limits.coordinatorBeatMs) : limits.coordinatorBeatSoonMs
    return { generation, intervalMs, partitions: isConfirmed ? null : partitions }
  }

  /** Takes a classic member one step towards its target. The member then fetches its partitions with `sync`. */
  join(request: JoinRequest): Joined {
    const { protocols, logs, names, owned, instance, protocolType } = request
    const isShared = ({ name }: { name: string }) =>
      [...this.#members.values()].every(
        ({ stored }) => stored.classic?.protocols.some((its) => its.name === name) ?? true,
      )
    if (names === undefined || owned === undefined || !protocols.some(isShared)) refuse('other-protocol')
    if (JSON.stringify(protocols).length > limits.coordinatorGroupBytesMax / Math.max(16, this.#members.size))
      refuse('full')
    const id = request.id || request.newId
    const answer = { id, protocolType, protocol: protocols[0]?.name ?? '', leader: '', members: [] }
    if (request.id === '' && request.confirmsId && instance === null) return { ...answer, generation: -1 }
    const isKnown = request.id !== '' && (instance !== null || this.#members.has(id))
    const member = isKnown ? this.#memberOf(request) : this.#join({ ...request, id })
    member.stored = { ...member.stored, classic: { protocols, logs } }
    Object.assign(member, { heardAt: this.#parts.now(), calledAt: undefined })
    this.#subscribe(member, { ...request, names, pattern: '', assignor: null })
    this.#assignIfStale()
    // The member takes no partitions while it joins, so its report also answers a revocation that begins now.
    for (const _ of ['revoke', 'release']) {
      member.owned = owned
      this.#reconcile(member)
    }
    this.#parts.save()
    return { ...answer, generation: member.stored.generation }
  }

  sync(request: SyncRequest): Synced {
    const { partitions, classic } = this.#classicMemberOf(request).stored
    return { protocolType: 'consumer', protocol: classic?.protocols[0]?.name ?? '', assignment: '', partitions }
  }

  /** Throws `rebalancing` if the classic member must join again to take its next step. */
  classicHeartbeat(ref: MemberRef): void {
    const member = this.#classicMemberOf(ref)
    if (this.#assignIfStale()) this.#parts.save()
    const { generation, partitions, target } = member.stored
    const isBehind = generation !== this.#generation
    if (!isBehind && (partitions.length === target.length || this.#freeFor(member).length < target.length)) return
    member.calledAt ??= this.#parts.now()
    refuse('rebalancing')
  }

  /** An administrator can remove a static member by its instance id alone. */
  leave({ id, instance }: Omit<MemberRef, 'generation'>): void {
    this.#remove([(id === '' ? this.#staticMember(instance) : this.#members.get(id)) ?? refuse('unknown-member')])
  }

  /** Throws unless the sender may commit offsets for the group. */
  checkCommit({ id, generation }: MemberRef, isTransactional: boolean): void {
    if (generation < 0 && (this.isEmpty || (isTransactional && id === ''))) return
    const member = this.#members.get(id) ?? refuse('unknown-member')
    if (generation !== member.stored.generation)
      refuse(isTransactional || member.stored.classic ? 'wrong-generation' : 'stale-epoch')
  }

  /** Removes the members that are silent, or that have not given up their partitions in time. */
  tick(): void {
    const now = this.#parts.now()
    const lost = [...this.#members.values()].filter(({ stored, heardAt, revokedAt, calledAt = now }) => {
      const isLate = now - (stored.revoking.length > 0 ? revokedAt : calledAt) > stored.rebalanceMs
      return isLate || now - heardAt > (stored.sessionMs ?? limits.coordinatorSessionMs)
    })
    if (lost.length > 0) this.#remove(lost)
  }

  get #isStable(): boolean {
    return [...this.#members.values()].every(({ stored: { generation, partitions, target } }) => {
      return generation === returns || (generation === this.#generation && partitions.length === target.length)
    })
  }

  /** The assignor that most members have asked for. */
  get #assignor(): keyof typeof assignors {
    const countOf = (name: string) =>
      [...this.#members.values()].filter(({ stored }) => stored.assignor === name).length
    return countOf('range') > countOf('uniform') ? 'range' : 'uniform'
  }

  #join(request: Heartbeat | JoinRequest): Member {
    const { id, instance, client, host, peer } = request
    const old = this.#staticMember(instance) ?? this.#members.get(id)
    // A static member of the classic protocol does not say that it leaves, so its successor fences it.
    const isFenced = old?.stored.classic !== undefined || 'protocols' in request
    if (old !== undefined && old.stored.id !== id && old.stored.generation !== returns && !isFenced)
      refuse('instance-in-use')
    if (old === undefined && this.#members.size >= limits.coordinatorMembersMax) refuse('full')
    if (old === undefined) this.#assignedFor = undefined
    else this.#members.delete(old.stored.id)
    const fresh = { names: [], pattern: '', rebalanceMs: 0, assignor: null, partitions: [], target: [] }
    const info = { id, instance, client, host, peer, classic: undefined }
    return this.#add({ ...fresh, ...old?.stored, ...info, generation: joins, previous: joins, revoking: [] })
  }

  #leave(beat: Heartbeat): HeartbeatAnswer {
    const member = this.#memberOf(beat)
    if (beat.generation === leaves || member.stored.instance === null) this.#remove([member])
    else {
      member.stored = { ...member.stored, generation: returns, revoking: [] }
      this.#parts.save()
    }
    return { generation: beat.generation, intervalMs: 0, partitions: null }
  }

  #subscribe(member: Member, beat: Omit<Heartbeat, 'generation' | 'owned'>): void {
    const { stored } = member
    const names = beat.names ?? stored.names
    if (JSON.stringify(names).length > limits.coordinatorGroupBytesMax / Math.max(16, this.#members.size))
      refuse('full')
    const changed = { names, pattern: beat.pattern ?? stored.pattern, assignor: beat.assignor ?? stored.assignor }
    if (!isSame(names, stored.names) || changed.pattern !== stored.pattern || changed.assignor !== stored.assignor)
      this.#assignedFor = undefined
    member.stored = {
      ...stored,
      ...changed,
      readable: beat.readable,
      acls: changed.pattern === '' ? undefined : beat.acls,
      sessionMs: beat.sessionMs,
      rebalanceMs: beat.rebalanceMs ?? stored.rebalanceMs,
    }
  }

  /** Computes new targets if the members or the logs have changed. Returns whether the group has a new epoch. */
  #assignIfStale(): boolean {
    const version = this.#parts.logsVersion()
    if (this.#assignedFor === version) return false
    this.#assignedFor = version
    const members = [...this.#members.values()]
    // Sort by instance id, so that a restart of a static member does not change the ranges.
    members.sort(({ stored: a }, { stored: b }) => ((a.instance ?? a.id) < (b.instance ?? b.id) ? -1 : 1))
    const subscribers = members.map(({ stored }) => ({
      id: stored.id,
      logs: this.#parts.logsOf(stored),
      had: stored.target,
    }))
    const targets = assignors[this.#assignor](subscribers)
    const isUnchanged = members.every(({ stored }) => isSame(stored.target, targets.get(stored.id) ?? []))
    if (isUnchanged && this.#generation > 0) return false
    this.#generation++
    for (const member of members) member.stored = { ...member.stored, target: targets.get(member.stored.id) ?? [] }
    return true
  }

  /** Takes the member one step towards its target: first it gives up partitions, and then it gets free partitions. */
  #reconcile(member: Member): void {
    const { stored } = member
    const owned = new Set(member.owned ?? stored.revoking)
    if (stored.revoking.some((key) => owned.has(key))) return
    const target = new Set(stored.target)
    // A member that is joining has no partitions to give up.
    const revoking = stored.generation === joins ? [] : stored.partitions.filter((key) => !target.has(key))
    if (revoking.length > 0) {
      member.stored = { ...stored, revoking, partitions: stored.partitions.filter((key) => target.has(key)) }
      member.revokedAt = this.#parts.now()
      // Wait for a new report, because the member may have started to read these partitions since its last report.
      member.owned = undefined
      return
    }
    const previous = stored.generation === this.#generation ? stored.previous : stored.generation
    member.stored = { ...stored, generation: this.#generation, previous, revoking, partitions: this.#freeFor(member) }
  }

  /** Returns the partitions of the member's target that no other member has. */
  #freeFor(member: Member): PartitionKey[] {
    const { partitions, target } = member.stored
    const others = isSame(partitions, target) ? [] : [...this.#members.values()].filter((each) => each !== member)
    const taken = new Set(others.flatMap(({ stored }) => [...stored.partitions, ...stored.revoking]))
    return target.filter((key) => !taken.has(key))
  }

  #add(stored: StoredMember): Member {
    const member = { stored, heardAt: this.#parts.now(), revokedAt: this.#parts.now() }
    this.#members.set(stored.id, member)
    return member
  }

  #remove(members: readonly Member[]): void {
    for (const { stored } of members) this.#members.delete(stored.id)
    this.#assignedFor = undefined
    this.#assignIfStale()
    this.#parts.save()
  }

  #staticMember(instance: string | null): Member | undefined {
    return instance === null
      ? undefined
      : [...this.#members.values()].find(({ stored }) => stored.instance === instance)
  }

  /** Finds the member and renews its session. */
  #classicMemberOf(ref: MemberRef): Member {
    const member = this.#memberOf(ref)
    if (member.stored.classic === undefined) refuse('unknown-member')
    member.heardAt = this.#parts.now()
    return ref.generation === member.stored.generation ? member : refuse('wrong-generation')
  }

  #memberOf({ id, instance }: Omit<MemberRef, 'generation'>): Member {
    if (instance !== null && (this.#staticMember(instance) ?? refuse('unknown-member')).stored.id !== id)
      refuse('replaced')
    return this.#members.get(id) ?? refuse('unknown-member')
  }

  #currentMemberOf(beat: Heartbeat): Member {
    const member = this.#memberOf(beat)
    const { generation, previous, partitions } = member.stored
    // The previous epoch is accepted because the member may have missed our last response.
    const hasMissed = beat.generation === previous && (beat.owned ?? []).every((key) => partitions.includes(key))
    return beat.generation === generation || (hasMissed && generation > 0) ? member : refuse('fenced-member')
  }
}

function isSame(a: readonly string[], b: readonly string[]): boolean {
  const inA = new Set(a)
  return a.length === b.length && b.every((text) => inA.has(text))
}
