/** Limits for the clients of OpenWire, STOMP and AMQP 1.0. A request beyond a limit gets the protocol's error. */
import { KiB, MiB, second } from './units.ts'

export const jmsLimits = {
  /** The message groups that a consumer is known to have. As in ActiveMQ, a forgotten group is flagged as new again. */
  jmsGroupsMax: 1_024,
  /** The size of a message's body, plus the properties that do not fit into the headers of a record. */
  jmsMessageBytesMax: 16 * MiB - 80 * KiB,
  /** A shared, non-durable subscription is deleted after this time if its consumers died with their peer. */
  jmsSharedUnusedMs: 60 * second,
  /** The destinations in one composite name. */
  jmsCompositePartsMax: 1_000,
  /** The nesting and the number of typed values in a message's properties, or in a body that is converted. */
  jmsValueDepthMax: 32,
  jmsValuesMax: 1_000_000,
  /** For each connection: the subscriptions, the open transactions, and the temporary destinations. */
  jmsSubscriptionsMax: 20_000,
  jmsTransactionsMax: 10_000,
  jmsTemporariesMax: 10_000,
  /** The returned messages whose returns a peer counts, at 150 B each. At the limit, the oldest count is forgotten. */
  jmsReturnsMax: 20_000,
  /** The queues that one wildcard consumer reads. Further queues are left out. */
  jmsWildcardQueuesMax: 10_000,
  /** How often a wildcard consumer looks for new queues, and a consumer that stands by tries to take over. */
  jmsLookMs: second / 4,
  /** How long a receive without a timeout waits for a message that is in the queue, but not on this peer yet. */
  jmsDrainMs: second,
  /** The size of one OpenWire command. A larger command closes the connection. */
  openWireFrameBytesMax: 32 * MiB,
  /** The size of a command before the client has logged in. */
  openWireGreetingBytesMax: 64 * KiB,
  /** The nesting of structures in a command, and their number. */
  openWireDepthMax: 8,
  openWireStructuresMax: 1_000,
  /** The encoded properties of one message. */
  openWirePropertiesBytesMax: MiB,
  /** A compressed body above this size can unpack to a megabyte, so the connection stores it before it reads on. */
  openWirePackedBytes: KiB,
  /** For each connection, the deleted temporary destinations that it remembers, and those of other protocols. */
  openWireRememberedMax: 10_000,
  /** The sessions of one connection, and its producers that have a window. */
  openWireSessionsMax: 100_000,
  /** A silent client is disconnected after twice this time, unless it asks for less. ActiveMQ has the same value. */
  openWireInactivityMs: 30 * second,
}
