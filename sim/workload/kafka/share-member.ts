/** The members of a share group, and the check that the group has lost no record. */
import { type ReceivedResponse, recordsOfBlock } from '../../../node/streams.ts'
import { type Client, type Code, codeOf, ofPartitions, own } from './client.ts'
import type { KafkaSharePlan } from './draw.ts'
import { type KafkaPartition, never, type SentRecord } from './history.ts'
import { blocksIn } from './reader.ts'

type Fetched = ReceivedResponse<'shareFetch'>['responses'][number]['partitions'][number]

export interface ShareGroup extends KafkaSharePlan {
  readonly name: string
  /** The records that a member has accepted or rejected, or has received for the last time. */
  readonly handled: Set<SentRecord>
  /** When the acceptance or rejection of a record was confirmed. */
  readonly confirmedAt: Map<SentRecord, number>
  /** When a member received a record that then had one delivery left. */
  readonly nearlySpentAt: Map<SentRecord, number>
  /** When a connection last ended during a fetch. As in Kafka, the records of the lost response count as delivered. */
  responseLostAt: number
}

const [accept, release, reject, renew] = [1, 2, 3, 4]
const [lockMs, deliveriesMax] = [3_000, 4]
const groupResource = 32
const brokerResource = 4
const sessionEnds: readonly Code[] = ['SHARE_SESSION_NOT_FOUND', 'UNKNOWN_TOPIC_ID']

export class ShareMember {
  readonly #client: Client
  readonly #group: ShareGroup
  readonly #ids: { groupId: string; memberId: string }
  #assigned: readonly { topicId: string; partitions: readonly number[] }[] = []
  #held: SentRecord[] = []
  #memberEpoch = 0
  #sessionEpoch = 0

  constructor(client: Client, group: ShareGroup) {
    this.#client = client
    this.#group = group
    this.#ids = { groupId: group.name, memberId: client.name }
  }

