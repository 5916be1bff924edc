/** Defines the routes for the peer and its cluster. */

import type { Readable } from 'node:stream'
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type {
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

const meshQuery = z.strictObject({ timeoutMs: z.coerce.number().positive().max(limits.apiPollMs).optional() })
const whyQuery = meshQuery.extend({ id: z.string() })

export const peerApi = {
  'GET /v1/status': {
    summary: 'Returns the identity, the settings and the state of the peer.',
    answers: answer<PeerStatus>('PeerStatus'),
  },
  'GET /v1/friends': {
    summary: 'Lists the peers that this peer is connected to.',
    answers: answer<FriendStatus[]>('FriendStatus[]'),
  },
  'GET /v1/topics': {
    summary: 'Lists all known topics, and how much of each this peer stores.',
    answers: answer<TopicStatus[]>('TopicStatus[]'),
  },
  'GET /v1/mesh': {
    summary: 'Lists all peers of the cluster that respond, this peer first.',
    query: meshQuery,
    answers: answer<MeshPeer[]>('MeshPeer[]'),
  },
  'GET /v1/why': {
    summary: 'Traces a record: which peers store it, where each received it from, and its state in each group.',
    query: whyQuery,
    answers: answer<RecordSight[]>('RecordSight[]'),
  },
  'GET /v1/openapi.json': {
    summary: 'Returns this description.',
    answers: answer<object>('an OpenAPI 3.1 document'),
  },
  'GET /v1/peers': {
    summary: 'Lists the members of the cluster and what each member stores. Includes members that are not running.',
    answers: answer<Member[]>('Member[]'),
  },
  'POST /v1/peers/remove': {
    summary: 'Permanently removes a member. Responds when other members have taken over its replicas and voter roles.',
    body: z.strictObject({ peer: z.string(), force: z.boolean().optional(), timeoutMs: z.number().optional() }),
    answers: answer<Member>('Member'),
  },
  'GET /v1/shortfalls': {
    summary: 'Lists everything that has too few running replicas or voters.',
    answers: answer<Shortfall[]>('Shortfall[]'),
  },
  'GET /v1/secret': {
    summary: 'Returns the number of rotations, and the cluster secret if it has been rotated.',
    answers: answer<SecretStatus>('SecretStatus'),
  },
  'POST /v1/secret/rotate': {
    summary: 'Replaces the cluster secret. Removed peers and the peers in `without` do not get the new secret.',
    body: z.strictObject({ without: z.array(z.string()).optional() }),
    answers: answer<Rotation>('Rotation'),
  },
  'POST /v1/secret/invite': {
    summary: 'Issues an invite that expires and does not contain the cluster secret.',
    body: z.strictObject({ expiresMs: z.number().optional(), once: z.boolean().optional() }),
    answers: answer<IssuedInvite>('IssuedInvite'),
  },
  'POST /v1/backup': {
    summary:
      'Streams a backup of the peer, for `grapevine restore`. If the backup fails midway, the connection is closed.',
    answers: answer<Readable>('a gzip-compressed tar file'),
  },
} satisfies Definitions
