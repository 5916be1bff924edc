/** Opens the Pulsar gateway in each process of a peer, and runs the clients of the `pulsar` workload. */
import { openPulsar } from '../../../node/streams.ts'
import { background } from '../../background.ts'
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import type { Broker } from '../kafka/connection.ts'
import { runConsumer } from './consumer.ts'
import type { PulsarPlan } from './draw.ts'
import { PulsarProducer } from './producer.ts'
import type { Site } from './site.ts'

export class PulsarClients {
  readonly #parts: Pick<Site, 'history' | 'plan'>
  readonly #pulsar: PulsarPlan
  readonly #brokers = new Map<string, Broker>()
  #isStarted = false

  constructor(history: History, plan: Plan, pulsar: PulsarPlan) {
    this.#parts = { history, plan }
    this.#pulsar = pulsar
  }

  async onUp(host: SimPeer): Promise<void> {
    const { peer, world } = host
    if (!this.#isStarted) world.time.apart(() => this.#start({ ...this.#parts, world, brokers: this.#brokers }))
    this.#isStarted = true
    const { listener } = await openPulsar({ peer })
    const isUp = () => host.running && host.peer === peer
    this.#brokers.set(host.name, { host, isUp, accept: (stream) => listener.accept(stream) })
  }

  #start(site: Site): void {
    const { producers, consumers } = this.#pulsar
    for (const [at, plan] of producers.entries()) background(new PulsarProducer(site, `producer-${at}`, plan).run())
    for (const [at, plan] of consumers.entries()) background(runConsumer(site, `consumer-${at}`, plan))
  }
}
