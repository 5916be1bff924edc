/** Limits for replication and clocks. A "want" is a request to a friend for batches. */
import { KiB, MiB, second } from './units.ts'

export const syncLimits = {
  /** How often friends compare which batches they have. */
  digestMs: 2 * second,
  /** The number of bytes that one want requests. */
  wantBytes: 4 * MiB,
  /** Outstanding wants per feed, in total, and per friend (guess). Further wants wait. */
  wantsPerFeed: 2,
  wantsMax: 16,
  wantsAtFriend: 8,
  /**
   * Feeds that are tracked as available from one friend, at 500 B each. Further offers are ignored, and the friend
   * repeats them later.
   */
  offersAtFriend: 20_000,
  /**
   * Incoming wants that one friend may have queued on this peer. Further wants are dropped, and the friend repeats
   * them.
   */
  wantsPerFriendMax: 64,
  /**
   * If a friend has already removed the next batches of a feed, we wait this long for another friend that may still
   * have them. After that, we accept the gap and fetch the rest.
   */
  gapPatienceMs: 2 * second,
  /** A want that makes no progress for this long is sent to another friend. */
  stallMs: 3 * second,
  /** A friend counts as making progress if it sends at least this many bytes in a third of `stallMs`. */
  sendingBytesMin: 2 * KiB,
  /**
   * Batch bodies up to this size are pushed to friends together with their heads. With 16 KiB, bulk publishing with one
   * copy was a third slower.
   */
  pushedBodyBytesMax: 192 * KiB,
  /**
   * The bytes per feed that were pushed to a friend and are not yet confirmed as stored. Above the limit, only heads
   * are pushed, and the friend requests the bodies.
   */
  pushedBytesMax: 1 * MiB,
  /**
   * How long a batch may wait to be pushed together with later batches, if no publisher is waiting for that friend's
   * copy.
   */
  pushGatherMs: 10,
  /** Received bodies that are waiting for the disk. Above the limit, pushed bodies are dropped and requested later. */
  unaskedBytesMax: 16 * MiB,
  /**
   * When the disk rejects batches, this many feeds, and this many batches per feed, are remembered so that they can be
   * fetched again (guess).
   */
  refusedFeedsMax: 100,
  refusedHeadsMax: 100,
  /**
   * Gossip messages that are held until their batch is stored. Further messages are ignored, and anti-entropy finds
   * their batches.
   */
  pendingHeadsMax: 10_000,
  /** How long a gossip message is held. */
  pendingHeadMs: 5 * second,
  /** The feeds for which a peer remembers its parent, and each friend's wish. A forgotten feed is flooded once more. */
  gossipTreesMax: 4_096,
  /** A peer tells one of its friends this often which gossiped feeds have grown. */
  gossipHaveMs: 200,
  /**
   * A batch that a friend has reported is fetched from it after this time, plus twice the batch's usual time from its
   * author. The friend then becomes the feed's parent (guess).
   */
  gossipPatienceMs: 100,
  /** A parent that was late is not chosen again for this long. A feed counts as idle after the same time (guess). */
  gossipLateMs: 30 * second,

  /**
   * The largest timestamp on the wire (the year 10889). A `Date` can hold it even after a record's time offset is
   * added.
   */
  timeMsMax: 2 ** 48 - 1,
  /** Cached pairs of public key and peer id, at 300 B each. */
  identitiesMax: 10_000,
  /** Cached ids of feeds, at 400 B each. Each batch of a further feed costs a hash. */
  feedIdsMax: 10_000,
  /**
   * How often a peer checks whether its clock was set back, and how long it lets that news spread to other peers before
   * it uses the earlier time (guess).
   */
  clockWatchMs: 200,
  clockToldMs: 500,
  /** The hybrid clock does not follow a remote clock that is further ahead than this. */
  clockAheadMsMax: 60 * second,
} as const
