/** Decides which listeners a development cluster has, and which variables lead clients to them. The file is pure. */
import { isIPv6 } from 'node:net'
import { isLoopback, reachableHostOf } from '../gateway/http/guard.ts'
import { type ListenerOptions, type Protocol, ports } from '../serve.ts'

export interface Plan {
  readonly bind: string
  readonly advertise: string | undefined
  readonly protocols: readonly Protocol[]
  readonly hasRandomPorts: boolean
  readonly dialect?: ListenerOptions['dialect']
}

const apiPort = 7400
/** Other containers reach Kafka here, as in Confluent's examples. The usual port is for the host. */
const insideKafkaPort = 29_092
/** The ports of each further peer are this much higher. */
const portStep = 100

export function addressOf({ bind, hasRandomPorts }: Plan, peer: number, port = apiPort): string {
  return `${isIPv6(bind) ? `[${bind}]` : bind}:${hasRandomPorts ? 0 : port + peer * portStep}`
}

const checksHost: readonly Protocol[] = ['sqs', 'pulsar-admin', 'rabbitmq-api', 'schema-registry']

export function listenersOf(plan: Plan, peer: number): (ListenerOptions & { listen: string })[] {
  const host = reachableHostOf(plan.bind)
  const isShared = !isLoopback(plan.bind)
  const advertise = plan.advertise ?? (isShared && host !== plan.bind ? 'localhost' : isIPv6(host) ? `[${host}]` : host)
  const listenerOf = (protocol: Protocol, port: number = ports[protocol]) => ({
    protocol,
    listen: addressOf(plan, peer, port),
    anonymous: true,
    plain: true,
    ...(checksHost.includes(protocol) && plan.advertise && { advertise: plan.advertise.replace(/:\d+$/, '') }),
    ...(plan.dialect && { dialect: plan.dialect }),
  })
  return plan.protocols.flatMap((protocol) => {
    if (protocol !== 'kafka') return listenerOf(protocol)
    const inside = isShared ? [{ ...listenerOf(protocol, insideKafkaPort), name: 'inside' }] : []
    return [{ ...listenerOf(protocol), advertise }, ...inside]
  })
}

/** Returns the URL at which this machine reaches a listener. */
export function reachableUrlOf(endpoint: string): string {
  return endpoint.replace('//0.0.0.0:', '//127.0.0.1:').replace('//[::]:', '//[::1]:')
}

const variables: Readonly<Record<Protocol, readonly string[]>> = {
  amqp: ['AMQP_URL'],
  'rabbitmq-api': ['RABBITMQ_MANAGEMENT_URL'],
  kafka: ['KAFKA_BOOTSTRAP_SERVERS'],
  'schema-registry': ['SCHEMA_REGISTRY_URL'],
  sqs: ['AWS_ENDPOINT_URL_SQS', 'AWS_ENDPOINT_URL_SNS'],
  mqtt: ['MQTT_URL'],
  stomp: ['STOMP_URL'],
  openwire: ['ACTIVEMQ_URL'],
  pulsar: ['PULSAR_URL'],
  'pulsar-admin': ['PULSAR_ADMIN_URL'],
}

/** `serves` has the URLs of each peer. Kafka's clients get all peers, and the other clients get the first. */
export function variablesOf(serves: readonly Readonly<Record<string, string>>[]): Record<string, string> {
  return Object.fromEntries(
    Object.entries(variables).flatMap(([protocol, names]) => {
      const urls = serves.flatMap((each) => each[protocol] ?? [])
      const value = protocol === 'kafka' ? urls.map((url) => new URL(url).host).join(',') : urls[0]
      return value ? names.map((name) => [name, value]) : []
    }),
  )
}
