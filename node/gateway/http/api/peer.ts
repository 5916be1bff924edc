/** Defines the routes for the peer and its cluster. */

import type { Readable } from 'node:stream'
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type {
  Balance,
  ClusterInventory,
  FriendStatus,
  IssuedInvite,
  Member,
  MeshPeer,
  PeerStatus,
  RecordSight,
  Rotation,
  SecretStatus,
  Shortfall,
  TopicStatus,
} from '../../../base/types.ts'
import { answer, type Definitions } from './definition.ts'
import { type Permit, seenBy } from './need.ts'

const meshQuery = z.strictObject({ timeoutMs: z.coerce.number().positive().max(limits.apiPollMs).optional() })
const whyQuery = meshQuery.extend({ id: z.string() })

function seenOf(all: ClusterInventory, permit: Permit): ClusterInventory {
  const seen = <T extends { namespace: string }>(list: T[]) => list.filter(({ namespace }) => permit.sees(namespace))
  return {
    peers: all.peers.map(({ id, name, state, blockedBy }) => ({
      id,
      name,
      state,
      blockedBy,
      resources: [],
      expiries: [],
    })),
    queues: seen(all.queues),
    logs: seen(all.logs),
    subscriptions: seen(all.subscriptions),
    sessions: seen(all.sessions),
    schemas: seen(all.schemas),
    connections: seen(all.connections),
    quotas: all.quotas.filter(({ kind, name }) => kind === 'namespace' && permit.sees(name)),
  }
}

export const peerApi = {
  'GET /v1/status': {
    summary: 'Returns the identity, the settings and the state of the peer.',
    needs: 'login',
    shows: ({ serves: _, ...status }: PeerStatus) => ({
      ...status,
      addresses: [],
      data: null,
      joins: [],
      troubles: [],
    }),
    answers: answer<PeerStatus>('PeerStatus'),
  },
  'GET /v1/friends': {
    summary: 'Lists the peers that this peer is connected to.',
    needs: 'read-only',
    answers: answer<FriendStatus[]>('FriendStatus[]'),
  },
  'GET /v1/topics': {
    summary: 'Lists all known topics, and how much of each this peer stores.',
    needs: 'login',
    shows: seenBy('name'),
    answers: answer<TopicStatus[]>('TopicStatus[]'),
  },
  'GET /v1/inventory': {
    summary: 'Lists everything that the cluster holds, with backlogs and consumers, and what can run out on each peer.',
    needs: 'login',
    shows: seenOf,
    query: z.strictObject({ namespace: z.string().optional() }),
    answers: answer<ClusterInventory>('ClusterInventory'),
  },
  'GET /v1/mesh': {
    summary: 'Lists all peers of the cluster that respond, this peer first.',
    needs: 'read-only',
    query: meshQuery,
    answers: answer<MeshPeer[]>('MeshPeer[]'),
  },
  'GET /v1/why': {
    summary: 'Traces a record: which peers store it, where each received it from, and its state in each group.',
    needs: 'read-only',
    query: whyQuery,
    answers: answer<RecordSight[]>('RecordSight[]'),
  },
  'GET /v1/openapi.json': {
    summary: 'Returns this description.',
    needs: 'login',
    answers: answer<object>('an OpenAPI 3.1 document'),
  },
  'GET /v1/peers': {
    summary: 'Lists the members of the cluster and what each member stores. Includes members that are not running.',
    needs: 'read-only',
    answers: answer<Member[]>('Member[]'),
  },
  'POST /v1/peers/remove': {
    summary: 'Permanently removes a member. Responds when other members have taken over its replicas and voter roles.',
    needsNoMajority: true,
    needs: 'administrator',
    body: z.strictObject({ peer: z.string(), force: z.boolean().optional(), timeoutMs: z.number().optional() }),
    answers: answer<Member>('Member'),
  },
  'GET /v1/peers/balance': {
    summary: 'Returns how the partitions of logs are spread over the members, and the moves that are not complete.',
    needs: 'read-only',
    answers: answer<Balance>('Balance'),
  },
  'POST /v1/peers/rebalance': {
    summary: 'Spreads the replicas and leaders of logs evenly. Responds with the plan, and the moves then continue.',
    needs: 'administrator',
    body: z.strictObject({
      dryRun: z.boolean().optional(),
      bytesPerSecond: z.number().optional(),
      cancel: z.boolean().optional(),
    }),
    answers: answer<Balance>('Balance'),
  },
  'GET /v1/shortfalls': {
    summary: 'Lists everything that has too few running replicas or voters.',
    needs: 'read-only',
    answers: answer<Shortfall[]>('Shortfall[]'),
  },
  'GET /v1/secret': {
    summary: 'Returns the number of rotations, and the cluster secret if it has been rotated.',
    needs: 'token',
    answers: answer<SecretStatus>('SecretStatus'),
  },
  'POST /v1/secret/rotate': {
    summary: 'Replaces the cluster secret. Removed peers and the peers in `without` do not get the new secret.',
    needs: 'token',
    body: z.strictObject({ without: z.array(z.string()).optional() }),
    answers: answer<Rotation>('Rotation'),
  },
  'POST /v1/secret/invite': {
    summary: 'Issues an invite that expires and does not contain the cluster secret.',
    needs: 'token',
    body: z.strictObject({ expiresMs: z.number().optional(), once: z.boolean().optional() }),
    answers: answer<IssuedInvite>('IssuedInvite'),
  },
  'POST /v1/backup': {
    summary:
      'Streams a backup of the peer, for `grapevine restore`. If the backup fails midway, the connection is closed.',
    needs: 'token',
    answers: answer<Readable>('a gzip-compressed tar file'),
  },
  'POST /v1/backup/cluster': {
    summary: 'Like `/v1/backup`, but the peer first copies the topics and logs that only other peers store.',
    needs: 'token',
    answers: answer<Readable>('a gzip-compressed tar file'),
  },
} satisfies Definitions
