/** Limits for Kafka clients. Unless a comment says otherwise, a request beyond a limit gets one of Kafka's errors. */
import { MiB, second } from './units.ts'

export const kafkaLimits = {
  /** The size of one request, and the number of array items in it. A larger request closes the connection. */
  kafkaRequestBytesMax: 64 * MiB,
  kafkaItemsMax: 100_000,
  /** The size of the records in one response to `Fetch`, unless a single batch is larger. */
  kafkaFetchBytesMax: 16 * MiB,
  /** A `Fetch` reads no further partitions once it has this many small pieces, of which most batches have two. */
  kafkaFetchPartsMax: 20_000,
  /** The length of a group id, a transactional id or a member id. */
  kafkaNameCharsMax: 1_000,
  /** The ACLs of the cluster. Each is a registry entry. */
  kafkaAclsMax: 20_000,
  /** The characters of a committed offset's metadata. More is refused. */
  kafkaOffsetMetadataMax: 4_096,
  /** Kafka's defaults for the range of session timeouts and the longest transaction timeout. Configs change them. */
  kafkaSessionMsMin: 6 * second,
  kafkaSessionMsMax: 1_800 * second,
  kafkaTransactionMsMax: 900 * second,
  /** The members of a share group. Further members are refused. Kafka has the same default. */
  kafkaShareMembersMax: 200,
  /** The share sessions of one connection, and the partitions of all of them. Further ones are refused. */
  kafkaShareSessionsMax: 16,
  kafkaSharePartitionsMax: 5_000,
  /** The records that wait for the next `ShareFetch` of one session. At the limit, the peer borrows no more. */
  kafkaShareBytesMax: 4 * MiB,
  /** Records that a member has not fetched within about this time go back to its group. */
  kafkaShareWaitMs: 100,
  /** How long the records that were acquired through a peer stay locked after that peer has failed. */
  kafkaShareLeaseMs: 10 * second,
  /** A connection without requests is closed after this time, as in Kafka. */
  kafkaIdleMs: 600 * second,
  /** The shortest time that `Produce` waits for a commit, whatever timeout the client has set. */
  kafkaProduceMsMin: 1 * second,
  /** How long `Fetch` waits for a partition's leader. The other partitions of the request wait as long. */
  kafkaLeaderMs: 2 * second,
  /**
   * After this time, a client may have given up a request that ends a transaction, and repeated it elsewhere. The
   * request is then refused with an error that makes the client retry.
   */
  kafkaPromptMs: 2 * second,
  /** How long `Metadata` waits for a topic that it creates. After that time, the client asks again. */
  kafkaMetadataMs: 2 * second,
  /**
   * How long `Metadata` still lists an unreachable peer as a broker. Kafka's time is 9 seconds. This time also covers a
   * restart. Requests that a client sends to every broker, such as `ListGroups`, are delayed for up to this time.
   */
  kafkaDepartedMs: 30 * second,
  /** The topics that are created at the same time. Further topics wait. */
  kafkaCreatingMax: 32,
  /** The partitions in one page of `DescribeTopicPartitions`. */
  kafkaDescribedMax: 2_000,
  /** The partitions whose ends a connection remembers. Above the limit, the connection asks their leaders again. */
  kafkaEndsMax: 20_000,
  /** The highest offset that `grapevine migrate` can import. It stops at a partition with higher offsets. */
  kafkaImportOffsetMax: 2 ** 44,
  /** The batches that a peer takes from one request of `grapevine migrate`. The command sends the others again. */
  kafkaImportBytesMax: 4 * MiB,
} as const
