/**
 * The requests that reassign partitions. Peers choose the places of replicas themselves, so a reassignment is accepted
 * only if it leaves them no choice: it names the current replicas, or it adds a replica on every other member.
 */
import type { BrokerLog } from '../../broker/logs.ts'
import { nodeIdOf } from './cluster.ts'
import type { Request } from './codec.ts'
import { attempt, fail, isFailure, ofAdministration } from './errors.ts'
import { each, type Handlers, partitionOf, requireCluster, type Session, topicOf } from './session.ts'

type Asked = Request<'alterPartitionReassignments'>['topics'][number]

export const reassignmentHandlers: Handlers<'alterPartitionReassignments' | 'listPartitionReassignments'> = {
  alterPartitionReassignments: ({ topics, allowReplicationFactorChange }, { session }) =>
    attempt(async () => {
      requireCluster(session, 'alter')
      const responses = await each(topics, (topic) => reassign(session, topic, allowReplicationFactorChange))
      return { errorMessage: null, allowReplicationFactorChange, responses }
    }),

  async listPartitionReassignments({ topics: asked }, { session }) {
    const wanted = asked && new Map(asked.map(({ name, partitionIndexes }) => [name, new Set(partitionIndexes)]))
    const brokers = brokersOf(session)
    const topics = await each(session.scope.logs.list(), async (log) => {
      const numbers = Object.keys(log.settings.moreReplicas ?? {})
        .map(Number)
        .filter((number) => wanted === null || wanted.get(log.name)?.has(number))
      const partitions = await each(numbers, async (partitionIndex) => {
        const current = await replicasOf(log, partitionIndex)
        if (!isGrowing(log, partitionIndex, current)) return []
        const addingReplicas = brokers.filter((id) => !current.includes(id))
        return [{ partitionIndex, replicas: [...current, ...addingReplicas], addingReplicas }]
      })
      return { name: log.name, partitions: partitions.flat() }
    })
    return { errorMessage: null, topics: topics.filter(({ partitions }) => partitions.length > 0) }
  },
}

/** Changes the topic's settings once for all partitions. */
async function reassign(session: Session, { name, partitions }: Asked, mayGrow: boolean) {
  const counts = new Map<number, number | undefined>()
  const checked = await each(partitions, ({ partitionIndex, replicas: target }) =>
    attempt(async () => {
      const log = topicOf(session, { name }, 'see')
      const current = await replicasOf(log, partitionIndex)
      if (current.length === 0) fail('REQUEST_TIMED_OUT', 'The replicas of the partition are not known yet.')
      if (target !== null) checkTarget(session, { current, target, mayGrow })
      if (target !== null && target.length > current.length) counts.set(partitionIndex, target.length)
      else if (isGrowing(log, partitionIndex, current)) counts.set(partitionIndex, undefined)
      else if (target === null) fail('NO_REASSIGNMENT_IN_PROGRESS')
      return {}
    }, ofAdministration),
  )
  const stored = await attempt(async () => {
    if (counts.size > 0) await topicOf(session, { name }, 'see').addReplicas(counts)
    return { errorMessage: null }
  }, ofAdministration)
  const outcomes = checked.map((outcome) => (isFailure(outcome) ? outcome : stored))
  return { name, partitions: partitions.map(({ partitionIndex }, at) => ({ partitionIndex, ...outcomes[at] })) }
}

function checkTarget(
  session: Session,
  { current, target, mayGrow }: { current: readonly number[]; target: readonly number[]; mayGrow: boolean },
): void {
  const invalid = (message: string) => fail('INVALID_REPLICA_ASSIGNMENT', message)
  const known = [...current, ...brokersOf(session)]
  if (target.length === 0 || new Set(target).size < target.length)
    invalid('An assignment needs at least one broker, and names each broker once.')
  const unknown = target.find((id) => !known.includes(id))
  if (unknown !== undefined) invalid(`No running broker has the id ${unknown}.`)
  if (!mayGrow && target.length !== current.length)
    fail(
      'INVALID_REPLICATION_FACTOR',
      `The replication factor would change from ${current.length} to ${target.length}.`,
    )
  if (current.some((id) => !target.includes(id)))
    invalid('A reassignment cannot remove a replica. Peers move replicas themselves when a member is removed.')
  const isEverywhere = target.length >= session.scope.logs.places && [3, 5].includes(target.length)
  if (target.length > current.length && !isEverywhere)
    invalid('A reassignment can add replicas only if it names every member of a cluster with three or five members.')
}

async function replicasOf(log: BrokerLog, number: number): Promise<number[]> {
  return (await partitionOf(log, number).voters()).map(nodeIdOf)
}

function isGrowing({ settings }: BrokerLog, number: number, current: readonly number[]): boolean {
  return (settings.moreReplicas?.[number] ?? 0) > current.length
}

function brokersOf({ cluster, client }: Session): number[] {
  return cluster.nodes(client.ends).map(({ nodeId }) => nodeId)
}
