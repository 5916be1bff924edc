/** Which broker a listener imitates, for the protocols that both ActiveMQ and RabbitMQ speak. */
import { GrapevineError } from '../../base/errors.ts'

export const dialects = ['activemq', 'rabbitmq'] as const
export type Dialect = (typeof dialects)[number]

export interface DialectOptions {
  /** With `rabbitmq`, MQTT, STOMP and AMQP 1.0 use RabbitMQ's exchanges and addresses. Default: `activemq`. */
  dialect?: Dialect | undefined
}

/** Throws `InvalidOption`. */
export function dialectIn({ dialect = 'activemq' }: DialectOptions): Dialect {
  if (dialects.includes(dialect)) return dialect
  throw new GrapevineError('InvalidOption', `option \`dialect\` takes ${dialects.join(' or ')}`, { option: 'dialect' })
}

/** The advice for a client that uses one of RabbitMQ's addresses on a listener without that dialect. */
export const needsDialect = 'It is read as the name of an ActiveMQ destination. Start with `--dialect rabbitmq`.'
