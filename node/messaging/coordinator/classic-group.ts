/**
 * A group whose members compute their own assignment (Kafka's classic protocol). A rebalance has two phases. First all
 * members join. Then one of them, the leader, sends the assignment, and the other members fetch their shares. Member
 * data is opaque base64 text. This file does no IO. See docs/internals/logs.md, "Kafka groups".
 */
import { limits } from '../../base/limits.ts'
import type { GroupParts, MemberInfo, MemberRef, PartitionKey } from './member.ts'
import { type CoordinatorRefusal, CoordinatorRefused, refuse } from './refusal.ts'

export interface JoinRequest extends MemberInfo {
  /** The id that a new member gets. The caller chooses it, so that a repeated request adds no second member. */
  readonly newId: string
  /** If true, a new member first only receives its id, and must then join again with that id. */
  readonly confirmsId: boolean
  readonly sessionMs: number
  readonly rebalanceMs: number
  readonly protocolType: string
  /** In order of preference. */
  readonly protocols: readonly { readonly name: string; readonly metadata: string }[]
  /** The ids of the logs that the member reads, if the caller understands the member's metadata. */
  readonly logs: readonly string[]
  /** Likewise their names, and the partitions that the member still reads. A consumer group needs both. */
  readonly names?: readonly string[] | undefined
  readonly owned?: readonly PartitionKey[] | undefined
}

export interface Joined extends Pick<StoredClassicGroup, 'protocolType' | 'protocol' | 'leader'> {
  readonly id: string
  /** -1 if the member must join again with `id`. */
  readonly generation: number
  /** Set if the leader is a static member that has returned. The assignment then stays as it is. */
  readonly keepsAssignment?: boolean
  /** Empty unless the receiver is the leader. */
  readonly members: readonly { id: string; instance: string | null; metadata: string }[]
}

export interface Share {
  readonly assignment: string
  /** The partitions in `assignment`, if the caller understands it. */
  readonly partitions: readonly PartitionKey[]
  /** Whether the assignment has more than partitions, so that the coordinator cannot compute it. */
  readonly isCustom?: boolean | undefined
}

export interface SyncRequest extends MemberRef {
  readonly protocolType: string | null
  readonly protocol: string | null
  readonly shares: readonly (Share & { readonly id: string })[]
}

/** If the coordinator has computed the assignment, the caller must encode `partitions` instead. */
export type Synced = Pick<Joined, 'protocolType' | 'protocol'> &
  Pick<Share, 'assignment'> &
  Partial<Pick<Share, 'partitions'>>

type StoredMember = Omit<JoinRequest, 'newId' | 'confirmsId' | 'owned'> & Share

export interface StoredClassicGroup {
  readonly type: 'classic'
  readonly state: 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'
  readonly generation: number
  readonly protocolType: string
  readonly protocol: string
  readonly leader: string
  readonly members: readonly StoredMember[]
}

interface Member {
  stored: StoredMember
  heardAt: number
  joining?: PromiseWithResolvers<Joined> | undefined
  syncing?: PromiseWithResolvers<Synced> | undefined
}

const noShare: Share = { assignment: '', partitions: [], isCustom: false }

export class ClassicGroup {
  readonly #parts: GroupParts
  readonly #members = new Map<string, Member>()
  /** The ids of new members that have not joined with their id yet, each with the time at which the id expires. */
  readonly #expected = new Map<string, number>()
  #state: StoredClassicGroup['state'] = 'Empty'
  #generation = 0
  #protocolType = ''
  #protocol = ''
  #leader = ''
  /** The time at which the current phase of a rebalance stops waiting for members. */
  #phaseEndsAt = 0

  constructor(parts: GroupParts, stored?: StoredClassicGroup) {
    this.#parts = parts
    if (stored === undefined) return
    for (const member of stored.members) this.#members.set(member.id, { stored: member, heardAt: parts.now() })
    this.#generation = stored.generation
    this.#protocolType = stored.protocolType
    this.#protocol = stored.protocol
    this.#leader = stored.leader
    this.#enter(stored.state)
  }

