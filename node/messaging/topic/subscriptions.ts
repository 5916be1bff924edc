/** Owns the open subscriptions of a peer, and the names and cursors of the named subscriptions. */

import { closedError, GrapevineError, isError, optionError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { checkWhere } from '../../base/message/where.ts'
import { diskErrors, expecting, operatingErrors } from '../../base/tasks.ts'
import type { StartPosition, TopicName } from '../../base/types.ts'
import { isOwn } from '../../base/wire/topic.ts'
import type { Deletion } from '../../cluster/registry/topics.ts'
import type { Codec } from './codec.ts'
import type { ConfirmOptions } from './confirm.ts'
import type { CursorState } from './cursor.ts'
import { findUnshared, forgetCursors, NamedCursor, type NamedCursorOptions } from './named-cursor.ts'
import { Patterns } from './patterns.ts'
import { ackStall, type Stall, unackedStall } from './stall-alerts.ts'
import { TopicSubscription } from './subscription.ts'
import { controlTopicOf, type OpeningPattern, type SubscriptionStart } from './subscription-start.ts'
import type { InternalSubscribeOptions } from './topic.ts'
import type { Topics, TopicsOptions } from './topics.ts'

const shareTimeoutMs = 3_000

interface OpenSubscription {
  topic: TopicName
  cursor: NamedCursor | undefined
  openedAt: number
}

export class Subscriptions {
  readonly patterns: Patterns
  readonly #topics: Topics
  readonly #options: TopicsOptions
  readonly #start: SubscriptionStart
  readonly #subscriptions = new Map<TopicSubscription<unknown>, OpenSubscription>()
  readonly #cursors = new Map<string, NamedCursor>()
  /** True while new subscriptions are refused. Handlers of records in flight can still publish and send requests. */
  #isFinishing = false
  #isRetryDue = false
  #retries = 0

  constructor(topics: Topics, start: SubscriptionStart, options: TopicsOptions) {
    this.#topics = topics
    this.#start = start
    this.#options = options
    this.patterns = new Patterns({
      ...options,
      start: this.#start,
      cursors: () => this.#cursors.values(),
      claimName: (pattern, name) => this.#claimName(pattern, name),
      releaseName: (cursor) => this.#releaseName(cursor),
      newCursor: (pattern, name) => this.#newCursor(pattern, name),
      subscribe: (topic, asked, codec, pattern) => this.subscribe(topic, asked, codec, pattern),
    })
  }

  /** Returns the topics that have an open subscription on this peer. */
  subscribed(): Set<TopicName> {
    return new Set(Array.from(this.#subscriptions.values(), ({ topic }) => topic))
  }

  /** Returns the oldest offset that an open subscription to the topic has yet to read, or infinity. */
  unreadFrom(topic: TopicName, among: 'durable' | 'all'): number {
    let oldest = Number.POSITIVE_INFINITY
    for (const [subscription, open] of this.#subscriptions)
      if (open.topic === topic && (among === 'all' || open.cursor !== undefined))
        oldest = Math.min(oldest, subscription.offset)
    return oldest
  }

  *stalls(): Generator<[object, Stall]> {
    for (const [subscription, { cursor }] of this.#subscriptions) {
      if (cursor === undefined) continue
      const { topic, name } = cursor
      const [acked, saved] = [subscription.ackedWhenFull, cursor.ackedWhenFull]
      if (acked !== undefined) yield [subscription, unackedStall(topic, name, acked)]
      if (saved !== undefined) yield [cursor, ackStall(topic, name, saved)]
    }
  }

  async onDeleted({ topic, subscription: name, time }: Deletion, error: GrapevineError): Promise<void> {
    // A named subscription counts from its cursor's creation, which may precede the deletion even if it was opened
    // later.
    const isCurrent = ({ openedAt, cursor }: OpenSubscription) => (cursor?.since ?? openedAt) > time
    const isMeant = (each: OpenSubscription) =>
      each.topic === topic && (name === undefined || each.cursor?.name === name)
    const open = [...this.#subscriptions].filter(([, each]) => isMeant(each))
    for (const [subscription, each] of open) {
      if (isCurrent(each)) continue
      if (each.cursor !== undefined) {
        each.cursor.discard()
        // Release the name now, because closing the subscription may have to wait for other peers.
        this.#forgetName(each.cursor)
      }
      subscription.fail(error)
    }
    if (open.some(([, each]) => isCurrent(each))) await this.#options.registry.use(topic)
    const isGone = (each: string) => (name ?? each) === each && !this.#cursors.has(keyOf(topic, each))
    // A failure, as on a full disk, is harmless: the remaining cursors predate the deletion, so they are ignored.
    await forgetCursors(this.#options.state, topic, isGone).catch(expecting(...diskErrors))
  }

  async finish(handlerMs: number): Promise<void> {
    this.#isFinishing = true
    const late = Promise.withResolvers<void>()
    const timer = this.#options.clock.after(handlerMs, late.resolve)
    await Promise.all(this.all().map((subscription) => subscription.finish(late.promise)))
    timer.cancel()
  }

  /** Lists pattern subscriptions first, because they keep opening per-topic subscriptions until they are closed. */
  all() {
    return [...this.patterns.subscriptions(), ...this.#subscriptions.keys()]
  }

  subscribe(
    topic: TopicName,
    options: InternalSubscribeOptions,
    codec: Codec,
    pattern?: OpeningPattern,
  ): TopicSubscription<unknown> {
    if (this.#isFinishing && !isOwn(topic)) throw drainingError()
    const from = checkFrom(options.from ?? 'latest')
    const { name, keepsOffsets = true } = options
    const selector = checkWhere(options.where)
    const cursor = name === undefined ? undefined : this.#claimName(topic, name, pattern)
    let carried: readonly TopicName[] = []
    const carry = async (each: TopicName) => {
      const log = await this.#options.placement.carry(each, 'subscribed')
      carried = carried.concat(each)
      return log
    }
    const currentCursor = () => (name === undefined ? undefined : this.#cursors.get(keyOf(topic, name)))
    const open = async (ended: Promise<void>) => {
      const wasCarried = this.#options.placement.isCarried(topic)
      const source = await this.#start.open({ topic, from, cursor, currentCursor, carry, ended, keepsOffsets, pattern })
      source.selector = selector
      source.mayHaveGaps = () => isOwn(topic) || this.#options.isQueue(topic)
      source.copies = {
        areMade: () =>
          this.#options.registry.settings(topic).compact !== undefined || this.#options.logQueueOf(topic) !== undefined,
        deletedAt: () => this.#options.registry.deletedAt(topic),
      }
      if (options.marksEnd !== true) return source
      await this.#options.logQueueOf(topic)?.announceReader(true)
      await this.#topics.fill({ log: source.log, wasCarried, ended })
      return { ...source, end: source.log.endOffset }
    }
    const onClose = async () => {
      this.#subscriptions.delete(subscription)
      try {
        if (cursor !== undefined) await this.#releaseName(cursor)
      } finally {
        for (const each of carried) this.#options.placement.drop(each, 'subscribed')
      }
    }
    const subscription = new TopicSubscription<unknown>(open, codec, options.signal, onClose, this.#options.clock.tasks)
    this.#subscriptions.set(subscription, { topic, cursor, openedAt: this.#options.clock.now() })
    return subscription
  }

  async #releaseName(cursor: NamedCursor): Promise<void> {
    try {
      await cursor.close()
    } finally {
      this.#forgetName(cursor)
    }
  }

  #forgetName(cursor: NamedCursor): void {
    const key = keyOf(cursor.topic, cursor.name)
    if (this.#cursors.get(key) === cursor) this.#cursors.delete(key)
  }

  /** Reserves a subscription name on a topic. `pattern` is set if a pattern subscription already holds the name. */
  #claimName(topic: TopicName, name: string, pattern?: OpeningPattern): NamedCursor {
    checkName(name)
    const key = keyOf(topic, name)
    const rival = this.#cursors.has(key) ? topic : pattern === undefined && this.patterns.rivalOf(topic, name)
    if (rival) {
      throw new GrapevineError(
        'SubscriptionInUse',
        `a subscription named ${name} on ${rival} is open on this peer: close it first, or take another name`,
        { name, topic: rival },
      )
    }
    const cursor = this.#newCursor(topic, name)
    this.#cursors.set(key, cursor)
    return cursor
  }

  #newCursor(topic: TopicName, name: string): NamedCursor {
    const { state, clock, registry, onStorageError, secondDisk, confirmTimeoutMs } = this.#options
    const share: NamedCursorOptions['share'] = (as, cursor, until) => {
      const confirmed = { confirm: 'auto', isReplicated: true, timeoutMs: confirmTimeoutMs } as const
      const sent = { confirm: this.#topics.state === 'closing' ? 0 : 'auto' } as const
      return this.share(controlTopicOf(topic), as, cursor, until === 'sent' ? sent : confirmed).catch((error) => {
        const isStored = isError(error, 'ConfirmTimeout')
        if (!isStored && !this.#isRetryDue) clock.tasks.run('share cursors again', this.#retryShares(), operatingErrors)
        if (!isStored || until === 'confirmed') throw error
      })
    }
    return new NamedCursor({
      topic,
      name,
      db: state,
      clock,
      deletedAt: () => registry.subscriptionDeletedAt(topic, name),
      share,
      needsCopy: () => secondDisk.needsOthers,
      onFailed: (error) => onStorageError(topic, error),
      isOver: () => this.#topics.state === 'closed',
    })
  }

  async #retryShares(): Promise<void> {
    this.#isRetryDue = true
    await this.#options.clock.tasks.sleep(
      Math.min(limits.cursorShareMs * 2 ** ++this.#retries, limits.cursorRetryMsMax),
    )
    this.#isRetryDue = false
    if (this.#topics.state !== 'open') return
    for (const cursor of this.#cursors.values()) cursor.retryShare()
    await this.shareLeftovers()
  }

  /** Shares acknowledgements that a crash or a failed write left unshared. Open subscriptions share their own. */
  async shareLeftovers(): Promise<void> {
    for (const [topic, name] of await findUnshared(this.#options.state)) {
      if (this.#topics.state !== 'open') return
      if (!this.#cursors.has(keyOf(topic, name))) await this.#newCursor(topic, name).shareStored()
    }
  }

  async share(
    control: TopicName,
    name: string,
    state: CursorState,
    wait: Omit<ConfirmOptions, 'timeoutMs'>,
  ): Promise<void> {
    if (this.#topics.state === 'closed') throw closedError()
    const record = { value: Buffer.from(JSON.stringify(state)), key: name }
    await this.#topics.publishers.write(control, record, { timeoutMs: shareTimeoutMs, ...wait })
    this.#retries = 0
  }
}

export function checkName(name: string): void {
  if (/^[A-Za-z0-9._-]{1,249}$/.test(name)) return
  throw optionError('name', `name ${JSON.stringify(name)} is not allowed: 1 to 249 of A-Z a-z 0-9 . _ -`)
}

function keyOf(topic: TopicName, name: string): string {
  return `${topic}/${name}`
}

function checkFrom(from: StartPosition): StartPosition {
  const valid =
    from === 'earliest' ||
    from === 'latest' ||
    (from instanceof Date && !Number.isNaN(from.getTime())) ||
    (Number.isSafeInteger(from) && (from as number) >= 0)
  if (valid) return from
  throw optionError('from', `from is ${String(from)}: it is 'earliest', 'latest', a Date or an offset from 0`)
}

export function drainingError(): GrapevineError {
  return new GrapevineError('PeerClosed', 'the peer is draining', {})
}
