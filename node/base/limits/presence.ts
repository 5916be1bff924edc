/** Limits for presence cards and the registry. */
import { KiB, MiB, second } from './units.ts'

export const presenceLimits = {
  /**
   * A peer renews its presence card every `cardRenewMs`, plus `cardRenewPerPeerMs` for each peer in the cluster. A card
   * expires after three missed renewals.
   */
  cardRenewMs: 10 * second,
  cardRenewPerPeerMs: 100,
  /**
   * A peer that knows more than this many other members issues long-lived cards. A long-lived card is renewed
   * `longCardRenewPerPeerMs` later for each further member, so that the mesh renews about one card per second.
   */
  smallMeshPeersMax: 32,
  longCardRenewPerPeerMs: 1 * second,
  /** The longest lifetime of a long-lived card, which covers three renewals in a cluster of `cardsMax` peers. */
  longCardTtlMsMax: 36_000 * second,
  /**
   * A suspected card is dropped after `suspicionMs`, plus `suspicionPerPeerMs` for each peer in the cluster, unless its
   * issuer replaces it. A guess: the answer normally takes under three seconds.
   */
  suspicionMs: 10 * second,
  suspicionPerPeerMs: 10,
  /** A suspected peer replaces its card once the card is this old, which limits the traffic of false suspicions. */
  suspectedCardMsMin: 2 * second,
  /** The changes of peers that are remembered to update cached rankings. Above the limit, the cache is cleared. */
  rankingChangesMax: 2_000,
  /** The maximum size of a signed card. Topics that do not fit are left out, and the card is marked as truncated. */
  cardBytesMax: 64 * KiB,
  /** The number of cards that a peer stores. Above the limit, the least recently renewed card is dropped. */
  cardsMax: 10_000,
  /** The total number of topics on all stored cards, at 250 B each. Further topics are left out. */
  cardTopicsMax: 1_000_000,
  /** The addresses on one card, and the size of a peer's name or zone. */
  addressesPerCardMax: 16,
  peerNameBytesMax: 64,
  /**
   * The maximum size of a registry entry, which is enough for 50 queue tags of 384 characters. A larger entry is
   * refused.
   */
  registryEntryBytesMax: 96 * KiB,
  /** The changed fields whose times an entry keeps. An older change no longer merges with a concurrent change. */
  registryFieldsMax: 200,
  /** The total size of all live registry entries. At the limit, adding an entry fails with `RegistryFull`. */
  registryBytesMax: 256 * MiB,
  /**
   * The number of live registry entries, at 700 B of memory each. At the limit, adding one fails with `RegistryFull`.
   */
  registryEntriesMax: 100_000,
  /**
   * Entries written by other peers are accepted up to this multiple of the two limits above. Further entries are
   * refused and reported.
   */
  registryOverfillMax: 4,
  /**
   * Deletions and the entries that they ended, at 200 B of disk each. Above the limit, all peers forget the oldest
   * tenth.
   */
  registryEndedMax: 200_000,
  /** A deletion is remembered for at least this long, so that it can reach all connected peers. */
  registryEndedMsMin: 60 * second,
  /** Cached lookups of ended entries, at 600 B each. Above the limit, the oldest lookup is evicted from the cache. */
  registryCachedMax: 1_024,
  /** A backup reads and writes files in pieces of this size, which limits its memory use. */
  backupPieceBytes: 1 * MiB,
  /** The description of a backup, which can name every topic and log. A larger description counts as damage. */
  backupJsonBytesMax: 64 * MiB,
  /**
   * The maximum length of a routing key in a message or binding, as in AMQP. A longer key fails with `InvalidOption`.
   */
  routeBytesMax: 255,
  /** In a large mesh, entries that arrive within this time of other entries are forwarded together. */
  registrySpreadMs: 100,
  /** Cards of one peer that arrive within this time count as one card in the estimate of its clock (guess). */
  cardBurstMs: 250,
  /** How long `delete` and `configure` wait for friends to confirm that they have the change. */
  registryTellMs: 1 * second,
  /** For this long after its start, a new peer holds back messages while it lacks the registry (guess). */
  registryFirstSyncMs: 15 * second,
  /** Lookups of unknown names ask the friends for new entries at most this often, unless they need a majority. */
  viewRefreshMs: 250,
  /**
   * A peer routes and delivers for this long after a barrier began. It must not exceed
   * `registryTellMs`, or a silent peer could still use an entry whose removal was confirmed.
   */
  viewFreshMs: 1 * second,
  /** The same time in round trips to the council, which applies if it is longer. */
  viewFreshTrips: 3,
  /** A peer repeats the barrier for this long after the last use of its view, so that the next use need not wait. */
  viewUsedMs: 30 * second,
  /** How often an unanswered barrier asks all arbiters again. */
  barrierRetryMs: 100,
  /**
   * A barrier without a majority then fails with `NoMajority`, and the peer disconnects its clients. TCP needs 6.2 s to
   * recover from an outage of 3 to 6 s.
   */
  barrierTimeoutMs: 8 * second,
  /** The number of barriers whose start times are kept. An answer to an older barrier does not make the view fresh. */
  barrierRoundsMax: 4_096,
  /**
   * The longest lifetime that a card may state, which covers three renewals in a cluster of `cardsMax` peers. A card
   * with a longer lifetime is invalid.
   */
  cardTtlMsMax: 3_600 * second,
  /** Changes to a peer's stored topics within this time are combined into one new card. */
  cardCoalesceMs: 50,
  /**
   * If a peer finds a card of its own that is newer than its current card, it assumes an earlier run and issues a
   * replacement. If that happens more than this many times, a second process is using the same key.
   */
  outbidsMax: 5,
  /** How often expired cards are removed. */
  cardSweepMs: 1 * second,
} as const
