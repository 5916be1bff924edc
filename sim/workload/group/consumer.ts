/** A consumer of a group or queue. It writes each record to a store that rejects stale fencing tokens. */

import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import { type GroupRecord, isError, type QueueRecord } from '../../../node/index.ts'
import { background } from '../../background.ts'
import { type PayloadCheck, payloadId } from '../../payload.ts'
import type { ConsumerPlan, GroupPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import { entryOf } from '../deletion/history.ts'
import { ifRefused, succeeds } from '../refusal.ts'
import type { Stage, StagePeer } from '../stage.ts'
import { type GroupDelivery, type GroupHistory, type GroupSession, groupOf, recordOf } from './history.ts'
import type { Store } from './store.ts'
import { type WorkSource, workSourceOf } from './work-source.ts'

export interface ConsumerOptions {
  group: GroupPlan
  plan: ConsumerPlan
  stream: string
  store: Store
  check: PayloadCheck
  faultsEndMs: number
}

/** How long the consumer waits before it retries after an error, such as `GroupInUse`. */
const retryMs = 2_000
const statusMs = 500

export class Consumer {
  readonly options: ConsumerOptions
  readonly #stage: Stage
  readonly #random: Rng

  constructor(stage: Stage, options: ConsumerOptions) {
    this.#stage = stage
    this.options = options
    this.#random = new Rng(options.stream)
  }

  async run(peer: StagePeer): Promise<void> {
    const { world } = this.#stage
    const { plan } = this.options
    if (plan.startMs > this.#now) await world.sleep(plan.startMs - this.#now)
    for (let listens = false; ; listens = true) {
      const session = this.#history.begin(peer.name, groupOf(this.options.group))
      let drained: Promise<void> | undefined
      try {
        const source = workSourceOf(peer, this.options.group)
        if (!listens) background(this.#listen(peer))
        drained = this.#drain(source, session)
        drained.catch(awaitedElsewhere)
        background(this.#watch(source, session))
        if (this.options.group.from === 'latest') background(this.#awaitStart(source, session))
        if (plan.receive === undefined) await this.#consume(source, session)
        else
          for await (const records of source.receive(plan.receive)) {
            const taken = records.map((record) => ({ record, delivery: this.#take(record, session) }))
            for (const { record, delivery } of taken) await this.#work(record, delivery)
          }
      } catch (error) {
        if (!isError(error, 'TopicDeleted') && !isError(error, 'GroupDeleted')) session.failure = codeOf(error)
      }
      if (session.drainAt !== undefined) await drained
      session.endedAt ??= this.#now
      await world.sleep(session.failure === undefined ? plan.awayMs : retryMs)
    }
  }

  get #history(): GroupHistory {
    return this.#stage.history.groups
  }

  get #now(): number {
    return this.#stage.world.time.elapsed()
  }

  get #isCalm(): boolean {
    return this.#now >= this.options.faultsEndMs
  }

  get #holdMs(): number {
    const { visibilityMs, leaseMs } = this.options.group
    return visibilityMs ?? leaseMs
  }

  async #consume(source: WorkSource, session: GroupSession): Promise<void> {
    for await (const record of source.consume(this.options.plan)) {
      const work = this.#work(record, this.#take(record, session))
      if (this.options.plan.oneByOne) await work
    }
  }

  async #drain(source: WorkSource, session: GroupSession): Promise<void> {
    const at = this.options.plan.drains.find((time) => time > session.openedAt)
    if (at === undefined) return
    await this.#stage.world.sleep(at - this.#now)
    if (session.endedAt !== undefined) return
    session.drainAt = this.#now
    await source.drain().catch(ifRefused)
    session.drainedAt = this.#now
  }

  async #listen(peer: StagePeer): Promise<void> {
    const group = groupOf(this.options.group)
    for (;;) {
      for await (const event of workSourceOf(peer, this.options.group).events())
        this.#history.reported.push({ peer: peer.name, group, at: this.#now, event })
      await this.#stage.world.sleep(retryMs)
    }
  }

  /** A group has its start position once its leader has answered. */
  async #awaitStart(source: WorkSource, session: GroupSession): Promise<void> {
    while (session.endedAt === undefined && session.answeredAt === undefined) {
      if (await succeeds(source.status())) session.answeredAt = this.#now
      else await this.#stage.world.sleep(statusMs)
    }
  }

  async #watch(source: WorkSource, session: GroupSession): Promise<void> {
    const { world } = this.#stage
    if (!this.#isCalm) await world.sleep(this.options.faultsEndMs - this.#now)
    for (; session.endedAt === undefined; await world.sleep(statusMs))
      session.status = await source.status().catch(ifRefused)
  }

  async #work(record: GroupRecord<Uint8Array>, delivery: GroupDelivery): Promise<void> {
    const { world } = this.#stage
    const { plan, store } = this.options
    const fate = this.#fate(delivery)
    if (fate === 'die') return this.#stage.crash?.(delivery.session.peer)
    let workMs = (this.#isCalm ? 0 : plan.workMs) * (0.5 + this.#random.float())
    if (fate === 'hang') workMs += this.#holdMs * (1 + this.#random.float())
    if (fate === 'extend') workMs += await this.#extend(record, delivery)
    await world.sleep(workMs)
    if (fate === 'refuse') return this.#settle(delivery, 'nack', record, this.#random.int(0, 2_000))
    const what = store.write(`${this.#life(delivery)}/${delivery.unit}`, record.fencingToken, recordOf(delivery))
    delivery.effect = { what, at: this.#now }
    // If the token is stale, another member now holds the record, so this consumer must not acknowledge it.
    await this.#settle(delivery, what === 'stale' ? 'nack' : 'ack', record)
  }

  /** Identifies the group's incarnation, because fencing tokens restart after a deletion. */
  #life({ session, log }: GroupDelivery): string | number {
    const { topic, name } = this.options.group
    const { deletions } = this.#stage.history
    return log ?? deletions.knownBy(session.peer, [entryOf({ topic }), entryOf({ topic, group: name })])
  }

  #fate({ id = 0 }: GroupDelivery): 'die' | 'hang' | 'extend' | 'refuse' | 'usual' {
    const { poison, hangs, extends: extensions, nacks } = this.options.plan
    const drawn = this.#random.float()
    if (this.#isCalm) return 'usual'
    if (poison !== undefined && (id + 1) % poison === 0) return 'die'
    if (drawn < hangs) return 'hang'
    if (drawn < hangs + extensions) return 'extend'
    return drawn < hangs + extensions + nacks ? 'refuse' : 'usual'
  }

  async #extend(record: GroupRecord<unknown>, delivery: GroupDelivery): Promise<number> {
    const ms = 2 * this.#holdMs
    try {
      const until = this.#now + ms
      await record.extend(ms)
      delivery.until = until
      return 0.9 * Math.max(0, until - this.#now)
    } catch (error) {
      ifRefused(error)
      return 0
    }
  }

  async #settle(
    delivery: GroupDelivery,
    how: 'ack' | 'nack',
    record: GroupRecord<unknown>,
    delayMs = 0,
  ): Promise<void> {
    const settled = this.#history.settle(delivery, how)
    try {
      await (how === 'ack' ? record.ack() : record.nack({ delayMs }))
    } catch (error) {
      settled.refused = codeOf(error)
    }
    settled.endedAt = this.#now
    this.#stage.world.trace.mix(delivery.at)
  }

  #take(record: GroupRecord<Uint8Array>, session: GroupSession): GroupDelivery {
    const { feed, index, key, attempt, fencingToken: token } = record
    const id = payloadId(record.value)
    const wrong = this.#wrong(record, id)
    const unit = this.#unitOf(`${feed}/${index}`, key, id)
    const until = this.#now + this.#holdMs
    // A receipt begins with the id of the log that has lent the record.
    const log = this.#stage.history.disks.isWatched
      ? (record as QueueRecord<Uint8Array>).receipt.slice(0, 16)
      : undefined
    return this.#history.hand({ session, log, id, feed, index, unit, attempt, token, until, wrong })
  }

  #unitOf(record: string, key: string | undefined, id = -1): string {
    const { type } = this.options.group
    if (type === 'exclusive' || type === 'failover') return 'all'
    if (type === 'key-shared' && key !== undefined) return key
    return this.#stage.history.publications[id]?.attributes?.dedupId ?? record
  }

  #wrong({ value, key }: GroupRecord<Uint8Array>, id: number | undefined): string | undefined {
    const publication = id === undefined ? undefined : this.#stage.history.publications[id]
    if (publication === undefined || !this.options.check.holds(value)) return 'a payload that nobody published'
    return publication.key === key ? undefined : `key ${key} instead of ${publication.key}`
  }
}

function codeOf(error: unknown): string {
  if (isError(error, 'LeaseLost')) return error.data.reason
  return isError(error) ? error.code : String(error)
}
