/** Opens the Kafka gateway in each process of a peer, and runs the clients of the `kafka` workload. */

import { openKafka } from '../../../node/streams.ts'
import { background } from '../../background.ts'
import type { History } from '../../history.ts'
import type { Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import { ifRefused } from '../refusal.ts'
import { administer, inspect } from './admin.ts'
import { Client, type Site } from './client.ts'
import type { Broker } from './connection.ts'
import type { KafkaPlan } from './draw.ts'
import { AssignedMember, ClassicMember, type Group } from './member.ts'
import { runIdempotentProducer, runPlainProducer } from './producer.ts'
import { Reader } from './reader.ts'
import { inspectShares, type ShareGroup, ShareMember } from './share-member.ts'
import { Transactor } from './transactor.ts'

/** An operator's tool lists the peers at this interval. */
const listEveryMs = 2_000

export class KafkaClients {
  readonly #parts: Pick<Site, 'history' | 'plan' | 'kafka'>
  readonly #brokers = new Map<string, Broker>()
  #isStarted = false

  constructor(history: History, plan: Plan, kafka: KafkaPlan) {
    this.#parts = { history, plan, kafka }
  }

  async onUp(host: SimPeer): Promise<void> {
    const { peer, world } = host
    if (!this.#isStarted) world.time.apart(() => start({ ...this.#parts, world, brokers: this.#brokers }))
    this.#isStarted = true
    const { listener } = await openKafka({ peer })
    const isUp = () => host.running && host.peer === peer
    this.#brokers.set(host.name, { host, isUp, accept: (stream) => listener.accept(stream) })
    for (;;) {
      await world.sleep(listEveryMs)
      await peer.peers().catch(ifRefused)
    }
  }
}

function start(site: Site): void {
  const { producers, transactors, groups, readers, shares = [] } = site.kafka
  const writers: Client[] = []
  const writer = (name: string) => writers[writers.push(new Client(site, name)) - 1] as Client
  background(administer(writer('admin')))
  for (const { kind, everyMs } of producers)
    background((kind === 'plain' ? runPlainProducer : runIdempotentProducer)(writer(`${kind}-producer`), everyMs))
  for (const [at, plan] of transactors.entries()) background(new Transactor(writer(`transactor-${at}`), plan).run())
  for (const { protocol, members } of groups) {
    const group: Group = { name: protocol, members: [], grants: [] }
    const Kind = protocol === 'classic' ? ClassicMember : AssignedMember
    for (let at = 0; at < members; at++) background(new Kind(writer(`${protocol}-member-${at}`), group).run())
  }
  const isSettled = () => writers.every(({ isDone }) => isDone)
  for (const plan of readers)
    background(new Reader(new Client(site, `${plan.isolation}-reader-${plan.peer}`, plan.peer), plan, isSettled).run())
  for (const plan of shares) {
    const group: ShareGroup = {
      ...plan,
      name: plan.isolation,
      handled: new Set(),
      confirmedAt: new Map(),
      nearlySpentAt: new Map(),
      responseLostAt: 0,
    }
    for (let at = 0; at < plan.members; at++)
      background(new ShareMember(new Client(site, `${group.name}-member-${at}`), group).run())
    const auditor = new Client(site, `${group.name}-auditor`)
    background(auditor.repeat(500, async () => isSettled() && inspectShares(auditor, group)))
  }
  const inspector = new Client(site, 'inspector')
  const names = [...groups.map(({ protocol }) => protocol), ...transactors.map((_, at) => `transactor-${at}`)]
  background(inspector.repeat(500, async () => isSettled() && inspect(inspector, names)))
}
