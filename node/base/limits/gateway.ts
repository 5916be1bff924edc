/** Limits for the local API and the protocol gateways. */
import { KiB, MiB, second } from './units.ts'

/** Values that `limits` exports under two names, one beginning with `client` or `allClients` and one with `amqp`. */
const client = {
  connectionsMax: 20_000,
  loginMs: 10 * second,
  renewMs: 5 * second,
  unsentBytesMax: 1 * MiB,
  publishingBytesMax: 4 * MiB,
  allPublishingBytesMax: 32 * MiB,
  blockedMs: 6 * second,
}

export const gatewayLimits = {
  /** Events buffered for a reader of `events()`. Above the limit, the oldest events are dropped. */
  eventsMax: 1_000,

  /** Unprocessed bytes on one WebSocket of the local API. At the limit, the sender waits. */
  apiWindowBytes: 1 * MiB,
  /** Bytes that the other end of a WebSocket has not read yet. Above the limit, the connection is closed. */
  apiUnreadBytesMax: 32 * MiB,
  /**
   * The resume positions that a client sends when it reconnects a pattern subscription. Topics whose positions do not
   * fit are delivered again.
   */
  apiPointsMax: 50_000,
  /**
   * The target size of a WebSocket message with records. It is small, so that acknowledgements are not delayed long.
   */
  apiFrameBytes: 256 * KiB,
  /**
   * A consumer's acknowledgements and rejections that are waiting for the disk. At the limit, the consumer gets no more
   * records until some of them complete.
   */
  apiSettlingMax: 10_000,
  /**
   * Records that are suspected of having crashed a client, at 100 B each. Above the limit, the oldest record is
   * forgotten, and may crash another client without that counting as a delivery attempt.
   */
  apiSuspectsMax: 10_000,
  /**
   * A `connectPeer` consumer that answers no ping for this long gets no further records, and loses those that it has
   * not taken. A consumer that hears nothing for this long, and for its visibility timeout, connects again.
   */
  apiSilenceMs: 30 * second,
  /** The maximum number of open WebSockets. Further requests are refused with status 503. */
  apiSocketsMax: 256,
  /**
   * Logs that one WebSocket keeps open for appending. Above the limit, the oldest log is dropped from the cache, and
   * its records without a key may then go to a different partition.
   */
  apiLogsMax: 1_000,
  /** The longest time that one request may wait for messages from a queue (long polling). */
  apiPollMs: 60 * second,
  /** One user's unused sign-in links, and separately its browser sessions. Above the limit, the oldest expire. */
  apiSessionsMax: 100,
  /** The ended sessions of which a listener remembers why they ended. For older sessions, the reason is `unknown`. */
  apiEndedSessionsMax: 1_000,
  /** How long a browser's session lasts, and how often the sessions of open WebSockets are checked. */
  apiSessionMs: 12 * 60 * 60 * second,
  apiSessionCheckMs: 10 * second,
  /** The dead letters that one redrive can choose by their ids. A longer list is refused. */
  redriveIdsMax: 1_000,
  /** The body of a request that needs no login. A larger request is refused with status 413. */
  apiLoginBytesMax: 48 * KiB,
  /** A name that is checked against a user's permissions, or logged. A request with a longer name is refused. */
  apiNameCharsMax: 4_096,
  /**
   * The failed logins on an HTTP port from one address within `loginFailuresMs`, for one user name and for all names.
   * At a limit, the logins are refused with status 429 until the period ends.
   */
  loginFailuresMax: 10,
  loginFailuresPerAddressMax: 100,
  loginFailuresMs: 60 * second,
  /** The addresses and names whose failed logins are counted. Above the limit, the oldest count is forgotten. */
  loginCountersMax: 20_000,
  /** The number of records that the web console shows at once, and the bytes that it shows of each value. */
  apiRecordsMax: 500,
  apiShownBytes: 16 * KiB,
  /** How many records one search request examines, and for how long. The caller continues with a further request. */
  apiLookedMax: 100_000,
  apiSearchMs: 2 * second,
  /** When the web console reads a topic, it assumes that it has reached the end if no record arrives for this long. */
  apiIdleMs: 500,
  /**
   * The history in the web console: its length, the sampling interval, and the numbers of series and events. A series
   * takes 1.4 KB. Above the limits, new series are not recorded and the oldest events are dropped.
   */
  historyMs: 3_600 * second,
  historyEveryMs: 10 * second,
  historySeriesMax: 2_000,
  historyEventsMax: 500,
  /** The maximum size of a request body, which is enough for the largest record in base64. */
  apiBodyBytesMax: 22 * MiB,
  /** The messages of one request to publish to subjects. A larger request is refused. */
  apiSubjectMessagesMax: 1_000,
  /** The total size of the values in one response from a queue, before base64. A larger value is sent on its own. */
  apiAnswerBytes: 16 * MiB,

  /**
   * How many clients of a protocol are listed, how long a client stays listed after its last connection, and the length
   * at which client names are truncated. When the list is full, a disconnected client is removed. If all listed clients
   * are connected, further clients are counted together as one entry.
   */
  servedClientsMax: 200,
  servedGoneMs: 300 * second,
  servedNameCharsMax: 100,

  /** How often the users file and the certificate files are checked for changes. */
  filesWatchMs: 5 * second,

  /**
   * The maximum body of an SQS request, which is enough for 1 MiB of messages after escaping. A larger body is refused.
   */
  sqsBodyBytesMax: 8 * MiB,
  /** The total size of the SQS request bodies being received. Above the limit, requests are refused with status 503. */
  sqsPendingBytesMax: 256 * MiB,
  /** The maximum number of SQS connections. Further connections are closed immediately. */
  sqsConnectionsMax: 20_000,
  /** The timeout for the TLS handshake and headers, and the timeout for a whole request. Both close the connection. */
  sqsHeadersMs: 20 * second,
  sqsRequestMs: 60 * second,
  /**
   * How long an idle SQS connection stays open. This exceeds the idle timeouts of the SDKs, because an SDK's request
   * can fail if the server closes the connection first.
   */
  sqsIdleMs: 90 * second,
  /** In-flight messages per queue, as in SQS. At the limit, a receive returns no messages or fails with `OverLimit`. */
  sqsInFlightMax: 120_000,
  /**
   * The memory for responses that are cached to deduplicate repeated sends. Repeated receives get the same amount.
   * Above the limit, the oldest responses are forgotten.
   */
  sqsRecentBytesMax: 32 * MiB,

  /** The maximum lengths of a user name and of a password. A longer value fails with `InvalidOption`. */
  userNameCharsMax: 128,
  passwordCharsMax: 1_024,
  /** Distinct passwords waiting to be verified, which takes 50 ms each. Above the limit, the login is refused. */
  passwordChecksMax: 500,
  /** How many refused logins one port reports per second. Further logins are still refused, but not reported. */
  refusedLoginsPerSecondMax: 20,
  /**
   * The maximum length of a name pattern, and the maximum number of its automaton's states after repetitions are
   * expanded. A larger pattern fails with `InvalidOption`.
   */
  patternCharsMax: 2_048,
  patternStatesMax: 4_096,
  /** The states that a client's pattern may visit to search a list of names, in about a second. More is refused. */
  patternStepsMax: 10_000_000,
  /** A user's permission may be longer than other patterns, because each of Kafka's ACLs adds a name to it. */
  permissionCharsMax: 24_000,
  /** Match results that a permission pattern caches. A full cache is cleared. */
  patternAnswersMax: 1_000,
  /**
   * Limits for listing the cluster's client connections: the peers queried, the connections per response, and the
   * response timeout. Peers that exceed the count or the timeout are left out.
   */
  connectionsPeersMax: 64,
  connectionsPageMax: 50,
  connectionsAskMs: 2 * second,
  /** Other lists travel in pages of half a frame, and end after this many rows from one peer. */
  inventoryPageBytes: 128 * KiB,
  inventoryRowsMax: 500_000,
  /** The sessions that a peer lists in the inventory, with the largest backlogs first. */
  inventorySessionsMax: 10_000,
  /** A peer answers with the backlogs that it has counted within the first time. The reader waits for the second. */
  inventoryCountMs: 2 * second,
  inventoryAskMs: 3 * second,
  /** The backlogs that a peer counts at the same time. */
  inventoryCountsMax: 32,
  /** The delayed messages that the search for a queue's oldest message skips. Beyond that, its age is unknown. */
  inventoryDelayedMax: 100_000,
  /** The shortest time over which the rate of a subscription is measured. */
  inventorySampleMs: 5 * second,
  /** `doctor` calls a backlog stuck if its oldest message has this age, and names this many backlogs for each cause. */
  stuckMs: 60 * second,
  findingsPerCauseMax: 20,
  /** A peer has statistics for this many queues, and as many exchanges. Above that, the oldest begin again at 0. */
  flowsMax: 200_000,
  /** The longest delay of a delayed exchange. As in RabbitMQ, a message with a longer delay is routed at once. */
  exchangeDelayMsMax: 2 ** 32 - 1,
  /** The peers of `grapevine dev`, which share one process, and how long they may take to meet. */
  devPeersMax: 7,
  devMeetMs: 60 * second,
  /** The queues, logs and groups for which `--chaos` counts occasions. The least recently used one starts again. */
  devChaosPlacesMax: 100_000,

  /** The maximum number of connections to one gateway port. Further connections are closed immediately. */
  clientConnectionsMax: client.connectionsMax,
  /** The timeout for a client's TLS handshake, for its login, and for sending it the reason why it is disconnected. */
  clientLoginMs: client.loginMs,
  /** The input of one client that waits for a current view of the metadata. Reading then pauses. */
  clientHeldBytesMax: 64 * KiB,
  /** A pool opens OpenWire connections long before they log in. Above this number, the login deadline applies. */
  clientUnnamedMax: 1_000,
  /** How long a server that is shutting down waits for its clients to disconnect. */
  clientCloseMs: 2 * second,
  /** After this silence, a client may have given up its requests. It must then repeat them for a new leader. */
  clientPromptMs: 2 * second,
  /**
   * After a pause of this length, a peer holds back each connection's input until no more arrives for `clientDrainMs`,
   * in order to see whether its client has left. It holds at most `clientDrainBytesMax`, for at most `clientStallMs`.
   */
  clientStallMs: 750,
  clientDrainMs: 20,
  clientDrainBytesMax: 8 * MiB,
  /** The idle time after which TCP keep-alive starts checking that the client's machine is still reachable. */
  clientKeepAliveMs: 60 * second,
  /** How often the visibility timeouts of unacknowledged messages are checked and renewed. */
  clientRenewMs: client.renewMs,
  /**
   * The memory budget of one connection. Transactions and partly received messages may use three quarters of it, and
   * any more is refused. Output that the client has not read may use the rest. When that share is full, the peer stops
   * reading from the connection.
   */
  clientBytesMax: 128 * MiB,
  /**
   * The memory budget of all client connections of a peer. At the limit, clients must wait, and a client that makes no
   * progress for `clientStalledMs` is disconnected.
   */
  allClientsBytesMax: 256 * MiB,
  clientStalledMs: 15 * second,
  /**
   * Unacknowledged messages of one connection, and of all connections together, at about 700 bytes each. At either
   * limit, deliveries to the connection pause. Even when the total is exceeded, each connection may have
   * `clientUnsettledMin` messages.
   */
  clientUnsettledMax: 200_000,
  allClientsUnsettledMax: 400_000,
  clientUnsettledMin: 100,
  /** The memory that a connection may always use, which equals the size of one socket read. */
  clientSmallBytes: 64 * KiB,
  /** The estimated memory overhead of a waiting command, or of a message in a transaction. */
  clientEntryBytes: 512,
  /** Output that a client has not read yet. At the limit, deliveries to the client pause. */
  clientUnsentBytesMax: client.unsentBytesMax,
  /**
   * A client's commands and messages that the peer has not processed yet. At the limit, the peer stops reading from the
   * connection.
   */
  clientPublishingBytesMax: client.publishingBytesMax,
  /** The total of `clientPublishingBytesMax` for all clients. It must stay below `publishQueueBytesMax`. */
  allClientsPublishingBytesMax: client.allPublishingBytesMax,
  /**
   * How long publishers are blocked after a write has exceeded a quota of the file system. Also how long a shortage
   * must last before senders that can be refused get an error instead of waiting.
   */
  clientBlockedMs: client.blockedMs,
  /** The timeouts for the headers and a whole request, on every HTTP port but SQS's. Both close the connection. */
  httpHeadersMs: 15 * second,
  httpRequestMs: 60 * second,
  /** How long an idle HTTP connection stays open. A proxy that keeps it for longer may answer with 502. */
  httpIdleMs: 72 * second,
  /** The size of an HTTP request's headers, to which a login proxy adds its cookies. More gets status 431. */
  httpHeaderBytesMax: 64 * KiB,

  /** Longer arguments of an exchange or a binding have their effect, but the management API does not show them. */
  amqpArgumentsBytesMax: 1 * KiB,

  /** The maximum nesting depth of AMQP field tables. Deeper nesting closes the connection. */
  amqpTableDepthMax: 32,
  /**
   * The maximum sizes of an AMQP frame and of a message, as in RabbitMQ. A larger frame closes the connection, and a
   * larger message closes the channel.
   */
  amqpFrameBytesMax: 128 * KiB,
  amqpMessageBytesMax: 16 * MiB - 64 * KiB,
  /** Channels per connection, as in RabbitMQ, and consumers per connection. Exceeding either closes the connection. */
  amqpChannelsMax: 2_047,
  amqpConsumersMax: 20_000,
  /** Concurrent `basic.get` requests per connection. Further requests wait. */
  amqpGetsMax: 8,
  /** How long the reply to a close waits for unacknowledged messages to return to their queues. */
  amqpCloseMs: 3 * second,
  /** The heartbeat interval proposed to clients, as in RabbitMQ. A client that is silent for two intervals is dead. */
  amqpHeartbeatMs: 60 * second,
  /**
   * AMQP properties up to this size are stored in the record's headers. Larger properties are stored in the record's
   * value, after the message body.
   */
  amqpPropertiesBytesMax: 46 * KiB,
  /**
   * Other protocols see a message's AMQP headers only if its properties are at most this large, because the record must
   * then store the headers twice.
   */
  amqpReadableBytesMax: 16 * KiB,
  /**
   * A channel or consumer caches properties up to this size for its next message. Larger properties are decoded or
   * encoded again for each message.
   */
  amqpCachedBytesMax: 2 * KiB,
  /** How many exchanges, queues and bindings an import of definitions creates concurrently. */
  importedAtOnce: 32,
  /**
   * The data that the aliases of a YAML file stand for, and how deeply one anchor may nest. Each value counts as its
   * text plus `yamlNodeBytes`. A file beyond a limit is refused. 10,000 queues with ten shared settings need 8 MiB.
   */
  yamlAliasBytesMax: 16 * MiB,
  yamlAliasDepthMax: 64,
  yamlNodeBytes: 32,
  /**
   * The total size of the messages that one request to RabbitMQ's management API returns. The rest stay in the queue.
   */
  rabbitmqGetBytesMax: 16 * MiB,
  /** The maximum number of connections to the management API. Further connections are closed immediately. */
  rabbitmqConnectionsMax: 1_000,
} as const
