/** The systems that `grapevine migrate` knows. Their clients are loaded on demand. */
import type { System } from './migration.ts'

export const systems: readonly System[] = [
  { name: 'RabbitMQ', protocol: 'amqp', schemes: ['amqp', 'amqps'], load: () => import('./rabbitmq/migration.ts') },
  { name: 'Kafka', protocol: 'kafka', schemes: ['kafka', 'kafkas'], load: () => import('./kafka/migration.ts') },
  { name: 'SQS', protocol: 'sqs', schemes: ['https', 'http'], load: () => import('./sqs/migration.ts') },
]
