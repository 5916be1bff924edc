/** The protocol gateways that `up --serve` starts. Each is loaded only when it is requested. */
import { InvalidArgumentError } from 'commander'
import type { Peer } from '../node/index.ts'
import type { KafkaOptions } from '../node/kafka.ts'
import type { PulsarOptions } from '../node/pulsar.ts'
import type { SqsOptions } from '../node/sqs.ts'

interface Served extends AsyncDisposable {
  /** The address that clients of the protocol connect to. */
  readonly endpoint: string
}

/** The users and the certificate, which are the same for all protocols. */
export type ServingOptions = Pick<SqsOptions, 'users' | 'tls' | 'tokenKey'>

export type KafkaServing = Pick<KafkaOptions, 'advertise' | 'partitions' | 'autoCreate'>

type PulsarServing = Pick<PulsarOptions, 'maxMessageBytes'>

type Serve = (options: ServingOptions & { peer: Peer; listen?: string }) => Promise<Served>

const protocols: Readonly<Record<string, () => Promise<Serve>>> = {
  sqs: async () => (await import('../node/sqs.ts')).serveSqs,
  amqp: async () => (await import('../node/amqp.ts')).serveAmqp,
  kafka: async () => (await import('../node/kafka.ts')).serveKafka,
  stomp: async () => (await import('../node/stomp.ts')).serveStomp,
  openwire: async () => (await import('../node/openwire.ts')).serveOpenWire,
  mqtt: async () => (await import('../node/mqtt.ts')).serveMqtt,
  pulsar: async () => (await import('../node/pulsar.ts')).servePulsar,
  'pulsar-admin': async () => (await import('../node/pulsar-admin.ts')).servePulsarAdmin,
  'rabbitmq-api': async () => (await import('../node/amqp.ts')).serveRabbitmqApi,
  'schema-registry': async () => (await import('../node/schema-registry.ts')).serveSchemaRegistry,
}

/**
 * `all` leaves out the management API, because that API can read messages and delete queues. It leaves out the
 * newer protocols because existing command lines must keep working on a machine where their ports are taken.
 */
const sets: Readonly<Record<string, readonly string[]>> = {
  all: ['sqs', 'amqp'],
  activemq: ['openwire', 'stomp', 'mqtt', 'amqp'],
}

/** The address to listen on for each protocol. Undefined means the protocol's default port. */
export type Serving = ReadonlyMap<string, string | undefined>

/**
 * Parses a comma-separated list of `sqs`, `all`, `sqs=HOST:PORT` and the like. If a protocol occurs twice, the last
 * entry wins.
 */
export function serving(text: string): Serving {
  const asked = new Map<string, string | undefined>()
  for (const part of text.split(',')) {
    const [name = '', listen] = part.trim().split('=')
    const names = (listen === undefined && Object.hasOwn(sets, name) && sets[name]) || [name]
    for (const each of names) {
      if (!Object.hasOwn(protocols, each))
        throw new InvalidArgumentError(
          `Give ${Object.keys(protocols).join(', ')}, activemq or all, and an address as in sqs=127.0.0.1:9324.`,
        )
      asked.set(each, listen)
    }
  }
  return asked
}

/**
 * Starts the gateways one by one. Each is added to `opened`, so that the caller can close them if a later one fails.
 */
export async function serveAll(
  peer: Peer,
  asked: Serving,
  { kafka, pulsar, ...options }: ServingOptions & { kafka?: KafkaServing; pulsar?: PulsarServing },
  opened: Map<string, Served>,
): Promise<void> {
  for (const [name, listen] of asked) {
    const serve = await protocols[name]?.()
    if (serve !== undefined)
      opened.set(
        name,
        await serve({
          peer,
          ...options,
          ...(name === 'kafka' && kafka),
          ...(name.startsWith('pulsar') && pulsar),
          ...(listen !== undefined && { listen }),
        }),
      )
  }
}

/** Whether the endpoint is unencrypted and reachable from other machines. */
export function isReadable(endpoint: string): boolean {
  const { protocol, hostname } = new URL(endpoint)
  return (protocol === 'http:' || protocol === 'amqp:') && !/^(localhost|127\..*|\[::1\])$/.test(hostname)
}
