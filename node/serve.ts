/** Starts the servers of the client protocols by name, for `up` and `dev`. Each is loaded only when it is requested. */
import type { Peer } from './base/types.ts'
import type { AccessOptions } from './gateway/access.ts'
import type { MqttOptions } from './gateway/mqtt/server.ts'
import type { KafkaOptions } from './kafka.ts'

export { type Dialect, dialects } from './gateway/kit/dialect.ts'

/** The usual port of each protocol. */
export const ports = {
  sqs: 9324,
  amqp: 5672,
  kafka: 9092,
  stomp: 61613,
  openwire: 61616,
  mqtt: 1883,
  pulsar: 6650,
  'pulsar-admin': 8080,
  'rabbitmq-api': 15672,
  'schema-registry': 8081,
} as const
export type Protocol = keyof typeof ports

/** The protocols that have the option `dialect`. */
export const withDialects: readonly string[] = ['amqp', 'mqtt', 'stomp'] satisfies Protocol[]

/** A protocol ignores the options of other protocols. */
export interface ListenerOptions
  extends Partial<AccessOptions>,
    Pick<KafkaOptions, 'partitions' | 'autoCreate'>,
    Pick<MqttOptions, 'sessionExpiryMs' | 'maxBacklog' | 'dialect'> {
  protocol: Protocol
  /** See `PulsarOptions`. */
  maxMessageBytes?: number | undefined
}

export interface Server extends AsyncDisposable {
  /** The address that the server listens on, as `HOST:PORT` and as a URL. */
  readonly address: string
  readonly endpoint: string
}

const servers: Record<Protocol, () => Promise<(options: ListenerOptions & { peer: Peer }) => Promise<Server>>> = {
  sqs: async () => (await import('./sqs.ts')).serveSqs,
  amqp: async () => (await import('./amqp.ts')).serveAmqp,
  kafka: async () => (await import('./kafka.ts')).serveKafka,
  stomp: async () => (await import('./stomp.ts')).serveStomp,
  openwire: async () => (await import('./openwire.ts')).serveOpenWire,
  mqtt: async () => (await import('./mqtt.ts')).serveMqtt,
  pulsar: async () => (await import('./pulsar.ts')).servePulsar,
  'pulsar-admin': async () => (await import('./pulsar-admin.ts')).servePulsarAdmin,
  'rabbitmq-api': async () => (await import('./amqp.ts')).serveRabbitmqApi,
  'schema-registry': async () => (await import('./schema-registry.ts')).serveSchemaRegistry,
}

/** Rejects with `InvalidOption` or `ListenFailed`. */
export async function serve(peer: Peer, options: ListenerOptions): Promise<Server> {
  return (await servers[options.protocol]())({ ...options, peer })
}

/** Returns the key of a listener in the `serves` of a ready line: `kafka`, or `kafka:NAME`. */
export function labelOf({ protocol, name }: ListenerOptions): string {
  return name === undefined ? protocol : `${protocol}:${name}`
}
