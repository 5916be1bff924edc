/** Limits for the MQTT gateway. */
import { KiB, MiB } from './units.ts'

export const mqttLimits = {
  /** A ping waits behind earlier packets for at most this time, or for a quarter of the keep-alive. */
  mqttPingWaitMs: 1_000,
  /** How often a shared subscription declares its queue, if another peer keeps deleting the queue as unused. */
  mqttShareAttemptsMax: 5,
  /**
   * The maximum size of a packet, which leaves room in a record for Grapevine's own headers. A larger packet closes the
   * connection before it is buffered.
   */
  mqttPacketBytesMax: 16 * MiB - 256 * KiB,
  /** Replaces `mqttPacketBytesMax` for the first packet, whose sender has not logged in yet. */
  mqttConnectBytesMax: 256 * KiB,
  /** The maximum length of a client id, in bytes. A longer id is refused. */
  mqttClientIdBytesMax: 2 * KiB,
  /** The QoS 2 messages of an MQTT 5 client that may wait for their release. One more closes the connection. */
  mqttReceiveMax: 1_000,
  /** The unacknowledged messages that a client is sent. At the limit, further messages wait on disk. */
  mqttInFlightMax: 1_000,
  /** Replaces `mqttInFlightMax` for MQTT 3 clients, which cannot state a limit of their own. */
  mqtt3InFlightMax: 100,
  /** The highest topic alias that a client may use. A higher alias closes the connection. */
  mqttAliasMax: 100,
  /** The shared subscriptions of one client. Further subscriptions are refused. */
  mqttSharesMax: 100,
  /** The messages that a shared subscription reserves for one client. Few, so that all clients get their share. */
  mqttShareCredit: 20,
} as const
