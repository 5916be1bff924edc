/** The steps of a share group's only member, which reads one partition. Kafka does not promise how members divide records. */

import { batchOf } from '../../gateway/kafka/client.ts'
import { memberOf } from '../../gateway/kafka/share-member.ts'
import { until } from '../../helper/until.ts'
import { codesIn, nodes, type Run, settleMs } from './run.ts'

export interface Sharer {
  member: Awaited<ReturnType<typeof memberOf>>
  /** The offset that follows the last record. */
  end: number
  /** The number of deliveries of each unfinished offset, and the offsets that the member has acquired. */
  open: Map<number, number>
  locked: Set<number>
}

const deliveriesMax = 3
const memberId = 'c2hhcmVyc2hhcmVyc2hhcg'

export async function startShares(run: Run, { topics: [topic], group: groupId, sharer }): Promise<void> {
  const given = { 'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': `${deliveriesMax}` }
  const configs = Object.entries(given).map(([name, value]) => ({ name, value }))
  const resource = { resourceType: 32, resourceName: groupId }
  await run.ask('incrementalAlterConfigs', { resources: [{ ...resource, configs }] })
  const described = { resources: [{ ...resource, configurationKeys: Object.keys(given) }] }
  await run.everywhere('describeConfigs', described, (response) => JSON.stringify(response).includes('earliest'))
  const client = await run.connect(run.rng.int(0, nodes - 1))
  const member = await memberOf(client, memberId, { groupId, topic: topic.name })
  Object.assign(sharer, { member, end: 0, open: new Map(), locked: new Set() })
  await join(sharer)
}

async function join({ member }: Sharer): Promise<void> {
  await until(
    async () => (await member.beat()).assignment?.topicPartitions.length,
    settleMs,
    'the member has partitions',
  )
  // A request without room for records only opens the session.
  await member.fetch({ maxRecords: 0, maxBytes: 0, maxWaitMs: 0 })
}

function release({ open, locked }: Sharer, offset: number): void {
  locked.delete(offset)
  if (open.get(offset) === deliveriesMax) open.delete(offset)
}

export const shareSteps = {
  async produceShared(run: Run, { topics: [{ name }], sharer }) {
    const offsets = Array.from({ length: run.rng.int(1, 4) }, () => sharer.end++)
    const records = batchOf(offsets.map((offset) => ({ value: `${offset}` })))
    await run.send(
      'produce',
      { acks: -1, timeoutMs: 30_000, topicData: [{ name, partitionData: [{ records }] }] },
      { version: 12 },
    )
    for (const offset of offsets) sharer.open.set(offset, 0)
  },

  async fetchShared(run: Run, state) {
    const { member, open, locked } = state.sharer as Sharer
    const free = [...open.keys()].filter((offset) => !locked.has(offset))
    const got = free.length === 0 ? await member.fetch() : await member.take(free.length)
    run.note('shareFetch', got.split(' '))
    for (const offset of free) open.set(offset, open.get(offset) + 1)
    for (const offset of free) locked.add(offset)
  },

  /** Sometimes includes a record that the member has not acquired. Kafka ignores finished records at the start. */
  async acknowledge(run: Run, state) {
    const { rng } = run
    const { member, open, locked } = state.sharer as Sharer
    if (locked.size === 0) return shareSteps[open.size === 0 ? 'produceShared' : 'fetchShared'](run, state)
    const first = rng.pick([...locked].sort((a, b) => a - b))
    const length = Math.min(rng.int(1, 3), Math.max(...locked) + 1 - first)
    const types = Array.from({ length }, () => rng.pick(['accept', 'release', 'release', 'reject', 'renew']))
    const code = await member.ack(first, ...types)
    run.note('shareAcknowledge', code, { first, types })
    for (const [at, type] of code === 'OK' ? types.entries() : []) {
      if (type !== 'renew') release(state.sharer, first + at)
      if (type === 'accept' || type === 'reject') open.delete(first + at)
    }
  },

  async probeSession(run: Run, { group: groupId, sharer: { member } }) {
    const batchOf = (firstOffset, lastOffset, ...acknowledgeTypes) => ({ firstOffset, lastOffset, acknowledgeTypes })
    const invalid = [
      [batchOf(1, 0, 1)],
      [batchOf(0, 0)],
      [batchOf(0, 2, 1, 1)],
      [batchOf(0, 0, 9)],
      [batchOf(0, 0, 4)],
      [batchOf(0, 5, 1), batchOf(2, 3, 1)],
    ]
    const batches = run.rng.pick(invalid)
    run.note('shareAcknowledge', await member.acknowledge(batches), batches)
    const late = await member.client.send('shareAcknowledge', { groupId, memberId, shareSessionEpoch: 999 })
    run.note('shareAcknowledge', codesIn(late))
  },

  async describeShared(run: Run, { group: groupId, topics: [{ name: topicName }] }) {
    const view = ({ groups }) =>
      groups.map(({ errorCode, groupState, members }) => [errorCode, groupState, members.length].join())
    await run.ask('shareGroupDescribe', { groupIds: [groupId] }, { view })
    await run.ask('consumerGroupDescribe', { groupIds: [groupId] })
    await run.ask('deleteGroups', { groupsNames: [groupId] })
    await run.ask('offsetCommit', { groupId, topics: [{ name: topicName, partitions: [{}] }] })
    await run.ask('deleteShareGroupOffsets', { groupId, topics: [{ topicName }] })
    await run.ask('alterShareGroupOffsets', { groupId, topics: [{ topicName, partitions: [{}] }] }, { view: codesIn })
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    await run.ask(
      'joinGroup',
      { groupId, sessionTimeoutMs: 10_000, protocolType: 'other', protocols },
      { view: codesIn },
    )
    const beat = { groupId, memberId, rebalanceTimeoutMs: 1_000, subscribedTopicNames: [], topicPartitions: [] }
    await run.ask('consumerGroupHeartbeat', beat, { view: codesIn })
    await run.ask('shareGroupHeartbeat', { groupId, memberId, memberEpoch: 999 }, { view: codesIn })
  },

  async restartShared(_: Run, { sharer }) {
    await sharer.member.leave()
    for (const offset of sharer.locked) release(sharer, offset)
    await join(sharer)
  },
}
