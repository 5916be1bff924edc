/** The public types for a peer's status, its view of the cluster, and its events. */
import type { FeedId, PeerId, TopicName } from './common.ts'

/** A peer that this peer is directly connected to. */
export interface FriendStatus {
  id: PeerId
  /** The peer's display name. Undefined until its presence card has arrived. */
  name: string | undefined
  addresses: string[]
  /** The round-trip time in ms. Undefined until it has been measured. */
  rttMs: number | undefined
  /** When the connection was established, in ms since 1970. */
  since: number
  /** The number of topics that both this peer and the connected peer store. */
  sharedTopics: number
  direction: 'inbound' | 'outbound'
  /** The peer that relays the connection. Missing if the connection is direct. */
  relay?: PeerId
  /** Why a relayed connection has not been replaced with a direct connection. */
  whyRelayed?: string
}

/** A running peer that this peer has failed to connect to. */
export interface UnreachedPeer {
  id: PeerId
  name: string | undefined
  reason: string
}

/** Whether other peers can dial this peer, and which peers this peer cannot dial. */
export interface Reachability {
  /**
   * `direct` means that the peers on other machines that this peer has dialled can dial back. If some cannot, the state
   * is `relayed`, or `unreachable` while no relay has accepted this peer. `unknown` means that no peer has answered.
   * The state is also `relayed` if this peer uses a relay between IPv4 and IPv6.
   */
  state: 'direct' | 'relayed' | 'unreachable' | 'unknown'
  /** The peers through which other peers reach this peer. */
  relays: PeerId[]
  /** The IP address that the relays see, such as `/ip4/203.0.113.7`. It usually belongs to a router. */
  observedAddress?: string
  /** The addresses of the option `announce`, if another peer could dial none of them. */
  failingAddresses?: string[]
  unreached: UnreachedPeer[]
}

/** An entry of `peer.topics()`. */
export interface TopicStatus {
  name: TopicName
  /** Whether the topic is also a queue, or has received dead letters. Absent for a plain topic. */
  kinds?: ('queue' | 'dead-letters')[]
  /**
   * How much of the topic this peer stores. `carry` means the whole topic, and `own` means only the records that this
   * peer published. `none` means that only other peers store the topic.
   */
  held: 'carry' | 'own' | 'none'
  /**
   * Why this peer stores the topic. `subscribed` means that the topic has a reader on this peer. `carried` means that
   * the peer was told to store it, as with the `carry` option. `keeper` means that the peer is one of its replicas.
   */
  because: ('subscribed' | 'carried' | 'keeper')[]
  feeds: number
  batches: number
  records: number
  bytes: number
  /** The offset of the oldest record on this peer. `endOffset` is the offset that the next record will get. */
  startOffset: number
  endOffset: number
  /** The number of running peers that store the topic, including this peer if it does. */
  carriers: number
}

/** The state of the connection to one address from the `join` option. */
export interface JoinStatus {
  address: string
  /** `friend` means connected. `failing` means that the last attempt failed, and the peer will try again. */
  state: 'friend' | 'trying' | 'failing'
  failure?: string
}

/** The options with which a peer runs, except for its addresses. See `PeerOptions`. */
export interface PeerSettings {
  keep: number
  role: 'peer' | 'guest'
  discover: boolean
  confirmTimeoutMs: number
  /** The interval between disk syncs, in ms. 0 means that every write is synced before it counts as stored. */
  syncEveryMs: number
  retention: { maxAgeMs?: number; maxBytes?: number }
}

/** The result of `peer.status()`. */
export interface PeerStatus {
  id: PeerId
  name: string | undefined
  version: string
  addresses: string[]
  /** The addresses at which this peer accepts the links of sites. Missing without the option `linkListen`. */
  linkAddresses?: string[]
  data: string | null
  /** `secret` if the user chose the cluster secret, `account` if the account's secret is used, and `open` for none. */
  mesh: string
  since: number
  /**
   * `open` is the normal state. `draining` means that the peer is shutting down and rejects publishes. `full` means
   * that the disk is below its watermark. `full` and `failing` also mean that a write failed within the last minute.
   */
  state: 'open' | 'draining' | 'full' | 'failing'
  settings: PeerSettings
  joins: JoinStatus[]
  /** Missing if the peer runs one of the first two releases. */
  reachability?: Reachability
  /** The cluster's setting `neverAlone`. */
  neverAlone?: boolean
  /** How many records this peer has confirmed without a second copy since its start, in a cluster with other disks. */
  confirmedAlone?: number
  /** How many records this peer has removed from topics since its start, because of a limit on age, size or memory. */
  removedByRetention?: number
  /** Whether this peer runs with `production`. */
  production?: boolean
  /** False while this peer reaches too few members to serve logs, queues and logins. */
  hasMajority: boolean
  /** Set while too few members are running for a confirmation. Says which members are missing, and what to do. */
  waiting?: string
  /** The other member of a pair, if both data directories are on one disk. */
  sharesDiskWith?: PeerId | undefined
  /** The other running guests, and all guests that have a data directory. Missing if there are none. */
  guests?: Guest[]
  /** The last 50 events that reported a problem since the peer started, oldest first. */
  troubles: PeerEvent[]
  peersKnown: number
  friends: number
  topics: number
  bytes: { sent: number; received: number; stored: number }
  /** The client protocols that the peer serves, such as AMQP and SQS. Undefined if it serves none. */
  serves?: ServedProtocol[]
}

