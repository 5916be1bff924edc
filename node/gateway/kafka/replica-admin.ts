/** The requests about replicas and leaders. */
import type { BrokerPartition } from '../../broker/logs.ts'
import { nodeIdOf } from './cluster.ts'
import { attempt, codes, fail, isFailure, ofAdministration } from './errors.ts'
import { each, type Handlers, isTopicName, partitionOf, requireCluster, type Session, topicOf } from './session.ts'

/** A peer has one data directory. Its path is none of a client's business. */
const logDir = '/grapevine'
const quorumTopic = '__cluster_metadata'
const preferred = 0

export const replicaAdminHandlers: Handlers<
  'describeLogDirs' | 'alterReplicaLogDirs' | 'electLeaders' | 'describeQuorum'
> = {
  describeLogDirs: ({ topics: asked }, { session }) =>
    attempt(() => {
      requireCluster(session, 'describe')
      const wanted = asked && new Map(asked.map(({ topic, partitions }) => [topic, new Set(partitions)]))
      const topics = allPartitions(session).flatMap(({ topic: name, log, partitions: numbers }) => {
        const partitions = numbers.flatMap((partitionIndex) => {
          const isWanted = wanted === null || wanted.get(name)?.has(partitionIndex)
          const partitionSize = isWanted ? log.partition(partitionIndex)?.localBytes : undefined
          return partitionSize === undefined ? [] : { partitionIndex, partitionSize }
        })
        return partitions.length === 0 ? [] : { name, partitions }
      })
      return { results: [{ logDir, topics }] }
    }),

  alterReplicaLogDirs: async ({ dirs }, { session }) => ({
    results: await each(
      dirs.flatMap(({ path, topics }) => topics.map((topic) => ({ path, ...topic }))),
      async ({ path, name, partitions }) => ({
        topicName: name,
        partitions: await each(partitions, async (partitionIndex) => {
          const stay = () => {
            requireCluster(session, 'alter')
            if (path !== logDir) fail('LOG_DIR_NOT_FOUND')
            const { localBytes } = partitionOf(topicOf(session, { name }, 'see'), partitionIndex)
            return localBytes === undefined ? fail('REPLICA_NOT_AVAILABLE') : {}
          }
          return { partitionIndex, ...(await attempt(stay)) }
        }),
      }),
    ),
  }),

  electLeaders: ({ topicPartitions: asked, electionType, timeoutMs }, { session }) =>
    attempt(async () => {
      requireCluster(session, 'alter')
      const all = await each(asked ?? allPartitions(session), async ({ topic, partitions }) => {
        const results = await each(partitions, async (partitionId) => {
          const partition = () => partitionOf(topicOf(session, { name: topic }, 'see'), partitionId)
          return { partitionId, ...(await attempt(() => elect(partition(), electionType === preferred, timeoutMs))) }
        })
        const isListed = (result: object) =>
          asked !== null || !isFailure(result) || result.errorCode !== codes.ELECTION_NOT_NEEDED
        return { topic, partitionResult: results.filter(isListed) }
      })
      return { replicaElectionResults: all }
    }),

  /** The coordinator's log stands in for the metadata log of Kafka's controllers. */
  describeQuorum: (_, { session }) =>
    attempt(async () => {
      requireCluster(session, 'describe')
      const { leader, term, end, replicas } = await session.scope.coordinator.quorum()
      const statesOf = (areVoters: boolean) =>
        replicas
          .filter(({ isVoter }) => isVoter === areVoters)
          .map(({ peer, end: logEndOffset }) => ({ replicaId: nodeIdOf(peer), logEndOffset }))
      const partition = {
        errorMessage: null,
        leaderId: leader === undefined ? -1 : nodeIdOf(leader),
        leaderEpoch: term % 2 ** 31,
        highWatermark: end,
        currentVoters: statesOf(true),
        observers: statesOf(false),
      }
      return { errorMessage: null, topics: [{ topicName: quorumTopic, partitions: [partition] }] }
    }, ofAdministration),
}

/** Until a partition is reassigned, `Metadata` lists its leader as the first replica, which is the preferred one. */
async function elect(partition: BrokerPartition, isPreferred: boolean, timeoutMs: number): Promise<object> {
  if (partition.isOffline)
    fail('ELIGIBLE_LEADERS_NOT_AVAILABLE', 'The partition has no majority: see `grapevine log recover`.')
  const outcome = isPreferred ? await partition.moves.elect(timeoutMs) : 'not-needed'
  if (outcome === 'not-needed') fail('ELECTION_NOT_NEEDED', 'The partition needs no other leader.')
  if (outcome === 'unavailable') fail('PREFERRED_LEADER_NOT_AVAILABLE', 'The preferred leader cannot take over now.')
  return { errorMessage: null }
}

function allPartitions({ scope }: Session) {
  const logs = scope.logs.list().filter(({ name }) => isTopicName(name))
  return logs.map((log) => ({
    topic: log.name,
    log,
    partitions: Array.from({ length: log.partitions }, (_, at) => at),
  }))
}
