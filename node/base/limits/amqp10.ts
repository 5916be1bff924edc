/** Limits for AMQP 1.0. Beyond a limit, the message is rejected, or its link or connection is closed with an error. */
import { KiB, MiB, second } from './units.ts'

export const amqp10Limits = {
  /** The size of a frame, and of a frame before the client has logged in. */
  amqp10FrameBytesMax: MiB,
  amqp10GreetingBytesMax: 48 * KiB,
  /** The size of a message. It leaves room in a record for the readable copy of the properties. */
  amqp10MessageBytesMax: 16 * MiB - 512 * KiB,
  /** The nesting and the number of the values in a frame, or in the parts of a message that the peer decodes. */
  amqp10DepthMax: 32,
  amqp10ValuesMax: 100_000,
  /** A map or list with types that JMS lacks is stored twice. Above this size, it is stored only as AMQP bytes. */
  amqp10CopiedBodyBytesMax: MiB,
  /** The sessions and the links of one connection. */
  amqp10SessionsMax: 32_768,
  amqp10LinksMax: 100_000,
  /** The messages that a client may send on a link before it gets more credit. Memory has its own limits. */
  amqp10Credit: 1_000,
  /**
   * A link with a stream offset gets its first message this long after `attach`. RabbitMQ's client for Python passes
   * messages that arrive together with `attach` to its handler, before the application has the consumer.
   */
  amqp10StreamStartMs: 50,
  /** The unsettled messages of a link to a topic without a durable subscription. Above this size, deliveries pause. */
  amqp10RetainedBytesMax: 32 * MiB,
  /** Clients are asked for a frame this often, and are disconnected after twice this time, as in ActiveMQ. */
  amqp10IdleMs: 30 * second,
  /** The peer sends heartbeats at most twice within this time, whatever the client asks for. */
  amqp10HeartbeatMinMs: 100,
} as const
