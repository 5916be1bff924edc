/** The state that the request handlers of one connection share, and the lookup of topics. */
import { type AclOperation, clusterName } from '../../broker/acls.ts'
import type { BrokerLog, BrokerPartition, Turns, Wanted } from '../../broker/logs.ts'
import type { Scope } from '../../broker/scope.ts'
import type { Broker } from '../contract.ts'
import type { ClientConnection } from '../kit/connection.ts'
import type { Login } from '../kit/login.ts'
import type { Cluster } from './cluster.ts'
import { type ApiName, noUuid, type Request, type Response } from './codec.ts'
import { fail } from './errors.ts'

export interface Session {
  readonly broker: Broker
  readonly cluster: Cluster
  readonly client: ClientConnection
  readonly login: Login
  readonly scope: Scope
  /** These two keep the connection's requests from overtaking those of the client's next connection. */
  readonly turns: Turns
  readonly coordinator: Scope['coordinator']
  /** Aborts when the connection closes. */
  readonly closed: AbortSignal
  /** For each partition that the client has fetched, the offset at which its leader said that it ends. */
  readonly ends: Map<string, number>
}

export interface Call {
  readonly session: Session
  readonly version: number
  readonly clientId: string
  /** The time at which the request was received, on the connection's clock. */
  readonly arrivedAt: number
  /** The client library as `NAME/VERSION`, if the client has named it. */
  readonly software?: string
  /** Lets the connection begin its next request before this request has its response. */
  release(): void
}

/** Each handler resolves with the response, or with undefined if the client expects no response. */
export type Handlers<A extends ApiName> = {
  readonly [Name in A]: (request: Request<Name>, call: Call) => Promise<Response<Name> | undefined> | Response<Name>
}

/** A topic's UUID is this prefix and the id of its log. */
const uuidPrefix = Buffer.from('grapevin').toString('hex')

export function uuidOf(logId: string): string {
  return uuidPrefix + logId
}

export function logIdOf(uuid: string): string {
  return uuid.startsWith(uuidPrefix) ? uuid.slice(uuidPrefix.length) : ''
}

export function isTopicName(name: string): boolean {
  return /^[A-Za-z0-9._-]{1,249}$/.test(name) && name !== '.' && name !== '..'
}

/** Names a topic. Later versions of several requests use the UUID instead of the name. */
export interface TopicRef {
  readonly name?: string | null
  readonly topicId?: string
}

/** Finds a topic on which the user has the permission. `see` accepts any permission. */
export function topicOf({ scope }: Session, { name, topicId = noUuid }: TopicRef, right: Wanted): BrokerLog {
  if (topicId !== noUuid) return scope.logs.byId(logIdOf(topicId), right) ?? fail('UNKNOWN_TOPIC_ID')
  const log = name && isTopicName(name) ? scope.logs.find(name, right) : undefined
  return log ?? fail('UNKNOWN_TOPIC_OR_PARTITION', 'This server does not host this topic-partition.')
}

/** Also notices a change since the login. */
export function isAdministrator({ broker, login }: Session): boolean {
  const { name, acls, tags } = login.user
  if (tags !== undefined) return tags.includes('administrator')
  return acls === undefined ? login.isAdministrator : broker.users.accounts.find(name)?.isAdministrator === true
}

/** Returns undefined if the user is no administrator, and no ACL applies. */
export function mayOnCluster(session: Session, operation: AclOperation): boolean | undefined {
  return (
    isAdministrator(session) || session.login.user.acls?.on(session.scope.namespace, operation, 'cluster', clusterName)
  )
}

export function requireCluster(session: Session, operation: AclOperation): void {
  if (!mayOnCluster(session, operation))
    fail('CLUSTER_AUTHORIZATION_FAILED', `This needs an administrator, or an ACL for ${operation} on the cluster.`)
}

/** Clients ask every broker for its groups and transactions, so only the coordinator may list them. */
export async function ifCoordinator<T>({ cluster, scope, client }: Session, items: T[]): Promise<T[]> {
  return (await cluster.coordinator(scope, client.ends)).nodeId === cluster.nodeId ? items : []
}

export function partitionOf(log: BrokerLog, number: number): BrokerPartition {
  return log.partition(number) ?? fail('UNKNOWN_TOPIC_OR_PARTITION', 'This server does not host this topic-partition.')
}

/** Refuses an offline partition at once, because waiting would hold back the other partitions of the request. */
export function onlinePartitionOf(log: BrokerLog, number: number): BrokerPartition {
  const partition = partitionOf(log, number)
  return partition.isOffline
    ? fail('NOT_LEADER_OR_FOLLOWER', 'the partition has no majority of its replicas')
    : partition
}

/** Calls `answer` for all items at once, and resolves with the results in order. */
export function each<I, R>(items: readonly I[], answer: (item: I) => Promise<R> | R): Promise<R[]> {
  return Promise.all(items.map(answer))
}

/** Kafka's numbers for the operations of access control lists. */
export const operations = {
  all: 2,
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
  twoPhaseCommit: 15,
} as const

/** Encodes a set of operations as bits, for the fields `authorizedOperations`. */
export function bitsOf(...names: (keyof typeof operations | false)[]): number {
  return names.reduce((bits, name) => (name === false ? bits : bits | (1 << operations[name])), 0)
}