/** A peer that uses the cluster, but is neither a replica nor a voter. */
export interface Guest {
  id: PeerId
  name: string | undefined
  zone?: string
  /** `stopped` means that the guest shut down gracefully. `absent` means that it crashed or is unreachable. */
  state: 'running' | 'stopped' | 'absent'
  isInMemory: boolean
}

/** One listener of a peer, with its clients. */
export interface ServedProtocol {
  /** The name of the protocol, as you pass it to `grapevine up --serve`. */
  protocol: string
  /** The address that clients connect to. */
  endpoint: string
  /** The name of the listener, and the `HOST:PORT` that it tells its clients. */
  name?: string
  advertised?: string
  since: number
  /** The number of open connections. */
  connections: number
  /** Up to 200 clients. Includes clients that have disconnected but were active within the last five minutes. */
  clients: ServedClient[]
}

/** An application that uses a protocol. Connections with the same name, address and user count as one client. */
export interface ServedClient {
  address: string
  /** The name that the application reports for itself, such as `aws-sdk-js/3.971.0`. */
  name: string
  user?: string
  connections: number
  /** When the client first connected, in ms since 1970. */
  since: number
  /** The number of requests since the client first connected. */
  requests: number
  /** The average over the last 10 seconds. */
  requestsPerSecond: number
  lastAction: string
  lastAt: number
  /** The number of the client's receive requests and consumers that are waiting for messages. */
  waiting: number
  /** The number of messages that the client has received and has not yet acknowledged, returned or rejected. */
  inFlight: number
}

/** One peer's description of itself, as `Peer.mesh()` returns it. */
export interface MeshPeer {
  id: PeerId
  name?: string | undefined
  version: string
  /** A `guest` is neither a replica nor a voter. */
  role: 'peer' | 'guest'
  addresses: string[]
  /** When the peer started. `time` is when it responded. Both come from that peer's clock, in ms since 1970. */
  since: number
  time: number
  /**
   * Up to 100 of the peer's direct connections. `batches` and `records` count the new data that the peer received over
   * each connection. Data that had already arrived over another connection does not count. `relay` is set
   * if another peer relays the connection.
   */
  friends: { id: PeerId; rttMs?: number; relay?: PeerId; batches: number; records: number }[]
  /** The largest topics that the peer stores, up to 100. `topicCount` is the total number of its topics. */
  topics: Pick<TopicStatus, 'name' | 'held' | 'feeds' | 'batches' | 'records' | 'bytes'>[]
  topicCount: number
  bytes: { sent: number; received: number; stored: number }
  /** The free space on the disk of the peer's data directory. Missing for an in-memory peer . */
  freeBytes?: number | undefined
}

/** The state of a record in one consumer group, as one member knows it. For a queue, `group` is `_queue`. */
export interface RecordStanding {
  group: string
  /** The peer whose consumer holds the record. */
  holder?: PeerId
  /** How many times the record has been delivered. Applies only while the record is unacknowledged. */
  attempts: number
  done: boolean
}

/**
 * How a record came to a peer. `pushed`: from its publisher. `forwarded`: from a friend, unrequested. `fetched`: after
 * a friend had announced it, or by a new replica. `repaired`: after its usual path had failed.
 */
export type Way = 'pushed' | 'forwarded' | 'fetched' | 'repaired'

/** One peer's report on a record, as `Peer.why()` returns it. */
export interface RecordSight {
  peer: PeerId
  topic: TopicName
  publisher: PeerId
  /** `removed` means that the peer no longer has the record, because of retention, queue cleanup or disk damage. */
  held: 'here' | 'removed'
  seq?: number
  offset?: number
  /** When the record was published according to the publisher's clock, in ms since 1970. */
  time?: number
  /**
   * The connected peer from which the record first arrived. `at` is when the reporting peer had the record on disk,
   * according to its own clock. These fields and `way` are set only for recent records.
   */
  from?: PeerId
  at?: number
  way?: Way
  /** The record's state in each consumer group of which the reporting peer is a member. */
  groups: RecordStanding[]
}

/** The parts of a peer's state database. `positions` has the cursors of subscriptions, and all other local facts. */
export type StatePart = 'settings' | 'votes' | 'snapshots' | 'secrets' | 'positions'

