/**
 * The steps of a group in the protocol of KIP-848. Kafka promises neither the values of epochs nor which member gets
 * which partition. After each change, the members therefore send heartbeats until the group is stable, and the trace
 * has the outcome: whether each partition has one owner, and whether a partition ever had two.
 */
import { apis } from '../../../node/gateway/kafka/apis.ts'
import { until } from '../../helper/until.ts'
import { drawOffsets } from './offsets.ts'
import { nodes, type Run, settleMs } from './run.ts'
import { topicSteps } from './topics.ts'

export interface Consumer {
  id: string
  readonly instanceId: string | null
  epoch: number
  owned: { topicId: string; partitions: number[] }[]
}

export const consumerSteps = {
  async joinConsumer(run: Run, state) {
    if (state.consumers.length === 3) return consumerSteps.leaveConsumer(run, state)
    const id = `c${run.trace.length}`
    const member = { id, instanceId: run.rng.chance(0.35) ? `${id}-instance` : null, epoch: 0, owned: [] }
    state.consumers.push(member)
    await beat(run, state, member, firstBeatOf(run, state))
    await stabilise(run, state)
  },

  async leaveConsumer(run: Run, state) {
    if (state.consumers.length === 0) return consumerSteps.joinConsumer(run, state)
    const member = run.rng.pick(state.consumers)
    if (member.instanceId !== null && run.rng.chance(0.3))
      await run.ask(
        'leaveGroup',
        { groupId: state.group, members: [{ groupInstanceId: member.instanceId }] },
        { min: 3 },
      )
    else await beat(run, state, member, { memberEpoch: -1 })
    state.consumers = state.consumers.filter((each) => each !== member)
    await stabilise(run, state)
  },

  /** A static member restarts, and must get its partitions back. */
  async restartConsumer(run: Run, state) {
    const member = state.consumers.find(({ instanceId }) => instanceId !== null)
    if (member === undefined) return consumerSteps.joinConsumer(run, state)
    const [before, had] = [{ ...member }, keysOf(member)]
    const successor = { ...member, id: `c${run.trace.length}`, epoch: 0, owned: [] }
    const first = { ...firstBeatOf(run, state), subscribedTopicNames: member.names }
    await beat(run, state, { ...successor }, first)
    await beat(run, state, member, { memberEpoch: -2 })
    await beat(run, state, Object.assign(member, successor), first)
    await beat(run, state, before, {})
    await stabilise(run, state)
    run.note('keeps its partitions', keysOf(member).join() === had.join())
  },

  async resubscribe(run: Run, state) {
    if (state.consumers.length === 0) return consumerSteps.joinConsumer(run, state)
    await beat(run, state, run.rng.pick(state.consumers), { subscribedTopicNames: drawNames(run, state) })
    await stabilise(run, state)
  },

  async growSubscribed(run: Run, state) {
    await topicSteps.addPartitions(run, state)
    await stabilise(run, state)
  },

  /** Sends a request that leaves the members as they are. */
  async probeConsumers(run: Run, state) {
    const { rng } = run
    const { group: groupId, consumers } = state
    const member = {
      ...(consumers.length > 0 ? rng.pick(consumers) : { id: 'stranger', instanceId: null, epoch: 1, owned: [] }),
    }
    const wrongFirsts = [
      ...[{ groupId: '' }, { rebalanceTimeoutMs: -1 }, { subscribedTopicNames: null }, { topicPartitions: null }],
      ...[{ serverAssignor: 'other' }, { instanceId: '' }, { rackId: '' }, { memberEpoch: -3 }, { memberEpoch: -2 }],
    ]
    const wrongBeats = [
      { memberEpoch: member.epoch + 5 },
      { memberId: 'stranger' },
      { memberId: '' },
      { instanceId: 'other' },
    ]
    const memberId = rng.chance(0.2) ? 'stranger' : member.id
    const epoch = member.epoch + rng.pick([0, 0, 0, 1, -1])
    const groups = [{ groupId, memberId, memberEpoch: epoch, topics: null }]
    const commit = () => ({
      groupId,
      memberId,
      generationIdOrMemberEpoch: epoch,
      topics: drawOffsets(run, state.topics),
    })
    await rng.pick([
      // Peers answer differently if the group does not exist. See docs/protocols/kafka.md, "Differences".
      () => consumers.length > 0 && beat(run, state, member, rng.pick(wrongBeats)),
      () => beat(run, state, { id: 'new', instanceId: null }, { ...firstBeatOf(run, state), ...rng.pick(wrongFirsts) }),
      // Peers accept a current member's commit in any version. See docs/protocols/kafka.md, "Differences".
      () => run.ask('offsetCommit', commit(), { min: rng.chance(0.8) || epoch === member.epoch ? 9 : 2 }),
      () => run.ask('offsetFetch', { groups }, { min: 9 }),
      () => run.ask('heartbeat', { groupId, memberId: 'stranger', generationId: 1 }),
      () => run.ask('consumerGroupDescribe', { groupIds: [groupId, `${run.prefix}absent`] }, { view: describedOf }),
    ])()
  },
}

