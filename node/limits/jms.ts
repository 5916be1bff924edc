/** Limits for the clients of OpenWire, STOMP and AMQP 1.0. A request beyond a limit gets the protocol's error. */
import { MiB, second } from './units.ts'

export const jmsLimits = {
  /** The destinations in one composite name. */
  jmsCompositePartsMax: 1_000,
  /** The nesting and the number of typed values in a message's properties, or in a body that is converted. */
  jmsValueDepthMax: 32,
  jmsValuesMax: 1_000_000,
  /** For each connection: the subscriptions, the open transactions, and the temporary destinations. */
  jmsSubscriptionsMax: 20_000,
  jmsTransactionsMax: 10_000,
  jmsTemporariesMax: 10_000,
  /** The queues that one wildcard consumer reads. Further queues are left out. */
  jmsWildcardQueuesMax: 1_000,
  /** How often a wildcard consumer looks for new queues, and a consumer that stands by tries to take over. */
  jmsLookMs: second / 4,
  /** How long a receive without a timeout waits for a message that is in the queue, but not on this peer yet. */
  jmsDrainMs: second,
  /** The size of one OpenWire command. A larger command closes the connection. */
  openWireFrameBytesMax: 32 * MiB,
  /** The size of a command before the client has logged in. */
  openWireGreetingBytesMax: MiB / 16,
  /** The nesting of structures in a command, and their number. */
  openWireDepthMax: 8,
  openWireStructuresMax: 1_000,
  /** The sessions and the producers of one connection, each. */
  openWireProducersMax: 100_000,
  /** A silent client is disconnected after twice this time, unless it asks for less. ActiveMQ has the same value. */
  openWireInactivityMs: 30 * second,
}
