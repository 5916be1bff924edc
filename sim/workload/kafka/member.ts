/**
 * A member of a consumer group, in either of Kafka's protocols. It commits offsets for its partitions. During the
 * faults it sometimes leaves, or stays silent for longer than its session and then continues as if it were a member.
 */
import { limits } from '../../../node/index.ts'
import { type Client, type Code, isRetriable, ofPartitions, own } from './client.ts'
import type { KafkaPartition } from './history.ts'
import { readOffsets, topicsOf } from './offsets.ts'

/** A member's belief that it owns a partition. The member asked for the partition at `askedAt`, and got it at `at`. */
interface Grant {
  readonly member: Member
  readonly partition: KafkaPartition
  readonly askedAt: number
  readonly at: number
}

export interface Group {
  readonly name: string
  readonly members: Member[]
  readonly grants: Grant[]
}

const beatMs = 700
const rebalanceTimeoutMs = 4_000
/** After these errors, a member has lost its place in the group. */
const expelled: readonly Code[] = ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH']
const outdated: readonly Code[] = [...expelled, 'ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS', 'STALE_MEMBER_EPOCH']

export abstract class Member {
  protected readonly client: Client
  protected readonly group: Group
  protected id = ''
  protected generation = 0
  #grants: Grant[] = []

  constructor(client: Client, group: Group) {
    this.client = client
    this.group = group
    group.members.push(this)
  }

  /** Sends a heartbeat, and joins the group if necessary. Resolves with whether the member is in the group. */
  protected abstract beat(): Promise<boolean>

  protected abstract leave(): Promise<void>

  protected get owned(): KafkaPartition[] {
    return this.#grants.map(({ partition }) => partition)
  }

