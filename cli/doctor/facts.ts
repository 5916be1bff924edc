import type {
  GroupSummary,
  LogStatus,
  Member,
  MeshPeer,
  PeerStatus,
  QueueSummary,
  Shortfall,
  TopicStatus,
} from '../../node/index.ts'

export type Place =
  | { kind: 'answers' }
  | { kind: 'unused'; folder: string }
  /** Only another user can read the folder. */
  | { kind: 'foreign'; folder: string }
  /** The last peer stopped in order. */
  | { kind: 'ended'; folder: string }
  /** The last peer, process `pid`, ended without an orderly stop. */
  | { kind: 'died'; folder: string; pid: number }
  | { kind: 'silent'; pid: number; api: string }
  | { kind: 'locked'; api: string }
  | { kind: 'unreachable'; api: string }

export interface Facts {
  place: Place
  status?: PeerStatus
  mesh?: MeshPeer[]
  topics?: TopicStatus[]
  groups?: GroupSummary[]
  queues?: QueueSummary[]
  logs?: LogStatus[]
  members?: Member[]
  shortfalls?: Shortfall[]
  freeBytes?: number
  /** This machine's clock when the other peers reported theirs. */
  at: number
}