/** The events that `Peer.events()` yields. */
export type PeerEvent =
  | { type: 'friend-joined'; peer: PeerId; time: number }
  | { type: 'friend-left'; peer: PeerId; time: number; reason: string }
  | { type: 'refused'; address: string; time: number; reason: string }
  /** A new queue has the name of a topic that has records. */
  | { type: 'topic-taken'; topic: TopicName; reason: string; time: number }
  /** A queue is being imported after an upgrade. `moved` counts the messages that its leader has taken over. */
  | { type: 'importing'; queue: TopicName; moved: number; isDone: boolean; time: number }
  | { type: 'carrying'; topic: TopicName; time: number; because: 'subscribed' | 'carried' | 'keeper' | 'stored' }
  | { type: 'released'; topic: TopicName; time: number }
  /**
   * The peer `by` deleted the topic. `records` is the number of the topic's records that this peer stored, and `own` is
   * how many of those this peer had published itself.
   */
  | { type: 'topic-deleted'; topic: TopicName; by: PeerId; records: number; own: number; time: number }
  | {
      type: 'damage-found'
      topic: TopicName
      time: number
      file: string
      position: number
      bytes: number
      /**
       * `torn-end` means that the file ends with an incomplete write, and `damaged` means that stored data is corrupt.
       * `misplaced` means that the topic's directory holds another topic's records, because it was copied or renamed.
       * The peer leaves such a directory unchanged.
       */
      kind: 'torn-end' | 'damaged' | 'misplaced'
      /** Set for a `torn-end` if it is unknown how far the file was synced, so confirmed records may have been lost. */
      isUnsure?: true
    }
  | { type: 'damage-repaired'; topic: TopicName; time: number; feed: FeedId; seq: number }
  | { type: 'damage-lost'; topic: TopicName; time: number; file: string; bytes: number }
  /**
   * The state database was damaged. `lost` names the parts that lack rows, and `keptIn` the directory with the damaged
   * files. Both are missing if the peer must restart to find out. The event stays in `PeerStatus.troubles` until the
   * peer has made up for the loss.
   */
  | { type: 'state-damaged'; lost?: StatePart[]; keptIn?: string; reason: string; time: number }
  | { type: 'fork'; topic: TopicName; time: number; feed: FeedId; publisher: PeerId; seq: number }
  | { type: 'misbehaved'; peer: PeerId; time: number; reason: string }
  /**
   * Another process uses this peer's private key, for example from a copy of the data directory. Both processes act as
   * the same peer, and duplicate each other's work.
   */
  | { type: 'identity-shared'; time: number }
  /** A peer of this account holds the data of a separate cluster, so discovery does not connect the two. */
  | { type: 'cluster-apart'; peer: string; reason: string; time: number }
  /** This peer has gained or lost the connection of a link, or the hub has begun to refuse this site. */
  | { type: 'link-changed'; link: string; state: 'connected' | 'offline' | 'refused'; reason?: string; time: number }
  /** The data directory has lost its private key, or the key has changed, so this peer has a new id. */
  | { type: 'identity-new'; time: number }
  /** This peer was removed from the cluster and has handed over its data. The peer closes itself after this event. */
  | { type: 'removed'; time: number }
  /** This peer has no data directory, and has not met the cluster that `join` names. */
  | { type: 'not-joined'; reason: string; time: number }
  /** `drain()` has ended, but no other replica is known to have all records of these topics, of which 100 are named. */
  | { type: 'not-handed-over'; topics: TopicName[]; reason: string; time: number }
  /** The disk is full. The event repeats every few seconds, and names only one of the affected topics. */
  | { type: 'storage-full'; topic: TopicName; time: number }
  | { type: 'storage-failed'; topic: TopicName; time: number; reason: string }
  /** The topic has too many publishers. It accepts no new publishers until retention removes old records. */
  | { type: 'topic-full'; topic: TopicName; time: number }
  /**
   * The peer paused work or lost records because it reached a limit. `limit` is the limit's name in the exported
   * `limits`, or `retention`. `reason` says what happened and what to do. The event stays in `PeerStatus.troubles`
   * until the work resumes.
   */
  | { type: 'limit-reached'; limit: string; topic?: TopicName; reason: string; time: number }
  /** The keys of an identity provider cannot be fetched. The last known keys stay in use. */
  | { type: 'provider-failed'; issuer: string; reason: string; time: number }
  /** A client of a protocol such as AMQP failed to log in. `user` is the user name that the client sent. */
  | { type: 'login-refused'; protocol: string; user: string; address: string; reason: string; time: number }
  /** A user has changed something through the HTTP API or an admin API. `action` names the request and its object. */
  | { type: 'changed'; protocol: string; user: string; address: string; action: string; time: number }
  /**
   * The users file or a TLS certificate has changed, and is now invalid. The peer keeps using the previous contents.
   */
  | { type: 'file-refused'; reason: string; time: number }
  /**
   * The peer ignores a malformed entry in the cluster's metadata (the registry), such as a binding or the settings of a
   * topic.
   */
  | { type: 'entry-skipped'; entry: string; author?: PeerId; reason: string; time: number }
  /** A client has set an option that is accepted without effect. See docs/reference/options.md. */
  | { type: 'option-unmet'; protocol: string; option: string; reason: string; time: number }
  /** Background work failed with an unexpected error. The peer's log has the stack trace. */
  | { type: 'task-failed'; task: string; reason: string; time: number }