  get stored(): StoredClassicGroup {
    return {
      type: 'classic',
      state: this.#state,
      generation: this.#generation,
      protocolType: this.#protocolType,
      protocol: this.#protocol,
      leader: this.#leader,
      members: [...this.#members.values()].map(({ stored }) => stored),
    }
  }

  get isEmpty(): boolean {
    return this.#members.size === 0 && this.#expected.size === 0
  }

  /** Resolves when the first phase of the rebalance ends, or immediately if the request needs no rebalance. */
  join(request: JoinRequest): Promise<Joined> | Joined {
    const id = request.id || request.newId
    const { newId: _, owned: __, confirmsId, ...given } = { ...request, id }
    const known = this.#members.get(id)
    const replaced = request.id === '' ? this.#staticMember(request.instance) : undefined
    this.#checkJoin(given, known ?? replaced)
    if (known !== undefined) return this.#rejoin(this.#memberOf(given), given)
    if (replaced !== undefined) return this.#replace(replaced, given)
    if (request.id !== '' && !this.#expected.delete(id)) this.#memberOf(given)
    if (request.id === '' && confirmsId && request.instance === null) {
      this.#expected.set(id, this.#parts.now() + request.sessionMs)
      return { id, generation: -1, protocolType: '', protocol: '', leader: '', members: [] }
    }
    const member = { stored: { ...given, ...noShare }, heardAt: this.#parts.now() }
    this.#members.set(id, member)
    this.#protocolType = given.protocolType
    return this.#awaitJoin(member)
  }

  /** Resolves when the leader has sent the assignment. */
  sync(request: SyncRequest): Promise<Synced> | Synced {
    const member = this.#currentMemberOf(request)
    const { protocolType = null, protocol = null } = request
    if ((protocolType ?? this.#protocolType) !== this.#protocolType || (protocol ?? this.#protocol) !== this.#protocol)
      refuse('other-protocol')
    if (this.#state === 'PreparingRebalance') refuse('rebalancing')
    if (this.#state === 'Stable') return this.#syncedOf(member)
    if (request.id !== this.#leader) {
      member.syncing ??= Promise.withResolvers()
      return member.syncing.promise
    }
    if (JSON.stringify(request.shares).length > limits.coordinatorGroupBytesMax) refuse('full')
    const shares = new Map(request.shares.map(({ id, ...share }) => [id, share]))
    for (const [id, each] of this.#members) {
      each.stored = { ...each.stored, ...(shares.get(id) ?? noShare) }
      if (each.syncing !== undefined) each.heardAt = this.#parts.now()
      each.syncing?.resolve(this.#syncedOf(each))
      each.syncing = undefined
    }
    this.#enter('Stable')
    this.#parts.save()
    return this.#syncedOf(member)
  }

  heartbeat(ref: MemberRef): void {
    this.#currentMemberOf(ref)
    if (this.#state === 'PreparingRebalance') refuse('rebalancing')
  }

  /** An administrator can remove a static member by its instance id alone. */
  leave({ id, instance }: Omit<MemberRef, 'generation'>): void {
    if (this.#expected.delete(id)) this.#completeJoinIfReady()
    else this.#remove([(id === '' ? this.#staticMember(instance) : undefined) ?? this.#memberOf({ id, instance })])
  }

  /** Makes the waiting members join again. Call this when the group changes its protocol. */
  close(): void {
    for (const member of this.#members.values()) interrupt(member, 'rebalancing')
  }

  /** Throws unless the sender may commit offsets for the group. */
  checkCommit(ref: MemberRef, isTransactional: boolean): void {
    const isOutsider = ref.generation < 0 && ref.id === '' && ref.instance === null
    if (isOutsider ? isTransactional || this.#state === 'Empty' : ref.generation < 0 && this.#state === 'Empty') return
    this.#currentMemberOf(ref)
    if (!isTransactional && this.#state === 'CompletingRebalance') refuse('rebalancing')
  }

  /** Removes the members whose sessions have expired, and ends a phase of a rebalance that has taken too long. */
  tick(): void {
    const now = this.#parts.now()
    for (const [id, endsAt] of this.#expected) if (now >= endsAt) this.#expected.delete(id)
    const isLate = now >= this.#phaseEndsAt
    const isLost = ({ stored, heardAt, joining, syncing }: Member) => {
      if (joining !== undefined || syncing !== undefined) return false
      if (isLate && this.#state === 'CompletingRebalance') return true
      if (isLate && this.#state === 'PreparingRebalance' && stored.instance === null) return true
      return now - heardAt > stored.sessionMs
    }
    const lost = [...this.#members.values()].filter(isLost)
    if (lost.length > 0) this.#remove(lost)
    this.#completeJoinIfReady()
  }

  #checkJoin(given: Omit<StoredMember, keyof Share>, self: Member | undefined): void {
    const others = [...this.#members.values()].filter((member) => member !== self)
    const isShared = given.protocols.some(({ name }) => others.every((other) => metadataOf(other, name) !== undefined))
    const isSameType = this.#members.size === 0 || given.protocolType === this.#protocolType
    if (given.protocolType === '' || !isShared || !isSameType) refuse('other-protocol')
    const bytes = others.reduce((sum, { stored }) => sum + bytesOf(stored), bytesOf(given))
    const count = others.length + this.#expected.size - Number(this.#expected.has(given.id))
    if (count >= limits.coordinatorMembersMax || bytes > limits.coordinatorGroupBytesMax) refuse('full')
  }

  #rejoin(member: Member, given: Omit<StoredMember, keyof Share>): Promise<Joined> | Joined {
    const isSame = JSON.stringify(given.protocols) === JSON.stringify(member.stored.protocols)
    member.stored = { ...member.stored, ...given }
    // The member has probably missed our last response. A leader, however, also joins again to force a new assignment.
    const isRepeat = this.#state === 'CompletingRebalance' || (this.#state === 'Stable' && given.id !== this.#leader)
    return isSame && isRepeat ? this.#joinedOf(given.id) : this.#awaitJoin(member)
  }

  /** Gives the place and the assignment of a static member to its new process. */
  #replace(old: Member, given: Omit<StoredMember, keyof Share>): Promise<Joined> | Joined {
    const member = { stored: { ...old.stored, ...given }, heardAt: this.#parts.now() }
    interrupt(old, 'replaced')
    this.#members.delete(old.stored.id)
    this.#members.set(given.id, member)
    if (this.#leader === old.stored.id) this.#leader = given.id
    if (this.#state !== 'Stable' || this.#chooseProtocol() !== this.#protocol) return this.#awaitJoin(member)
    this.#parts.save()
    return { ...this.#joinedOf(given.id), keepsAssignment: this.#leader === given.id }
  }

  #awaitJoin(member: Member): Promise<Joined> {
    this.#rebalance()
    member.joining ??= Promise.withResolvers()
    const { promise } = member.joining
    this.#completeJoinIfReady()
    return promise
  }

  #remove(members: readonly Member[]): void {
    for (const member of members) {
      interrupt(member, 'unknown-member')
      this.#members.delete(member.stored.id)
    }
    this.#rebalance()
    this.#completeJoinIfReady()
    this.#parts.save()
  }

  #rebalance(): void {
    if (this.#state === 'PreparingRebalance') return
    for (const member of this.#members.values()) {
      if (member.syncing !== undefined) member.heardAt = this.#parts.now()
      interrupt(member, 'rebalancing')
    }
    this.#enter('PreparingRebalance')
  }

  #completeJoinIfReady(): void {
    if (this.#state !== 'PreparingRebalance') return
    const members = [...this.#members.values()]
    const joined = members.filter(({ joining }) => joining !== undefined)
    const isComplete = joined.length === members.length && (this.#expected.size === 0 || members.length === 0)
    // When the time is up, absent static members stay in the group, and `tick` removes the other absent members.
    const isOver = this.#parts.now() >= this.#phaseEndsAt && joined.length > 0
    if (!isComplete && !(isOver && members.every(({ joining, stored }) => joining || stored.instance !== null))) return
    this.#generation++
    this.#protocol = this.#chooseProtocol()
    if (this.#members.get(this.#leader)?.joining === undefined) this.#leader = joined[0]?.stored.id ?? ''
    this.#enter(members.length === 0 ? 'Empty' : 'CompletingRebalance')
    for (const member of joined) {
      member.heardAt = this.#parts.now()
      member.joining?.resolve(this.#joinedOf(member.stored.id))
      member.joining = undefined
    }
    this.#parts.save()
  }

  #enter(state: StoredClassicGroup['state']): void {
    this.#state = state
    const longest = [...this.#members.values()].reduce((ms, { stored }) => Math.max(ms, stored.rebalanceMs), 0)
    this.#phaseEndsAt = this.#parts.now() + longest
  }

  /** Each member votes for its favourite among the protocols that all members support. */
  #chooseProtocol(): string {
    const members = [...this.#members.values()]
    const shared = members[0]?.stored.protocols.filter(({ name }) =>
      members.every((each) => metadataOf(each, name) !== undefined),
    )
    const names = (shared ?? []).map(({ name }) => name)
    const votes = members.map(({ stored }) => stored.protocols.find(({ name }) => names.includes(name))?.name)
    const countOf = (name: string) => votes.filter((vote) => vote === name).length
    return names.toSorted((a, b) => countOf(b) - countOf(a))[0] ?? ''
  }

  #joinedOf(id: string): Joined {
    const members = (id === this.#leader ? [...this.#members.values()] : []).map((member) => {
      return {
        id: member.stored.id,
        instance: member.stored.instance,
        metadata: metadataOf(member, this.#protocol) ?? '',
      }
    })
    const [protocolType, protocol] = [this.#protocolType, this.#protocol]
    return { id, generation: this.#generation, protocolType, protocol, leader: this.#leader, members }
  }

  #syncedOf({ stored }: Member): Synced {
    return { protocolType: this.#protocolType, protocol: this.#protocol, assignment: stored.assignment }
  }

  #staticMember(instance: string | null): Member | undefined {
    return instance === null
      ? undefined
      : [...this.#members.values()].find(({ stored }) => stored.instance === instance)
  }

  /** Finds the member and renews its session. */
  #memberOf({ id, instance }: Omit<MemberRef, 'generation'>): Member {
    if (instance !== null && (this.#staticMember(instance) ?? refuse('unknown-member')).stored.id !== id)
      refuse('replaced')
    const member = this.#members.get(id) ?? refuse('unknown-member')
    member.heardAt = this.#parts.now()
    return member
  }

  #currentMemberOf(ref: MemberRef): Member {
    const member = this.#memberOf(ref)
    return ref.generation === this.#generation ? member : refuse('wrong-generation')
  }
}

function metadataOf({ stored }: Member, protocol: string): string | undefined {
  return stored.protocols.find(({ name }) => name === protocol)?.metadata
}

function bytesOf({ protocols, logs, client, names }: Omit<StoredMember, keyof Share>): number {
  const fixed = 6 * client.length + 20 * logs.length + JSON.stringify(names ?? []).length
  return protocols.reduce((sum, { name, metadata }) => sum + 6 * name.length + metadata.length + 32, fixed)
}

/** Rejects the requests on which the member is waiting. */
function interrupt(member: Member, refusal: CoordinatorRefusal): void {
  member.joining?.reject(new CoordinatorRefused(refusal))
  member.syncing?.reject(new CoordinatorRefused(refusal))
  member.joining = member.syncing = undefined
}
