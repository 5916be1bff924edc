/** The features of each interface, and the rival that speaks the same protocol. */
import { javaArgs, jmsSystems } from '../comparison/jms.ts'
import { kafkaSystems } from '../comparison/kafka.ts'
import { mosquitto } from '../comparison/mqtt.ts'
import { pulsarSystems } from '../comparison/pulsar.ts'
import type { Served } from '../comparison/served.ts'
import { freePort } from '../systems/daemon.ts'
import { rabbitMq } from '../systems/rabbitmq.ts'
import { elasticMqKept } from '../systems/sqs.ts'
import type { System } from '../systems/system.ts'
import type { Kind } from './client.ts'
import { everyFeature as all, type Feature, type Offer } from './plan.ts'
import type { Order } from './worker.ts'

export interface Rival {
  name: string
  system: Served | System
  /** Default: all kinds of the interface. */
  kinds?: Kind[]
}

export interface Interface {
  name: Order['via']
  /** The protocol that the peer serves. Without one, the client embeds the peer. */
  serves?: string
  offer: Offer
  rival?: Rival
  /** The software that the client needs, if that is not installed. */
  missing?: string | undefined
}

const sending: Feature[] = ['send-one', 'send-many']
const responder: Feature[] = ['request']
const native: Offer = { queue: all, topic: all, subject: all, log: all, responder }

export function interfaces(): Interface[] {
  const jms = jmsSystems()
  const pulsar = pulsarSystems()
  const activeMq = jms.systems.activemq as Served
  const rabbit: Rival = { name: 'rabbitmq', system: rabbitMq }
  const declaring: Feature[] = ['declare', ...sending]
  const passing: Feature[] = [...declaring, 'receive']
  return [
    { name: 'embedded', offer: native },
    { name: 'connectPeer', serves: 'api', offer: native },
    // Without a WebSocket, only a queue has acknowledgements.
    {
      name: 'http',
      serves: 'api',
      offer: { queue: all, topic: declaring, subject: sending, log: declaring, responder },
    },
    {
      name: 'cli',
      serves: 'api',
      offer: { queue: passing, topic: passing, subject: [...sending, 'receive'], log: passing, responder },
    },
    { name: 'amqp091', serves: 'amqp', offer: { queue: all, topic: all, log: all, responder }, rival: rabbit },
    { name: 'amqp10', serves: 'amqp', offer: { queue: all, subject: all }, rival: { ...rabbit, kinds: ['queue'] } },
    {
      name: 'stomp',
      serves: 'stomp',
      offer: { queue: all, subject: all },
      rival: { name: 'activemq', system: { ...activeMq, start: activeMqWithStomp } },
    },
    { name: 'mqtt', serves: 'mqtt', offer: { subject: all }, rival: { name: 'mosquitto', system: mosquitto } },
    { name: 'sqs', serves: 'sqs', offer: { queue: all }, rival: { name: 'elasticmq-kept', system: elasticMqKept } },
    {
      name: 'kafka',
      serves: 'kafka',
      offer: { log: all },
      rival: { name: 'kafka-synced', system: kafkaSystems(1).systems['kafka-synced'] as Served },
    },
    {
      name: 'openwire',
      serves: 'openwire',
      offer: { queue: all, subject: all },
      rival: { name: 'activemq', system: activeMq },
      missing: jms.missing,
    },
    {
      name: 'pulsar',
      serves: 'pulsar',
      offer: { log: all },
      rival: { name: 'pulsar', system: pulsar.systems.pulsar as Served },
      missing: pulsar.missing,
    },
  ]
}

const activeMqWithStomp: Served['start'] = async (folder) => {
  const openWire = await freePort()
  const port = await freePort()
  return [{ port, program: 'java', args: [...javaArgs('ActiveMq'), String(openWire), folder, String(port)] }]
}