  /** Goes on after the faults, because the group must finish its records. */
  async run(): Promise<never> {
    const client = this.#client
    for (;;) {
      const at = client.now
      const isReady = client.history.partitions.length > 0 && (await this.#beat())
      if (isReady && (await this.#fetch()) && (await this.#work())) client.succeed(at)
      else {
        client.disconnect()
        this.#sessionEpoch = 0
        this.#held = []
      }
      await client.pause(client.random.pick([10, 100, 400]))
    }
  }

  async #beat(): Promise<boolean> {
    const client = this.#client
    const subscribedTopicNames = this.#memberEpoch === 0 ? client.site.kafka.topics.map(({ name }) => name) : null
    const request = { ...this.#ids, memberEpoch: this.#memberEpoch, subscribedTopicNames }
    const { code, response } = await client.call(['shareGroupHeartbeat', 1], request, own)
    const isOk = client.isOk('shareGroupHeartbeat', code, ['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH'])
    this.#memberEpoch = isOk ? (response?.memberEpoch ?? 0) : 0
    this.#assigned = response?.assignment?.topicPartitions ?? this.#assigned
    // As in Kafka's consumer, a heartbeat that must be repeated does not stop the fetching.
    return code !== 'DISCONNECTED' && this.#assigned.length > 0
  }

  /** Configs reach a peer with a delay, so a member sets them on the peer that it is about to use. */
  async #configure(): Promise<boolean> {
    const configsOf = (all: object) => Object.entries(all).map(([name, value]) => ({ name, value: String(value) }))
    const ofGroup = {
      'share.auto.offset.reset': 'earliest',
      'share.isolation.level': `read_${this.#group.isolation}`,
      'share.delivery.count.limit': deliveriesMax,
    }
    const resources = [
      { resourceType: groupResource, resourceName: this.#group.name, configs: configsOf(ofGroup) },
      { resourceType: brokerResource, configs: configsOf({ 'group.share.record.lock.duration.ms': lockMs }) },
    ]
    const { code } = await this.#client.call(
      ['incrementalAlterConfigs', 1],
      { resources },
      ({ responses }) => responses,
    )
    return code === 'NONE'
  }

  async #fetch(): Promise<boolean> {
    const client = this.#client
    if (this.#sessionEpoch === 0 && !(await this.#configure())) return false
    const topics = this.#assigned.map(({ topicId, partitions }) => {
      return { topicId, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }
    })
    const limits = {
      maxWaitMs: 500,
      maxRecords: client.random.pick([2, 50]),
      shareAcquireMode: client.random.int(0, 1),
    }
    const askedAt = client.now
    const request = { ...this.#ids, ...limits, shareSessionEpoch: this.#sessionEpoch++, topics }
    const { code, response } = await client.call(['shareFetch', 2], request, own)
    if (code === 'DISCONNECTED') this.#group.responseLostAt = client.now
    if (!client.isOk('shareFetch', code, sessionEnds)) return false
    let isOk = true
    for (const { topicId, partitions } of response?.responses ?? [])
      for (const fetched of partitions) {
        const partition = this.#partitionAt(topicId, fetched.partitionIndex)
        isOk = client.isOk('shareFetch', codeOf(fetched.errorCode), sessionEnds) && isOk
        if (partition !== undefined) this.#onFetched(partition, fetched, askedAt)
      }
    return isOk || this.#held.length > 0
  }

  #onFetched(partition: KafkaPartition, { records, acquiredRecords }: Fetched, askedAt: number): void {
    const { history, name } = this.#client
    const all = [...blocksIn(records ?? Buffer.alloc(0))].flatMap((block) => recordsOfBlock(block))
    for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords)
      for (let offset = firstOffset; offset <= lastOffset; offset++) {
        const value = all.find((each) => each.offset === offset)?.value
        const record = history.records[Number.parseInt(Buffer.from(value ?? []).toString(), 10)]
        const what = `${name} acquired offset ${offset} of ${partition.name}`
        const report = (text: string) => history.report(`${what}${text}`, { partition })
        if (record === undefined) {
          report(', which no producer has sent')
          continue
        }
        history.place(partition, offset, record)
        if ((this.#group.confirmedAt.get(record) ?? never) < askedAt) report(' after its confirmed acknowledgement')
        if (deliveryCount > deliveriesMax) report(` for the ${deliveryCount}th time`)
        if (deliveryCount === deliveriesMax - 1) this.#group.nearlySpentAt.set(record, this.#client.now)
        if (deliveryCount >= deliveriesMax) this.#group.handled.add(record)
        if (this.#group.isolation === 'committed') history.onVisible(record.transaction, what)
        if (!this.#held.includes(record)) this.#held.push(record)
      }
  }

  /** During the faults, a member sometimes outlasts its locks. */
  async #work(): Promise<boolean> {
    const client = this.#client
    const { random, history } = client
    if (this.#held.length === 0) return true
    await client.pause(!client.isCalm && random.chance(0.1) ? lockMs : 20)
    const outcomes = client.isCalm ? [accept] : [accept, accept, accept, reject, release, renew]
    const acks = this.#held
      .splice(0)
      .sort((a, b) => (a.offset ?? 0) - (b.offset ?? 0))
      .map((record) => ({ record, type: random.pick(outcomes) }))
    const isFinal = ({ type }: { type: number }) => type === accept || type === reject
    for (const { record } of acks.filter(isFinal)) this.#group.handled.add(record)
    const byPartition = Map.groupBy(acks, ({ record }) => record.partition)
    const topics = [...byPartition].map(([{ topic, index }, its]) => {
      const acknowledgementBatches = its.map(({ record: { offset = 0 }, type }) => {
        return { firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] }
      })
      return { topicId: history.topicIds.get(topic), partitions: [{ partitionIndex: index, acknowledgementBatches }] }
    })
    const request = { ...this.#ids, shareSessionEpoch: this.#sessionEpoch++, isRenewAck: true, topics }
    const { code, response } = await client.call(['shareAcknowledge', 2], request, own)
    for (const { topicId, partitions } of response?.responses ?? [])
      for (const { partitionIndex, errorCode } of partitions) {
        if (!client.isOk('shareAcknowledge', codeOf(errorCode), ['INVALID_RECORD_STATE', ...sessionEnds])) continue
        for (const ack of byPartition.get(this.#partitionAt(topicId, partitionIndex) as KafkaPartition) ?? []) {
          if (ack.type === renew) this.#held.push(ack.record)
          if (isFinal(ack) && !this.#group.confirmedAt.has(ack.record))
            this.#group.confirmedAt.set(ack.record, client.now)
        }
      }
    return client.isOk('shareAcknowledge', code, sessionEnds)
  }

  #partitionAt(topicId: string, index: number): KafkaPartition | undefined {
    const { partitions, topicIds } = this.#client.history
    return partitions.find((each) => each.index === index && topicIds.get(each.topic) === topicId)
  }
}

/** Resolves with true if the group has finished all records. Reports those that no member has handled. */
export async function inspectShares(client: Client, group: ShareGroup): Promise<boolean> {
  const { history } = client
  for (const partition of history.partitions) {
    const { end, name } = partition
    const groups = [{ groupId: group.name, topics: [{ topicName: partition.topic, partitions: [partition.index] }] }]
    const { code, response } = await client.insist(['describeShareGroupOffsets', 1], { groups }, ({ groups }) => [
      ...groups,
      ...groups.flatMap(ofPartitions),
    ])
    const { startOffset = -1 } = response.groups.flatMap(ofPartitions)[0] ?? {}
    client.waitFor(`${group.name} is at offset ${startOffset} of ${end} in ${name}`)
    if (!client.isOk('describeShareGroupOffsets', code) || startOffset < end) return false
    for (const [offset, record] of partition.entries) {
      if (typeof record === 'string' || offset < partition.trimAsked || offset >= end) continue
      const { id, transaction } = record
      const isVisible = group.isolation === 'uncommitted' || transaction?.committedAt !== never
      if (!isVisible) continue
      const isHandled = group.handled.has(record)
      const isExcused = !isHandled && (group.nearlySpentAt.get(record) ?? never) < group.responseLostAt
      history.shared.set(`${group.name}/${id}`, isExcused ? 'the response with its last delivery was lost' : undefined)
      if (!isHandled && !isExcused)
        history.report(`${group.name} has lost record ${id} at offset ${offset} of ${name}`, { partition, transaction })
    }
  }
  return true
}
