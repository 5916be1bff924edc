/** Limits for relays, hole punching and WebSocket connections. See docs/internals/mesh.md. */
import { KiB, MiB, second } from './units.ts'

export const relayLimits = {
  /** The number of relays with which an unreachable peer keeps a reservation, so that one relay may fail. */
  relaysWanted: 2,
  /** The reservations that a relay accepts. A refused peer asks another relay. */
  reservationsMax: 128,
  /** A reservation ends unless it is renewed within this time. */
  reservationMs: 600 * second,
  /**
   * The relayed connections that one peer may open, and accept, through one relay. Further connections are refused. The
   * value must stay below `streamsPerConnectionMax`.
   */
  relayedPerPeerMax: 48,
  /** The bytes that a relay holds for one direction of a relayed connection. At the limit, the sender waits. */
  relayBufferBytesMax: 1 * MiB,
  /** How often a peer asks a friend to dial it back, and renews its reservation with that friend. */
  dialBackEveryMs: 60 * second,
  /** How long a friend tries to dial back. The time allows for one lost packet, which TCP resends after a second. */
  dialBackMs: 2 * second,
  /** The delay before a failed dial-back request or reservation is repeated. */
  relayRetryMs: 5 * second,
  /** The maximum size of a message in the dial-back and hole punching protocols. A larger message resets the stream. */
  conversationBytesMax: 8 * KiB,
  /** How long both peers try to open a connection through their routers. */
  holePunchMs: 4 * second,
  /** The delay between two attempts to replace a relayed connection. It doubles from the minimum to the maximum. */
  upgradeMsMin: 1 * second,
  upgradeMsMax: 300 * second,
  /** The maximum size of a WebSocket message. A larger message closes the connection. */
  webSocketMessageBytesMax: 1 * MiB,
  /** The number of unreachable peers that the peer's status lists with a reason. */
  unreachedListedMax: 100,
} as const
