/**
 * The service of the `metadata` workload, which runs on every peer. It turns rules on and off, and sends messages that
 * reach the queue only while their rule is on. One peer empties the queue after the faults.
 */
import { type Exchange, isError, type Peer } from '../../../node/index.ts'
import { type ByteStream, type MeshUsers, openAmqp } from '../../../node/streams.ts'
import { background } from '../../background.ts'
import type { Plan } from '../../plan.ts'
import type { SimPeer } from '../../world/peer.ts'
import { Rng } from '../../world/random.ts'
import { AmqpClient, passwordHash } from '../gateway/amqp-client.ts'
import { ClientError } from '../gateway/pipe.ts'
import type { Stage } from '../stage.ts'
import type { Change, MetadataHistory, Probe, Rule, RuleKind } from './history.ts'

const [exchangeName, queueName] = ['events', 'probed']
/** This queue takes every message whose routing key begins with `all`, so that its confirmation needs a second disk. */
const catchAll = 'all'
/** Changes and messages concern the latest rules. */
const recentRules = 4

export class MetadataService {
  readonly #stage: Stage
  readonly #plan: Plan
  readonly #host: SimPeer
  readonly #peer: Peer
  readonly #history: MetadataHistory
  readonly #random: Rng
  readonly #clients = new Map<string, Promise<AmqpClient>>()
  #accept: ((stream: ByteStream) => void) | undefined
  #exchange: Exchange<number> | undefined

  constructor(stage: Stage, plan: Plan, host: SimPeer) {
    this.#stage = stage
    this.#plan = plan
    this.#host = host
    this.#peer = host.peer
    this.#history = stage.history.metadata
    this.#random = new Rng(`${plan.seed}/metadata/${host.name}/${stage.history.now}`)
  }

  async run(): Promise<void> {
    const { name } = this.#host
    await this.#persist(() => this.#setUp())
    background(this.#repeat([300, 1_000, 2_500], () => this.#change(this.#nextRule())))
    await this.#repeat([5, 200, 700], () => this.#probe(this.#random.pick(this.#history.rules.slice(-recentRules))))
    await this.#persist(async () => {
      const rule = this.#newRule('binding')
      return (await this.#change(rule)) && (await this.#probe(rule))
    })
    this.#history.finished.add(name)
    if (name === this.#plan.peers[0]?.name) await this.#receive()
  }

  get #now(): number {
    return this.#stage.history.now
  }

