/** Opens the MQTT gateway in each process of a peer, and runs the clients of the `mqtt` workload. */

import { openMqtt } from '../../../node/streams.ts'
import { background } from '../../background.ts'
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import type { Broker } from '../kafka/connection.ts'
import type { Site } from './client.ts'
import type { MqttPlan } from './draw.ts'
import { Publisher } from './publisher.ts'
import { Subscriber } from './subscriber.ts'

export class MqttClients {
  readonly #parts: Pick<Site, 'history' | 'plan' | 'mqtt'>
  readonly #brokers = new Map<string, Broker>()
  #isStarted = false

  constructor(history: History, plan: Plan, mqtt: MqttPlan) {
    this.#parts = { history, plan, mqtt }
  }

  async onUp(host: SimPeer): Promise<void> {
    const { peer, world } = host
    if (!this.#isStarted) world.time.apart(() => start({ ...this.#parts, world, brokers: this.#brokers }))
    this.#isStarted = true
    const { listener } = await openMqtt({ peer })
    const isUp = () => host.running && host.peer === peer
    this.#brokers.set(host.name, { host, isUp, accept: (stream) => listener.accept(stream) })
  }
}

function start(site: Site): void {
  for (const [at, plan] of site.mqtt.publishers.entries())
    background(new Publisher(site, `publisher-${at}`, plan).run())
  for (const [at, { qos, receiveMaximum }] of site.mqtt.subscribers.entries())
    background(new Subscriber(site, `subscriber-${at}`, qos, receiveMaximum).run())
}
