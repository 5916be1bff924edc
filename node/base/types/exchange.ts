/** The public types for exchanges and bindings. */
import type { CodecName, TopicName } from './common.ts'
import type { Queue, SendOptions } from './queue.ts'

/** The type of an exchange determines how messages are matched against its bindings. See docs/concepts/routing.md. */
export type ExchangeType = 'direct' | 'fanout' | 'topic' | 'headers' | 'consistent-hash' | 'local-random'

/** The settings of an exchange, which all peers share. */
export interface ExchangeSettings {
  type: ExchangeType
  /** The alternate exchange, which receives the messages that match no binding of this exchange. */
  alternate?: string | undefined
}

/** The options of `Peer.exchange`. If you omit `type`, the exchange must already exist. */
export interface ExchangeOptions extends Partial<ExchangeSettings> {
  /** How the published values are encoded. Default: `json`. */
  codec?: CodecName
}

/** The condition under which a binding matches a message. */
export interface BindOptions {
  /**
   * The binding key, up to 255 bytes. Default: the empty string. Its meaning depends on the type of the exchange:
   *
   * - `direct`: the routing key that a message must have.
   * - `topic`: a pattern for the routing key, in which `*` matches one word and `#` matches zero or more words.
   * - `consistent-hash`: the weight of the binding, from 1 to 9,999.
   * - `local-random`: it must be empty.
   */
  route?: string
  /** For a `headers` exchange: the headers that a message must have. The value `true` matches any value. */
  headers?: Readonly<Record<string, string | true>>
  /**
   * Whether `all` of the binding's `headers` must match (default), or `any` one of them. Headers whose names begin with
   * `x-` are ignored, unless you use `all-with-x` or `any-with-x`.
   */
  match?: 'all' | 'any' | 'all-with-x' | 'any-with-x'
}

/** A binding of an exchange. Matching messages go to the queue or exchange that is called `name`. */
export interface ExchangeBinding extends BindOptions {
  to: 'queue' | 'exchange'
  name: TopicName
  route: string
}

/** An entry of `peer.exchanges()`. */
export interface ExchangeSummary extends ExchangeSettings {
  name: TopicName
  bindings: ExchangeBinding[]
}

/** The options of `exchange.publish()`. */
export interface RouteOptions extends SendOptions {
  /** The routing key, such as `eu.created`, up to 255 bytes. Default: the empty string. */
  route?: string
  /** If true, `publish` rejects with `NoRoute` when no queue receives the message. Default: false. */
  mandatory?: boolean
  /** A `consistent-hash` exchange sends messages with the same key to the same queue. Default: the routing key. */
  key?: string
}

/** The confirmation of `exchange.publish()`. */
export interface Routed {
  /** The number of queues that have stored the message. */
  queues: number
  /** The number of other peers that have stored the message. With several queues, this is the lowest such number. */
  copies: number
}

/** An exchange routes each published message to the queues that have a matching binding, as in RabbitMQ. */
export interface Exchange<T> extends Pick<Queue<T>, 'name' | 'bind' | 'unbind'> {
  /**
   * Sends a message to each queue that has a matching binding, and resolves when all of these queues have stored it. A
   * queue receives one copy, even if several of its bindings match.
   *
   * Rejects with `PartlyPublished` if only some of the queues stored the message. Also rejects with `NoRoute`,
   * `NoExchange`, or an error of `Topic.publish`.
   */
  publish(value: T, options?: RouteOptions): Promise<Routed>
  /**
   * Sets the alternate exchange on all peers, or removes it if you pass `null`. The type and the bindings stay
   * unchanged. Resolves with the exchange's settings. Rejects with `NoExchange`, `InvalidOption` or `InvalidTopic`.
   */
  configure(change?: { alternate?: string | null | undefined }): Promise<ExchangeSettings>
  /** Deletes the exchange and its bindings on all peers. The bound queues remain. */
  delete(): Promise<void>
}