  async #setUp(): Promise<boolean> {
    const peer = this.#peer
    this.#exchange = await peer.exchange<number>(exchangeName, { type: 'topic' })
    await peer.queue(catchAll).bind(exchangeName, { route: `${catchAll}.*` })
    const { listener } = await openAmqp({ peer, users: { any: 'any' } })
    this.#accept = (stream) => listener.accept(stream)
    return true
  }

  async #persist(act: () => Promise<boolean>): Promise<void> {
    while (!(await this.#attempt(act))) await this.#stage.world.sleep(this.#random.int(200, 600))
  }

  async #repeat(pausesMs: number[], act: () => Promise<unknown>): Promise<void> {
    while (this.#now < this.#plan.safetyMs) {
      background(act())
      await this.#stage.world.sleep(this.#random.pick(pausesMs))
    }
  }

  async #attempt(act: () => Promise<boolean>): Promise<boolean> {
    try {
      return await act()
    } catch (error) {
      if (!isError(error) && !(error instanceof ClientError)) throw error
      this.#history.failures.set(this.#host.name, error.message)
      return false
    }
  }

  #nextRule(): Rule {
    const settled = this.#history.rules.slice(-recentRules).filter(({ changes }) => changes.at(-1)?.confirmedAt)
    if (settled.length > 0 && this.#random.chance(0.7)) return this.#random.pick(settled)
    // A user would end the anonymous logins of other workloads.
    const hasUsers = this.#plan.workload.kinds.length === 1
    return this.#newRule(this.#random.pick(hasUsers ? kinds : kinds.slice(0, -1)))
  }

  #newRule(kind: RuleKind): Rule {
    const rule = { kind, key: `rule${this.#history.rules.length}`, changes: [] }
    this.#history.rules.push(rule)
    return rule
  }

  /** Some changes repeat the last one, which a peer with an outdated view could take for done. */
  #change({ kind, key, changes }: Rule): Promise<boolean> {
    const last = changes.at(-1)
    const isOn = last === undefined || (this.#random.chance(0.2) ? last.isOn : !last.isOn)
    const change: Change = { isOn, peer: this.#host.name, at: this.#now }
    changes.push(change)
    return this.#attempt(async () => {
      const [peer, verb] = [this.#peer, isOn ? 'bind' : 'unbind'] as const
      if (kind === 'binding') await peer.queue(queueName)[verb](exchangeName, { route: `*.${key}` })
      else if (kind === 'subject') await peer.subjects()[verb](queueName, key)
      else {
        if (last === undefined) await (peer.users as MeshUsers).addHashed(key, false, passwordHash)
        await peer.users.setRights(key, '/', { write: isOn ? '.*' : '' })
      }
      change.confirmedAt = this.#now
      this.#stage.world.trace.text(`${key} ${isOn}`)
      return true
    })
  }

  async #probe(rule: Rule | undefined): Promise<boolean> {
    if (rule === undefined) return false
    const { probes } = this.#history
    const through = this.#random.pick(ways[rule.kind])
    const sent = { id: probes.length, peer: this.#host.name, rule, through, at: this.#now }
    const probe: Probe = { ...sent, isConfirmed: false, isReceived: false }
    probes.push(probe)
    probe.isConfirmed = await this.#attempt(() => this.#send(probe))
    probe.endedAt = this.#now
    return probe.isConfirmed
  }

  async #send({ id, rule: { kind, key }, through }: Probe): Promise<boolean> {
    const peer = this.#peer
    if (kind === 'right') return (await this.#clientOf(key)).publish('', queueName, String(id))
    if (through === 'AMQP') return (await this.#clientOf('any')).publish(exchangeName, `${catchAll}.${key}`, String(id))
    // A message that reaches no other queue replicates nothing, and needs a current view anyway.
    const route = `${id % 2 === 0 ? 'none' : catchAll}.${key}`
    const address = kind === 'subject' ? { subject: key } : { exchange: exchangeName, route }
    if (through === 'a commit') await peer.commit({ send: [{ ...address, value: id }] })
    else if (kind === 'subject') await peer.subjects().publish(key, id)
    else await this.#exchange?.publish(id, { route })
    return true
  }

  #clientOf(user: string): Promise<AmqpClient> {
    const known = this.#clients.get(user)
    if (known !== undefined) return known
    const connecting = AmqpClient.connect(this.#accept as (stream: ByteStream) => void, this.#random, user)
    this.#clients.set(user, connecting)
    // The sender gets the error. The next message opens a new connection.
    connecting.then(({ ended }) => ended).catch(() => this.#clients.delete(user))
    return connecting
  }

  async #receive(): Promise<void> {
    const queue = this.#peer.queue<number>(queueName, { maxReceives: 0 })
    for (;;)
      await this.#persist(async () => {
        const at = this.#now
        const records = await queue.receive({ max: 100, waitMs: 3_000 })
        if (records.length === 0) this.#history.emptyAt = at
        for (const { value } of records) (this.#history.probes[value] as Probe).isReceived = true
        await Promise.all(records.map((record) => record.ack()))
        return true
      })
  }
}

const kinds: RuleKind[] = ['binding', 'binding', 'subject', 'right']
const ways: Record<RuleKind, string[]> = {
  binding: ['AMQP', 'the API', 'a commit'],
  subject: ['the API', 'a commit'],
  right: ['AMQP'],
}
