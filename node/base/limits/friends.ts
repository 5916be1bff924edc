/** Limits for choosing friends (directly connected peers) and for staying connected to them. */
import { second } from './units.ts'

export const friendsLimits = {
  /** A peer dials more peers while it has fewer than `friendsMin` friends, and disconnects some above `friendsMax`. */
  friendsMin: 4,
  friendsMax: 8,
  /** The minimum time before a friend may be disconnected. Measuring its round-trip time takes a few pings. */
  friendshipMsMin: 10 * second,
  /** This many friends with the shortest round-trip times are never disconnected as surplus. */
  friendsNear: 3,
  /** A friend is not surplus for this long after a log has used the connection (guess). */
  keptFriendMs: 60 * second,
  /** Logs keep at most half of `connectionsMax`. Further friends may be disconnected, and are redialled on demand. */
  keptFriendsMax: 128,
  /** The connections reserved for peers that dial this peer. */
  connectionsSpare: 16,
  /** How often a random live peer is dialled (`trialMs`), and how often a lost peer is dialled (`lostTrialMs`). */
  trialMs: 30 * second,
  lostTrialMs: 5 * second,
  /** How long to wait for a discovered peer's presence card to arrive through friends before dialling that peer. */
  foundMs: 2 * second,
  /** How many discovered peers are remembered, and for how long. Above the limit, the oldest peer is forgotten. */
  foundMax: 1_000,
  foundKeptMs: 300 * second,
  /** Changes within this time are combined into one run of the friend policy. */
  decideMs: 20,
  /**
   * Replaces `decideMs` for changes of presence cards in a large mesh. A small cluster connects all its members only
   * when none has appeared for this long.
   */
  decideLaterMs: 500,
  /** The time allowed for a `bye` frame to arrive before the connection is closed. */
  farewellMs: 200,
  /** The maximum number of addresses in the `join` option. A longer list is rejected. */
  joinsMax: 1_000,
  /** A friend whose connection is lost again within this time after a redial is considered dead. */
  flapMs: 10 * second,
  /**
   * Peers that must be dialled before they can be asked to store a topic. Above the limit, the oldest request is
   * dropped, and is repeated later.
   */
  carryRequestsMax: 1_000,
  /**
   * How long a peer that sent `bye` is not dialled. `byeFewMs` applies if we have fewer than `friendsMin` friends, or
   * if that peer has stopped and cannot dial us when it returns.
   */
  byeMs: 30 * second,
  byeFewMs: 1 * second,
  /** If we disconnect a friend and it dials us again within this time, we assume that it needs us, and keep it. */
  returnMs: 60 * second,
  /** How many returned friends (see `returnMs`) are kept beyond `friendsMax` and the free places of `guestsMax`. */
  returnedMax: 32,
  /** A new connection is closed unless it opens the friends protocol within this time. */
  acquaintMs: 15 * second,
  /** Peers whose dial back-off is tracked. Above the limit, the oldest peer is forgotten and may be dialled sooner. */
  backoffsMax: 10_000,
  /** The size of the cache of hashes that place peers on each topic's ring of carriers. */
  ringHashesMax: 100_000,
  /** How many peers' addresses are saved for the next start, and how often changes are written to disk. */
  rememberedMax: 256,
  rememberMs: 2 * second,
  /** The maximum number of entries in one digest of presence cards. A frame with more entries is malformed. */
  digestEntriesMax: 4_096,
  /** How long new presence cards, and renewals of cards, are collected before they are forwarded together. */
  cardSpreadMs: 100,
  renewalSpreadMs: 2 * second,
  /** After this many new cards were forwarded together, the next cards are collected for `cardBurstSpreadMs`. */
  cardBurstMin: 10,
  cardBurstSpreadMs: 400,
  /** A new friend is sent all presence cards if there are at most this many. Otherwise it is sent a digest first. */
  meetingCards: 32,
  /** When cards are compared by fingerprints, a range with at most this many cards is listed instead of divided. */
  rangeListedMax: 16,
  /** In a large mesh, the policy chooses among the carriers of its topics and about this many random peers. */
  candidatesSampled: 32,
  /** The random dials that a peer may have waiting after it has found dead peers. Further dials are not made. */
  probesMax: 16,
  /** A peer that violates a protocol `misbehavioursMax` times within `misbehaviourMs` is banned for `banMs`. */
  misbehavioursMax: 5,
  misbehaviourMs: 60 * second,
  banMs: 300 * second,
  /** Peers whose violations are tracked. Above the limit, the oldest peer's violations are forgotten. */
  offendersMax: 1_000,
  /** The maximum number of connections to other peers. Further connections are refused. */
  connectionsMax: 256,
  /**
   * The maximum number of connected guests. Surplus guests are disconnected and move to other peers, which leaves
   * connections free for new peers.
   */
  guestsMax: 192,
  /**
   * The number of friends wanted among the peers that store each topic. With fewer than three, losing one friend can
   * split the topic's peers into two disconnected sets.
   */
  carrierFriendsMin: 3,
  /**
   * When another peer that stores a topic has been unreachable for `apartMs`, a friend is asked to act as a bridge. The
   * request is repeated every `bridgeAskMs`.
   */
  apartMs: 2 * second,
  bridgeAskMs: 30 * second,
  /** How long to wait for friends to report which of the unreachable peers they are connected to. */
  reachMs: 500,
  /** The maximum number of peers in one bridge. Peers that are further apart are not bridged. */
  bridgeHopsMax: 32,
  /**
   * Bridge routes that are remembered. Above the limit, the oldest route is forgotten and must be searched for again.
   */
  bridgeWaysMax: 10_000,
  /** How often the friend policy runs when nothing has changed. */
  friendTickMs: 1 * second,
  /**
   * The delay before a failed dial is retried. It doubles from the minimum to the maximum, with jitter. Retries never
   * stop.
   */
  backoffMsMin: 500,
  backoffMsMax: 30 * second,
  /**
   * The timeout of a whole dial, and the timeout for the first response from one address. The first response takes
   * three round trips, and a round trip over a satellite link takes 0.7 s.
   */
  dialTimeoutMs: 8 * second,
  addressDialMs: 2_500,
  /** How often a digest of presence cards is exchanged with a random friend, and how many random cards it lists. */
  shuffleMs: 10 * second,
  shuffleCards: 32,
} as const
