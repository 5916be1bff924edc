/** Limits for connections, links, discovery and gossip. */
import { KiB, MiB, second } from './units.ts'

export const hostLimits = {
  /**
   * The maximum size of a frame in the friends and sync protocols. A larger frame closes the stream, and counts as a
   * protocol violation by the sender.
   */
  frameBytesMax: 256 * KiB,
  /**
   * The size of the chunks in which a requested batch body is sent. A chunk and its header fill one encrypted message
   * (65,519 bytes).
   */
  chunkBytes: 65_024,
  /**
   * Bytes queued for one peer on a link. At the limit, senders wait. Control frames do not wait, and the link is closed
   * if the queue reaches ten times the limit.
   */
  linkBufferBytesMax: 1 * MiB,
  /**
   * The part of `linkBufferBytesMax` that requested batch bodies may fill. When they could fill all of it, new records
   * were delayed by 4 s instead of 0.4 s on a 1 MB/s connection.
   */
  askedBufferBytesMax: 128 * KiB,
  /** Bytes that a link has received but not yet handled. At the limit, the sender waits. */
  readAheadBytes: 512 * KiB,
  /** Streams that a peer may open for one protocol. One is in use, and the rest allow for streams being replaced. */
  linkStreamsMax: 8,
  /** The range of the back-off for reopening a broken stream. */
  linkRetryMsMin: 50,
  linkRetryMsMax: 2 * second,
  /** After a stream ends, the time allowed for handling the frames that had already arrived. */
  lastWordsMs: 500,
  /** The longest round trip that timeouts follow, so that a slow peer cannot delay a failover without limit. */
  roundTripMsMax: 1 * second,
  /** How often timeouts read the measured round trips, and how long the measurement of a lost peer is kept. */
  roundTripReadMs: 1 * second,
  roundTripKeptMs: 60 * second,

  /**
   * Concurrent incoming handshakes, and new handshakes per second from one address. Further connections are closed
   * immediately.
   */
  handshakesMax: 32,
  handshakesPerSecondMax: 64,
  /**
   * Bytes that a connection may send before encryption begins. Two protocol names and 62 bytes of handshake are needed.
   * A connection that sends more is closed.
   */
  helloBytesMax: 1 * KiB,
  /** The maximum number of concurrent dials. Further dials wait. */
  dialsMax: 8,
  /** The timeout for the single redial of a lost friend. It must exceed `addressDialMs`. */
  redialMs: 3 * second,
  /** How long a graceful close of a connection may take before the connection is aborted. */
  hangUpMs: 1 * second,
  /** Streams per connection in each direction. Each protocol uses two. Further streams are reset. */
  streamsPerConnectionMax: 64,
  /**
   * Until a new stream's protocol is negotiated, at most `greetingBytesMax` bytes are parsed and `unnamedBytesMax`
   * bytes are buffered. A stream that sends more is reset.
   */
  greetingBytesMax: 256,
  unnamedBytesMax: 256 * KiB,
  /** The largest receive window of a stream. It limits the stream's throughput to one window per round trip. */
  windowBytesMax: 4 * MiB,
  /** The largest yamux frame. Together with its header, the frame fills one encrypted message. */
  streamFrameBytesMax: 65_507,
  /** A busy connection joins small frames, and sends them when they have reached this size. */
  joinedBytesMax: 32 * KiB,
  /**
   * The bytes that a stream may send before other streams get a turn. With 64 KiB, most full batches arrived in two
   * pieces.
   */
  streamBurstBytesMax: 256 * KiB,
  /**
   * A second connection to the same peer is closed after this time. It arises when both peers dial at the same time.
   */
  duplicateMs: 500,
  /**
   * If two connections to a peer were opened further apart than this, the older connection is considered dead, because
   * a peer dials again only when its connection has gone silent.
   */
  staleMs: 2 * second,
  /** How often friends are pinged, and how long a friend may be silent before it is disconnected. */
  pingMs: 3 * second,
  silentMs: 10 * second,
  /** A friend that has sent nothing for this long is redialled, because it should have sent a ping by then. */
  quietMs: 4 * second,
  /** How long the redial of a silent friend may take to reach the friend before it is started again. */
  redialEveryMs: 1 * second,
  /**
   * The maximum sizes of a survey (a question to all peers of the cluster) and of one answer. Larger ones are invalid.
   */
  surveyQuestionBytesMax: 1 * KiB,
  surveyAnswerBytesMax: 32 * KiB,
  /** How many hops a survey travels (guess: even thousands of peers are within six hops of each other). */
  surveyHopsMax: 16,
  /** How long the answers to a survey are forwarded to the peer that asked. */
  surveyMs: 10 * second,
  /** New surveys per second that are accepted from one friend. Further surveys are dropped. */
  surveysPerSecond: 20,
  /** Surveys whose return path is remembered. Above the limit, the oldest survey is forgotten. */
  surveysMax: 1_000,
  /** Surveys that a peer answers concurrently. Further surveys are forwarded but not answered. */
  surveyAnsweringMax: 32,
  /** How many friends and topics a peer lists in its answer to a survey. It lists the busiest. */
  meshFriendsMax: 100,
  meshTopicsMax: 100,
  /** How long the peer's status shows a full disk after the last failed write (guess). */
  storageFullMs: 60 * second,
  /** The minimum time between two reports of a failed write (guess). */
  storageToldEveryMs: 5 * second,
  /** The number of recent problems that the peer's status lists. Above the limit, the oldest problem is dropped. */
  troublesMax: 50,
  /** How many topics get their own metrics. The largest topics are chosen. */
  metricsTopicsMax: 1_000,
  /** The warnings of one kind that are written in each period. The next period says how many were left out. */
  logLinesMax: 20,
  logLinesMs: 60 * second,
  /** Only this many records at the start of each batch get `hop` spans. */
  tracedPerBatchMax: 100,
  /** The peer remembers which friend delivered at least half as many batches, at 200 B each. */
  travelBatchesMax: 20_000,
  /** The maximum number of answers to one survey. Further answers are dropped. */
  surveyAnswersMax: 2_000,
  /** A socket without traffic is closed after this time. Pings keep a healthy connection open. */
  socketIdleMs: 60 * second,
  /** The minimum time between two reports of the same refused address, and how many addresses are tracked for that. */
  refusedEveryMs: 10 * second,
  refusedRemembered: 1_000,

  /**
   * Limits for discovery on this machine: how often the rendezvous directory is scanned, how many files are read, and
   * how large a file may be.
   */
  rendezvousMs: 1 * second,
  rendezvousPeersMax: 1_000,
  rendezvousFileBytesMax: 16 * KiB,
  /** The members that a peer's file lists. Peers of a larger cluster list the same ones, because they are sorted. */
  rendezvousMembersMax: 100,
  /** How often the local networks are queried for peers by multicast DNS. */
  multicastMs: 10 * second,
  /**
   * Limits for a DNS name in `join`: how often the name is resolved, how soon a known address that is not connected is
   * dialled again, and how many addresses are used.
   */
  nameMs: 5 * second,
  nameAgainMs: 60 * second,
  nameAddressesMax: 100,
  /** The port that is used if a `join` address has none. */
  defaultPort: 4_001,

  /** The maximum size of a gossipsub RPC, which may list all topics. A larger RPC causes the stream to be reopened. */
  gossipRpcBytesMax: 8 * MiB,
  /**
   * The bytes that gossipsub may queue for one peer. gossipsub ignores backpressure, so above the limit the stream is
   * closed and reopened.
   */
  gossipBufferBytesMax: 16 * MiB,
  /** The memory for one peer's subscriptions to gossipsub topics that we have joined, at 1 KiB per subscription. */
  gossipTopicBytesMax: 128 * MiB,
  /**
   * One peer's subscriptions to topics that we have not joined, which are remembered in case we join later. For topics
   * above the limit, that peer learns of new batches through anti-entropy instead of gossip.
   */
  gossipOthersMax: 10_000,
  /** How often dead gossipsub streams are detected and replaced. */
  gossipTendMs: 1 * second,
} as const
