/** The requests that reassign partitions. They store the same placements as `grapevine peer rebalance`. */
import type { BrokerLog } from '../../broker/logs.ts'
import { nodeIdOf } from './cluster.ts'
import type { Request } from './codec.ts'
import { attempt, fail, ofAdministration } from './errors.ts'
import { each, type Handlers, partitionOf, requireCluster, type Session, topicOf } from './session.ts'

type Asked = Request<'alterPartitionReassignments'>['topics'][number]['partitions'][number]

export const reassignmentHandlers: Handlers<'alterPartitionReassignments' | 'listPartitionReassignments'> = {
  alterPartitionReassignments: ({ topics, allowReplicationFactorChange }, { session }) =>
    attempt(async () => {
      requireCluster(session, 'alter')
      const responses = await each(topics, async ({ name, partitions }) => ({
        name,
        partitions: await each(partitions, async (asked) => {
          const act = () => reassign(session, name, asked, allowReplicationFactorChange)
          return { partitionIndex: asked.partitionIndex, ...(await attempt(act, ofAdministration)) }
        }),
      }))
      return { errorMessage: null, allowReplicationFactorChange, responses }
    }),

  async listPartitionReassignments({ topics: asked }, { session }) {
    const wanted = asked && new Map(asked.map(({ name, partitionIndexes }) => [name, new Set(partitionIndexes)]))
    const topics = await each(session.scope.logs.list(), async (log) => {
      const numbers = [...Array(log.partitions).keys()].filter((at) => wanted === null || wanted.get(log.name)?.has(at))
      return { name: log.name, partitions: (await each(numbers, (number) => progressOf(log, number))).flat() }
    })
    return { errorMessage: null, topics: topics.filter(({ partitions }) => partitions.length > 0) }
  },
}

async function reassign(session: Session, name: string, { partitionIndex, replicas }: Asked, mayGrow: boolean) {
  const invalid = (message: string) => fail('INVALID_REPLICA_ASSIGNMENT', message)
  const { moves } = partitionOf(topicOf(session, { name }, 'see'), partitionIndex)
  const voters = await moves.voters()
  if (voters.length === 0) fail('REQUEST_TIMED_OUT', 'The replicas of the partition are not known yet.')
  if (replicas === null) {
    if (!(await moves.cancel(voters))) fail('NO_REASSIGNMENT_IN_PROGRESS')
    return { errorMessage: null }
  }
  if (replicas.length === 0 || new Set(replicas).size < replicas.length)
    invalid('An assignment needs at least one broker, and names each broker once.')
  const known = [...voters, ...session.scope.logs.members]
  const to = replicas.map(
    (id) => known.find((peer) => nodeIdOf(peer) === id) ?? invalid(`No running broker has the id ${id}.`),
  )
  if (!mayGrow && to.length !== voters.length)
    fail('INVALID_REPLICATION_FACTOR', `The replication factor would change from ${voters.length} to ${to.length}.`)
  const objection = await moves.start(voters, to)
  return objection === undefined ? { errorMessage: null } : invalid(objection)
}

async function progressOf(log: BrokerLog, partitionIndex: number) {
  const move = await partitionOf(log, partitionIndex).moves.pending()
  if (move === undefined) return []
  const [from, to] = [move.from.map(nodeIdOf), move.to.map(nodeIdOf)]
  const addingReplicas = to.filter((id) => !from.includes(id))
  const removingReplicas = from.filter((id) => !to.includes(id))
  return [{ partitionIndex, replicas: [...to, ...removingReplicas], addingReplicas, removingReplicas }]
}
