/**
 * The applications of a run. Each application starts and stops with its peer's process, and has its own random stream.
 */

import { background } from '../background.ts'
import { isServed } from '../check/work.ts'
import { PayloadCheck } from '../payload.ts'
import type { Plan } from '../plan.ts'
import { SimPeer } from '../world/peer.ts'
import { Deleter } from './deletion/deleter.ts'
import { runClients } from './gateway/clients.ts'
import { Consumer } from './group/consumer.ts'
import { readDead } from './group/dead-letter.ts'
import { Store } from './group/store.ts'
import { runJobs } from './job/jobs.ts'
import { KafkaClients } from './kafka/clients.ts'
import { takePart } from './log/member.ts'
import { runOperator } from './log/operator.ts'
import { LogWriter, readLog } from './log/writer.ts'
import { MetadataService } from './metadata/service.ts'
import { MqttClients } from './mqtt/clients.ts'
import { Namer } from './name/namer.ts'
import { Publisher } from './pubsub/publisher.ts'
import { Reader, type ReadFrom } from './pubsub/reader.ts'
import { PulsarClients } from './pulsar/clients.ts'
import { Asker } from './request/asker.ts'
import { Responder } from './request/responder.ts'
import type { Stage, StagePeer } from './stage.ts'
import { Application } from './work/application.ts'
import { runCommits } from './work/commits.ts'
import { runSelectors } from './work/selectors.ts'
import { runSharing } from './work/sharing.ts'

export class Workload {
  readonly #stage: Stage
  readonly #plan: Plan
  readonly #publishers: Publisher[]
  readonly #readers: Reader[]
  readonly #consumers: Consumer[]
  readonly #responders: Responder[]
  readonly #askers: Asker[]
  readonly #deleters: Deleter[]
  readonly #logWriters: LogWriter[]
  readonly #kafka: KafkaClients | undefined
  readonly #mqtt: MqttClients | undefined
  readonly #pulsar: PulsarClients | undefined
  /** All readers share one payload checker and its cache, because most readers receive the same records. */
  readonly #check: PayloadCheck

  constructor(stage: Stage, plan: Plan) {
    this.#stage = stage
    this.#plan = plan
    this.#publishers = plan.workload.publishers.map(
      (each, at) => new Publisher(stage, each, `${plan.seed}/publisher/${at}`, plan),
    )
    this.#check = new PayloadCheck(plan.seed)
    this.#readers = plan.workload.readers.map(
      (each, at) => new Reader(stage, each, `${plan.seed}/reader/${at}`, this.#check),
    )
    this.#consumers = (plan.workload.groups ?? []).flatMap((group, at) => {
      const store = new Store()
      const common = { group, store, check: this.#check, faultsEndMs: plan.safetyMs }
      return group.consumers.map(
        (each, i) => new Consumer(stage, { ...common, plan: each, stream: `${plan.seed}/group/${at}/${i}` }),
      )
    })
    const { requests = [] } = plan.workload
    this.#responders = requests.flatMap(({ topic, responders }) =>
      responders.map((each, i) => {
        const stream = `${plan.seed}/responder/${topic}/${i}`
        return new Responder(stage, { topic, plan: each, stream, faultsEndMs: plan.safetyMs })
      }),
    )
    this.#askers = requests.flatMap(({ topic, askers }) =>
      askers.map((each, i) => new Asker(stage, { topic, plan: each, stream: `${plan.seed}/asker/${topic}/${i}` })),
    )
    this.#deleters = (plan.workload.deleters ?? []).map((each) => new Deleter(stage, each, plan.workload.groups ?? []))
    this.#logWriters = (plan.workload.logs ?? []).flatMap((log) =>
      log.writers.map((each, at) => new LogWriter(stage, log, each, `${plan.seed}/log/${log.name}/${at}`)),
    )
    this.#kafka = plan.workload.kafka && new KafkaClients(stage.history, plan, plan.workload.kafka)
    this.#mqtt = plan.workload.mqtt && new MqttClients(stage.history, plan, plan.workload.mqtt)
    this.#pulsar = plan.workload.pulsar && new PulsarClients(stage.history, plan, plan.workload.pulsar)
    stage.onUp((peer) => this.#onUp(peer))
  }

  #onUp(peer: StagePeer): void {
    for (const publisher of this.#publishers) if (publisher.plan.peer === peer.name) background(publisher.run(peer))
    for (const reader of this.#readers) if (reader.plan.peer === peer.name) background(reader.run(peer))
    for (const consumer of this.#consumers) if (consumer.options.plan.peer === peer.name) background(consumer.run(peer))
    for (const deleter of this.#deleters) if (deleter.plan.peer === peer.name) background(deleter.run(peer))
    for (const writer of this.#logWriters) if (writer.plan.peer === peer.name) background(writer.run(peer))
    for (const log of this.#plan.workload.logs ?? []) {
      if (log.readers.includes(peer.name)) background(readLog(this.#stage, peer, log))
      if (log.members?.includes(peer.name)) background(takePart(this.#stage, peer, log))
    }
    // This workload needs a simulated peer, because it inspects the registry to distinguish logs with the same name.
    if (peer instanceof SimPeer)
      for (const name of this.#plan.workload.names?.logs ?? [])
        background(new Namer(this.#stage, this.#plan, peer, name).run())
    const { gateways, kinds } = this.#plan.workload
    const application = () => new Application(this.#stage, this.#plan, peer as SimPeer)
    if (kinds.includes('selectors'))
      runSelectors(application(), this.#plan, () => isServed({ plan: this.#plan, history: this.#stage.history }))
    if (peer instanceof SimPeer && kinds.includes('rebalance')) background(runOperator(application(), peer, this.#plan))
    if (peer instanceof SimPeer && kinds.includes('metadata'))
      background(new MetadataService(this.#stage, this.#plan, peer).run())
    if (kinds.includes('commits')) runCommits(application())
    if (kinds.includes('jobs')) runJobs(application(), this.#plan, this.#stage.history)
    if (kinds.includes('sharing')) background(runSharing(application(), this.#plan))
    if (peer instanceof SimPeer && gateways !== undefined)
      background(runClients(this.#stage, this.#plan, gateways, peer))
    if (peer instanceof SimPeer) background(this.#kafka?.onUp(peer))
    if (peer instanceof SimPeer) background(this.#mqtt?.onUp(peer))
    if (peer instanceof SimPeer) background(this.#pulsar?.onUp(peer))
    for (const each of [...this.#responders, ...this.#askers])
      if (each.options.plan.peer === peer.name) background(each.run(peer))
  }

  readAll(peer: string, topic: string): void {
    this.#read({ peer, topic, from: 'earliest', startMs: 0 }, 'fresh')
  }

  readFrom(peer: string, topic: string, offset: number): void {
    this.#read({ peer, topic, from: offset, startMs: 0 }, 'offset')
  }

  readDead(peer: string, topic: string): void {
    const simPeer = this.#stage.get(peer)
    simPeer.within(() => background(readDead(this.#stage, simPeer, topic)))
  }

  #read(plan: ReadFrom, stream: string): void {
    const { peer, topic } = plan
    const simPeer = this.#stage.get(peer)
    const reader = new Reader(this.#stage, plan, `${this.#plan.seed}/${stream}/${peer}/${topic}`, this.#check, true)
    simPeer.within(() => background(reader.run(simPeer)))
  }
}
