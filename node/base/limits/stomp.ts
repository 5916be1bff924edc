/** Limits for STOMP and for WebSocket. A frame beyond a limit gets an error, and closes the connection. */
import { KiB, MiB, second } from './units.ts'

export const stompLimits = {
  /** The HTTP request that opens a WebSocket for STOMP or MQTT. Browsers send their cookies with it. */
  webSocketRequestBytesMax: 32 * KiB,
  /** A WebSocket message of STOMP or MQTT, and any WebSocket message before the login. */
  webSocketClientMessageBytesMax: 17 * MiB,
  webSocketGreetingBytesMax: 512 * KiB,
  /** The command and headers of a frame, and the number of its headers. ActiveMQ allows 1,000 headers too. */
  stompHeadBytesMax: 256 * KiB,
  stompHeadersMax: 1_000,
  /** The body of a frame. It leaves room for the headers in a record. */
  stompBodyBytesMax: 16 * MiB - 512 * KiB,
  /** The headers and the body of a connection's first frame, each. The client has not logged in yet. */
  stompGreetingBytesMax: 48 * KiB,
  /** Shorter heartbeat intervals are raised to this value, because a busy peer cannot keep them. */
  stompHeartbeatMinMs: second,
  /** The default number of unacknowledged messages for a subscription to a queue and to a topic, as in ActiveMQ. */
  stompQueuePrefetch: 1_000,
  stompTopicPrefetch: 32_767,
  /** The length of the id of a subscription or transaction, and of the name of a temporary destination. */
  stompIdCharsMax: 1_024,
} as const