function firstBeatOf(run: Run, state) {
  const subscribedTopicNames = drawNames(run, state)
  return {
    memberEpoch: 0,
    rebalanceTimeoutMs: 120_000,
    subscribedTopicNames,
    serverAssignor: state.assignor,
    topicPartitions: [],
  }
}

function drawNames(run: Run, { topics }): string[] {
  return [...topics, { name: `${run.prefix}absent` }]
    .filter((_, at) => run.rng.chance(at === 0 ? 0.9 : 0.5))
    .map(({ name }) => name)
}

async function beat(run: Run, state, member, fields): Promise<void> {
  const view = ({ errorCode, memberId, memberEpoch }) =>
    errorCode === 0 ? { memberId, epoch: Math.min(memberEpoch, 1) } : { errorCode }
  const response = await run.ask('consumerGroupHeartbeat', { ...beatOf(state, member), ...fields }, { view })
  if (response.errorCode === 0) member.names = fields.subscribedTopicNames ?? member.names
  apply(member, response)
}

function beatOf({ group }, { id, instanceId, epoch, owned }: Consumer) {
  return { groupId: group, memberId: id, instanceId, memberEpoch: epoch, topicPartitions: owned }
}

function apply(member: Consumer, { errorCode, memberEpoch, assignment }): void {
  if (errorCode !== 0) return
  member.epoch = memberEpoch
  member.owned = assignment?.topicPartitions ?? member.owned
}

async function stabilise(run: Run, state): Promise<void> {
  const { consumers, topics, group } = state
  const read = topics.filter(({ name }) => consumers.some(({ names }) => names.includes(name)))
  const wanted = read.reduce((sum, { partitions }) => sum + partitions, 0)
  let [turn, wasShared] = [0, false]
  const round = async () => {
    const before = JSON.stringify(consumers)
    for (const member of consumers) {
      const version = turn % (apis.consumerGroupHeartbeat.max + 1)
      const response = await run.send('consumerGroupHeartbeat', beatOf(state, member), {
        version,
        node: turn++ % nodes,
      })
      if (response.errorCode !== 0) throw new Error(`a heartbeat failed with code ${response.errorCode}`)
      apply(member, response)
      const all = consumers.flatMap(keysOf)
      wasShared ||= new Set(all).size < all.length
    }
    const { groups } = await run.send('consumerGroupDescribe', { groupIds: [group] })
    const isCalm = JSON.stringify(consumers) === before && !['Reconciling', 'Assigning'].includes(groups[0].groupState)
    return isCalm && consumers.flatMap(keysOf).length === wanted
  }
  await until(round, settleMs, 'the members own all partitions')
  const isSubscribed = ({ names, owned }) =>
    owned.every(({ topicId }) => names.includes(topics.find(({ id }) => id === topicId).name))
  // Shares are only certain to be even if all members read the same topics.
  const isUniform = state.assignor !== 'range' && new Set(consumers.map(({ names }) => names.join())).size === 1
  const shares = isUniform && consumers.map((member) => keysOf(member).length)
  run.note('stable', { owned: wanted, wasShared, isSubscribed: consumers.every(isSubscribed), shares })
}

function keysOf({ owned }: Consumer): string[] {
  return owned.flatMap(({ topicId, partitions }) => partitions.map((index) => `${topicId} ${index}`)).sort()
}

function describedOf({ groups }) {
  return groups.map(({ errorCode, groupId, groupState, assignorName, members }) => ({
    ...{ errorCode, groupId, groupState, assignorName },
    members: members.map(({ memberEpoch, assignment, targetAssignment, ...member }) => member),
  }))
}