  async run(): Promise<never> {
    const { client } = this
    const { random, history } = client
    await client.pause(random.pick([500, 4_000]))
    for (;;) {
      await client.pause(beatMs)
      if (history.partitions.length === 0) continue
      const at = client.now
      // Consumers also commit between their heartbeats, so a commit can be the request that meets a fault.
      if (!client.isCalm && this.#grants.length > 0) await this.#commitAndRead()
      const isIn = await this.beat()
      if (!client.isCalm && random.chance(0.04)) await client.pause(limits.coordinatorSessionMs * 1.3)
      if (isIn && !client.isDone && (await this.#commit()) && this.#isShared()) client.succeed(at)
      if (!client.isCalm && random.chance(0.06)) await this.leave()
    }
  }

  /** Takes the assignment from the response to a request that was sent at `askedAt`. */
  protected async assign(partitions: readonly KafkaPartition[], askedAt: number): Promise<void> {
    const added = partitions
      .filter((partition) => !this.owned.includes(partition))
      .map((partition) => ({ member: this, partition, askedAt, at: this.client.now }))
    this.#grants = [...this.#grants.filter(({ partition }) => partitions.includes(partition)), ...added]
    this.group.grants.push(...added)
    if (added.length > 0) await readOffsets(this.client, this.group.name)
  }

  protected release(): void {
    this.#grants = []
  }

  /** Returns whether a request succeeded. Otherwise prepares the member for its next attempt. */
  protected accepts(what: string, code: Code): boolean {
    if (isRetriable(code)) this.client.disconnect()
    if (expelled.includes(code)) {
      this.release()
      this.generation = 0
    }
    if (code === 'UNKNOWN_MEMBER_ID') this.id = ''
    return this.client.isOk(what, code, outdated)
  }

  /** Whether each partition has exactly one owner. */
  #isShared(): boolean {
    const owned = this.group.members.flatMap((member) => member.owned)
    const odd = this.client.history.partitions.find(
      (partition) => owned.filter((its) => its === partition).length !== 1,
    )
    if (odd !== undefined) this.client.waitFor(`${odd.name} does not have exactly one owner`)
    return odd === undefined
  }

  /** Reads first, because a late commit shows only until the next one. Repeats a failed commit with a later offset. */
  async #commitAndRead(): Promise<void> {
    if (this.client.random.chance(0.5)) await readOffsets(this.client, this.group.name)
    if (!(await this.#commit())) await this.#commit()
  }

  async #commit(): Promise<boolean> {
    const { client, group } = this
    if (this.#grants.length === 0) return true
    const commit = client.history.commit(group.name, this.owned)
    commit.member = this.id
    const successor = group.grants.find((later) =>
      this.#grants.some(({ partition, at }) => later.partition === partition && later.askedAt > at),
    )
    const { code } = await client.call(
      ['offsetCommit', 9],
      { groupId: group.name, memberId: this.id, generationIdOrMemberEpoch: this.generation, topics: topicsOf(commit) },
      ofPartitions,
    )
    if (!this.accepts('offsetCommit', code)) return false
    commit.confirmedAt = client.now
    if (successor !== undefined)
      client.history.report(
        `${client.name} committed an offset of ${successor.partition.name}, which ${successor.member.client.name} had taken over`,
      )
    return true
  }
}

/** Uses the classic protocol, in which one member assigns the partitions. An assignment is a JSON list of names. */
export class ClassicMember extends Member {
  /** The number of partitions that this member has assigned, if it is the leader. */
  #assigned: number | undefined
  #mustJoin = true

  protected async beat(): Promise<boolean> {
    const { partitions } = this.client.history
    if (this.#mustJoin || this.generation === 0 || (this.#assigned ?? partitions.length) !== partitions.length)
      return this.#join()
    const { code } = await this.client.call(['heartbeat', 4], this.#ref, own)
    this.#mustJoin = outdated.includes(code)
    return this.accepts('heartbeat', code)
  }

  protected async leave(): Promise<void> {
    this.release()
    await this.client.call(['leaveGroup', 2], this.#ref, own)
    this.id = ''
    this.generation = 0
  }

  get #ref(): { groupId: string; memberId: string; generationId: number } {
    return { groupId: this.group.name, memberId: this.id, generationId: this.generation }
  }

  async #join(): Promise<boolean> {
    const { client } = this
    const { partitions } = client.history
    this.release()
    this.#mustJoin = true
    const protocols = [{ name: 'turns', metadata: Buffer.from(`${partitions.length}`) }]
    const timeouts = { sessionTimeoutMs: limits.kafkaSessionMsMin, rebalanceTimeoutMs }
    const request = { ...this.#ref, ...timeouts, protocolType: 'simulated', protocols }
    const { code, response: joined } = await client.call(['joinGroup', 7], request, own)
    if (code === 'MEMBER_ID_REQUIRED') {
      this.id = joined?.memberId ?? ''
      return this.#join()
    }
    if (!this.accepts('joinGroup', code) || joined === undefined) return false
    this.generation = joined.generationId
    this.#assigned = joined.leader === this.id ? partitions.length : undefined
    const assignments = joined.members.map(({ memberId }, turn, { length }) => {
      const share = partitions.filter((_, at) => (at + this.generation) % length === turn)
      return { memberId, assignment: Buffer.from(JSON.stringify(share.map(({ name }) => name))) }
    })
    const askedAt = client.now
    const synced = await client.call(['syncGroup', 4], { ...this.#ref, assignments }, own)
    if (!this.accepts('syncGroup', synced.code)) return false
    this.#mustJoin = false
    const names: string[] = JSON.parse(synced.response?.assignment.toString() || '[]')
    await this.assign(
      partitions.filter(({ name }) => names.includes(name)),
      askedAt,
    )
    return true
  }
}

/** Uses the protocol of KIP-848, in which the coordinator assigns the partitions. */
export class AssignedMember extends Member {
  #lives = 0

  protected async beat(): Promise<boolean> {
    const { client } = this
    const { partitions, topicIds } = client.history
    this.id ||= `${client.name}-${this.#lives++}`
    const askedAt = client.now
    const topicPartitions = [...topicIds].map(([name, topicId]) => {
      return { topicId, partitions: this.owned.filter(({ topic }) => topic === name).map(({ index }) => index) }
    })
    const { code, response } = await client.call(
      ['consumerGroupHeartbeat', 1],
      {
        groupId: this.group.name,
        memberId: this.id,
        memberEpoch: this.generation,
        rebalanceTimeoutMs,
        subscribedTopicNames: [...topicIds.keys()],
        topicPartitions: topicPartitions.filter(({ partitions }) => partitions.length > 0),
      },
      own,
    )
    if (!this.accepts('consumerGroupHeartbeat', code) || response === undefined) return false
    this.generation = response.memberEpoch
    const given = response.assignment?.topicPartitions
    const isGiven = ({ topic, index }: KafkaPartition) =>
      given?.some(({ topicId, partitions }) => topicId === topicIds.get(topic) && partitions.includes(index))
    if (given !== undefined) await this.assign(partitions.filter(isGiven), askedAt)
    return true
  }

  protected async leave(): Promise<void> {
    this.release()
    const request = { groupId: this.group.name, memberId: this.id, memberEpoch: -1 }
    if (this.id !== '') await this.client.call(['consumerGroupHeartbeat', 1], request, own)
    this.id = ''
    this.generation = 0
  }
}
