/** Limits for Pulsar's clients. A request beyond a limit gets an error, and an oversized frame ends the connection. */
import { KiB, MiB, second } from './units.ts'

export const pulsarLimits = {
  /** Pulsar's default. Clients learn it when they connect, and send larger messages in chunks or refuse them. */
  pulsarMessageBytesMax: 5 * MiB,
  /** The least that an operator can set instead. A chunk must have room for its message's properties. */
  pulsarMessageBytesMin: 64 * KiB,
  /** What a frame may have in addition to the largest message. */
  pulsarFramePaddingBytes: 10 * KiB,
  /** The first frame of a connection. The client has not logged in yet. */
  pulsarGreetingBytesMax: 64 * KiB,
  /** The producers and consumers of one connection. A client has one of them for each partition that it uses. */
  pulsarHandlesMax: 20_000,
  /** The patterns that one connection watches. The client polls for the topics of further patterns. */
  pulsarWatchersMax: 100,
  /** The least time between two updates of a connection's watchers, because an update lists all topics. */
  pulsarWatchMs: 100,
  /** The properties of a producer, a consumer or a subscription. Pulsar gives consumers 1 KiB. */
  pulsarPropertyCharsMax: 4 * KiB,
  /** A client asks for the positions 1, 2, 3 and so on, and each request reads the backlog from its beginning. */
  pulsarPeekMax: 10_000,
  /** The key ranges of one consumer. */
  pulsarRangesMax: 1_000,
  /** The delivered entries whose size a consumer's peer remembers. It asks the leader about older entries. */
  pulsarExtentsMax: 100_000,
  /** The keys that a consumer can read from a compacted topic. Each takes memory while the consumer is created. */
  pulsarCompactedKeysMax: 2_000_000,
  /** The open transactions of one peer's clients, and the ended transactions whose outcome that peer remembers. */
  pulsarTransactionsMax: 10_000,
  /** The longest timeout of a transaction. A longer timeout is refused. */
  pulsarTransactionMsMax: 86_400 * second,
  /** A connection ends after twice this time without any frame from the client, as with Pulsar. */
  pulsarKeepAliveMs: 30 * second,
} as const
