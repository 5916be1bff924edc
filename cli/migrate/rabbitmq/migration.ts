/** Moves definitions and messages between RabbitMQ and Grapevine. See docs/protocols/amqp.md. */
import type { Replies } from 'amqplib'
import { countOf } from '../../output.ts'
import { refusal } from '../ends.ts'
import type { End, OpenMigration, Plan, Setting } from '../migration.ts'
import { QueueMigration } from '../queues/migration.ts'
import type { QueueSystem, Survey } from '../queues/system.ts'
import { type Catalog, peerCatalog, rabbitCatalog } from './catalog.ts'
import { AccessRefused, Channels, type OpenChannel } from './channels.ts'
import { type Comparison, compare, type Definitions, type Entry, labelOf, rulesOf } from './definitions.ts'
import { AmqpQueue } from './queue.ts'

type Side = 'source' | 'destination'

/** A kill repeats up to one prefetch of each queue. The command holds up to `heldMax` messages in memory. */
const prefetchMax = 250
const heldMax = 10_000
const fewDeliveries = 5

export const open: OpenMigration = async (setting) => new QueueMigration(new RabbitMq(setting), setting)

class RabbitMq implements QueueSystem {
  readonly #setting: Setting
  readonly #catalogs: Record<Side, Catalog>
  /** A broker that is short of memory blocks the connections that publish, so the counts have their own. */
  readonly #channels: Record<Side | 'publishers', Channels>
  readonly #counters = new Map<string, () => Promise<OpenChannel>>()
  readonly #queues = new Map<string, AmqpQueue>()
  #surveyed: { definitions: Definitions; comparison: Comparison } | undefined

  constructor(setting: Setting) {
    const { source, destination, peer } = setting
    const rabbit = source.isGrapevine ? destination : source
    const unknown = rabbit.query.keys().find((key) => key !== 'management')
    if (unknown !== undefined) throw refusal(unknown, `the address of RabbitMQ takes ?management=URL, not ?${unknown}`)
    const vhost = rabbit.path === '' ? undefined : decodeURIComponent(rabbit.path)
    const catalogOf = (end: End) => (end.isGrapevine ? peerCatalog(peer, vhost) : rabbitCatalog(end, vhost))
    // The users are imported with their passwords, so RabbitMQ's login also works for Grapevine.
    const channelsTo = (end: End) =>
      new Channels(end.user === undefined ? { ...end, user: rabbit.user, password: rabbit.password } : end)
    this.#setting = setting
    this.#catalogs = { source: catalogOf(source), destination: catalogOf(destination) }
    this.#channels = {
      source: channelsTo(source),
      destination: channelsTo(destination),
      publishers: channelsTo(destination),
    }
  }

  async survey(): Promise<Survey> {
    const [definitions, existing] = await Promise.all([this.#catalogs.source.read(), this.#catalogs.destination.read()])
    const comparison = compare(definitions, existing)
    this.#surveyed = { definitions, comparison }
    const moved = this.#chosen().filter((each) => !each.auto_delete)
    const prefetch = Math.min(prefetchMax, Math.ceil(heldMax / moved.length))
    const creates = comparison.missing.map(({ kind, name }) => ({ kind, name }))
    const queues = moved.map((each) => this.#queueOf(each, rulesOf(each, definitions), prefetch))
    return { creates, differences: comparison.differences, queues, skips: this.#notes(definitions) }
  }

  async check(): Promise<Plan['skips']> {
    const hasOwnLogin = this.#setting.destination.user !== undefined
    await this.#channels.destination.open('/').catch((error) => {
      // The vhost, the permissions and RabbitMQ's user may come with the definitions.
      const mayPass = error instanceof AccessRefused && (error.what === 'vhost' || !hasOwnLogin)
      if (!mayPass) throw error
    })
    const { definitions, comparison } = this.#surveyed ?? {}
    return definitions && comparison ? this.#catalogs.destination.check(definitions, comparison) : []
  }

  async create(): Promise<void> {
    const { definitions, comparison } = this.#surveyed ?? {}
    if (definitions && comparison) await this.#catalogs.destination.create(definitions, comparison)
  }

  async reachDestination(): Promise<void> {
    for (const vhost of new Set(this.#chosen().map(({ vhost = '/' }) => vhost)))
      await this.#channels.destination.open(vhost)
  }

  async obstacles(): Promise<string[]> {
    const unready = await this.#catalogs.source.unready()
    const obstacles: string[] = []
    for (const queue of this.#chosen()) {
      const name = labelOf(queue)
      const count = this.#queues.get(name)?.isStream ? 0 : (unready.get(name) ?? 0)
      if (count > 0) obstacles.push(`${name} has ${countOf(count, 'unacknowledged or delayed message')}`)
      const { messageCount = 0 } = queue.auto_delete ? await this.#count('source', queue) : {}
      if (messageCount > 0) obstacles.push(`${name} has ${countOf(messageCount, 'message')} for its own consumers`)
    }
    return obstacles
  }

  async close(): Promise<void> {
    await Promise.all(Object.values(this.#channels).map((channels) => channels.close()))
  }

  #chosen(): Entry[] {
    return this.#surveyed?.definitions.queues.filter(({ name = '' }) => this.#setting.isChosen(name)) ?? []
  }

  #queueOf(entry: Entry, rules: Record<string, unknown>, prefetch: number): AmqpQueue {
    const { vhost = '/', name: queue = '' } = entry
    const { source: consumers, publishers } = this.#channels
    const count = (side: Side) => this.#count(side, entry)
    const parts = { setting: this.#setting, vhost, queue, rules, prefetch, consumers, publishers, count }
    const known = this.#queues.get(labelOf(entry)) ?? new AmqpQueue(parts)
    this.#queues.set(known.name, known)
    return known
  }

  async #count(side: Side, { vhost = '/', name = '' }: Entry): Promise<Replies.AssertQueue> {
    const key = `${side} ${vhost}`
    const counter = this.#counters.get(key) ?? this.#channels[side].kept(vhost)
    this.#counters.set(key, counter)
    const { channel, closed } = await counter()
    return channel.checkQueue(name).catch((error) => Promise.reject(closed.reason ?? error))
  }

  #notes(definitions: Definitions): Plan['skips'] {
    const isWayBack = this.#setting.source.isGrapevine
    const notes: Plan['skips'][number][] = []
    for (const queue of this.#chosen()) {
      const rules = rulesOf(queue, definitions)
      const note = (why: string) => notes.push({ what: `queue ${labelOf(queue)}`, why })
      if (queue.auto_delete) note('its messages stay, because a consumer that leaves deletes the queue')
      if (rules['queue-type'] === 'stream')
        note(`its messages get new offsets${isWayBack ? ', and those that came from RabbitMQ repeat there' : ''}`)
      if ('message-ttl' in rules && !isWayBack) note('the time to live begins anew for a message that shows no age')
      if (Number(rules['delivery-limit']) >= 0 && Number(rules['delivery-limit']) < fewDeliveries)
        note('a kill of this command counts towards its low delivery limit')
    }
    for (const exchange of definitions.exchanges.filter(({ type }) => type === 'x-delayed-message'))
      notes.push({ what: `exchange ${labelOf(exchange)}`, why: 'keep the command running until its messages are due' })
    const { source, destination } = this.#setting
    if ((isWayBack ? destination : source).path !== '')
      notes.push({ what: 'users and permissions', why: 'they are copied only if the URL names no vhost' })
    const why = "RabbitMQ's consumers see another exchange, with the same routing key"
    return isWayBack ? [...notes, { what: 'routed messages', why }] : notes
  }
}
