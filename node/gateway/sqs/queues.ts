/**
 * The peer's queues as SQS presents them. The core applies the visibility timeout, the delay, the retention period and
 * the dead-letter queue. The other attributes and the tags are stored in the registry, where all peers can read them. A
 * queue that was not created through SQS has the default attributes.
 */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import { awaitedElsewhere, expecting } from '../../base/tasks.ts'
import type { Peer, QueueRulesChange, TopicName } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isOwn, isTopicName } from '../../base/wire/topic.ts'
import type { User } from '../../broker/permissions.ts'
import { changedRetention, type Rules } from '../../broker/queue-catalog.ts'
import { type Broker, type Clock, type PolledQueue, polledQueueOf, type QueueRegistry } from '../contract.ts'
import type { Attempt } from './attempt.ts'
import { type Attributes, checkAttributes, usualOf } from './attributes.ts'
import type { SentIds } from './duplicate.ts'
import { invalid, isNoQueue, noQueue, SqsError } from './error.ts'
import { MoveEntries } from './move-entries.ts'
import { arnOf, httpQueuePrefix, isFifoName } from './name.ts'
import { allows, checkAllowPolicy, type RedrivePolicy, redrivePolicyOf } from './policy.ts'
import { RecentAnswers } from './recent.ts'
import { rulesOf, withRules } from './rules.ts'
import { changedStatements, type Statements, withStatements } from './statements.ts'
import { checkTogether, firstDifference, withChanges } from './stored-attributes.ts'

export interface SqsQueue {
  readonly name: string
  readonly isFifo: boolean
  readonly core: PolledQueue
  readonly settings: Settings
  /** The rules of the queue. They may have been set through SQS or through another protocol. */
  readonly rules: Rules
  /**
   * How long a message that becomes a dead letter is retained in total, counted from when the message was sent.
   * Undefined if the queue has no redrive policy.
   */
  readonly deadRetentionMs: number | undefined
}

export interface Settings {
  /** The attributes that clients have set, without the defaults. */
  readonly attributes: Attributes
  /** The creation time, or 0 for a queue that was not created through SQS. */
  readonly createdMs: number
  readonly changedMs: number
  /** True from `CreateQueue` until the first change. */
  readonly isNew?: boolean | undefined
  readonly statements?: Statements | undefined
  readonly redrive?: RedrivePolicy | undefined
}

interface Handle {
  core: Promise<PolledQueue>
  createdMs: number
  deletedAt: number
  checkedAt: number
}

const settingsEntry = 'sqs'
const tagsEntry = 'sqs-tags'
const texts = z.record(z.string(), z.string())
const storedSettings = z.looseObject({
  // The comparison with null is always true. The real check is that `redrivePolicyOf` throws for an invalid policy. The
  // registry catches that error and treats the stored settings as malformed.
  attributes: texts.refine(({ RedrivePolicy }) => redrivePolicyOf('', RedrivePolicy) !== null).optional(),
  statements: texts.optional(),
  createdMs: z.number().optional(),
  changedMs: z.number().optional(),
  isNew: z.boolean().optional(),
})
const unset: Settings = { attributes: {}, createdMs: 0, changedMs: 0 }
/** How long this peer assumes that a queue still exists after a check. Applies only to queues without SQS settings. */
const knownMs = 5_000

export class Queues {
  readonly #broker: Broker
  readonly #peer: Peer
  readonly #registry: QueueRegistry
  readonly #catalog: Broker['catalog']
  readonly #handles = new Map<string, Handle>()
  /**
   * The parsed settings of each queue, and the registry text from which they were parsed. They are cached, because
   * every request needs them.
   */
  readonly #parsed = new Map<string, { text: string; settings: Settings }>()
  readonly #writes = new Map<string, Promise<void>>()
  readonly clock: Clock
  readonly view: Broker['view']
  readonly unmet: Broker['unmet']
  /** Recent send responses, by deduplication id. */
  readonly sends: RecentAnswers<SentIds>
  /** Recent receive responses, by `ReceiveRequestAttemptId`. */
  readonly attempts: RecentAnswers<Attempt>
  readonly moves: MoveEntries

  constructor(broker: Broker, peer: Peer) {
    this.#broker = broker
    this.#registry = broker.queueRegistry
    this.#peer = peer
    this.#catalog = broker.catalog
    broker.adopt(settingsEntry, storedSettings, (_, { attributes = {} }) => rulesOf(attributes))
    this.#registry.expect(tagsEntry, texts)
    this.unmet = broker.unmet
    this.clock = broker.clock
    this.view = broker.view
    this.sends = new RecentAnswers(broker.clock)
    this.attempts = new RecentAnswers(broker.clock)
    this.moves = new MoveEntries(broker.queueRegistry)
  }

  /** Opens a queue. Rejects with `QueueDoesNotExist` if there is no such queue. */
  async get(name: string): Promise<SqsQueue> {
    const used = this.#handles.get(name)
    const isCurrent = used !== undefined && used.deletedAt === this.#registry.deletedAt(name as TopicName)
    const checkedAt = isCurrent ? used.checkedAt : Number.NEGATIVE_INFINITY
    const stored = this.#settingsOf(name)
    const isKnown = stored !== undefined || this.clock.now() - checkedAt < knownMs
    if (!isKnown && !(await this.#exists(name))) {
      this.#handles.delete(name)
      throw noQueue()
    }
    // Read the settings again, because they may have arrived from other peers during the call to `#exists`.
    const settings = this.#withDefined(name, stored ?? this.#settingsOf(name) ?? unset)
    const { createdMs } = settings
    let handle = this.#handles.get(name)
    // A queue that another protocol has deleted and created again has no `createdMs`.
    const deletedAt = this.#registry.deletedAt(name as TopicName)
    if (handle === undefined || handle.createdMs !== createdMs || handle.deletedAt !== deletedAt)
      handle = { core: this.#open(name), createdMs, deletedAt, checkedAt: 0 }
    if (!isKnown) handle.checkedAt = this.clock.now()
    this.#handles.set(name, handle)
    try {
      const core = await handle.core
      await this.#broker.deriveRules(name as TopicName)
      const [isFifo, rules, deadRetentionMs] = [isFifoName(name), this.#rulesOf(name), this.#deadMs(name, settings)]
      return { name, isFifo, core, settings, rules, deadRetentionMs }
    } catch (error) {
      this.#handles.delete(name)
      throw error
    }
  }

  /** Returns the names of all queues, sorted. */
  async names(): Promise<string[]> {
    const known = await this.#peer.queues()
    // Hide a default dead-letter queue (`NAME.dead`) while it is empty.
    const used = known.filter(({ name, records }) => !name.endsWith('.dead') || records).map(({ name }) => name)
    const isOfSns = (name: string) => nameOf(name).startsWith(httpQueuePrefix) && !name.endsWith('.dead')
    return [...new Set<string>([...this.#catalog.declared(), ...used])].filter((name) => !isOfSns(name)).sort()
  }

  async create(name: string, asked: Attributes, tags: Readonly<Record<string, string>>): Promise<void> {
    checkAttributes(name, asked, this.unmet)
    const known = await this.get(name).catch(expecting(isNoQueue))
    const isOfLink = known?.settings.changedMs === 0 && this.#broker.isLinked(name)
    if (known?.rules.locked || isOfLink) return this.#adopt(known, asked)
    if (known !== undefined && !this.#catalog.awaitsSettings(name as TopicName)) {
      // Another peer may just have changed the attributes.
      if (this.#difference(name, asked) !== undefined) await this.#broker.view.refresh()
      const other = this.#difference(name, asked)
      if (other !== undefined) throw existsWithOther(other)
      return this.#finishCreation(known)
    }
    if (this.#broker.isTemporary(name))
      throw new SqsError('QueueNameExists', 'An AMQP client has declared a non-durable queue with this name.')
    checkTogether({}, asked)
    await this.#checkPolicies(name, asked)
    const release = this.#broker.reserveQueue(name as TopicName)
    if (!(await this.#add(name, asked, tags).finally(release))) await this.create(name, asked, tags)
  }

  /** Resolves with false if another client has created the queue meanwhile. */
  async #add(name: string, asked: Attributes, tags: Record<string, string>): Promise<boolean> {
    const attributes = withChanges(this.unmet.isStrict ? { SqsManagedSseEnabled: 'false' } : {}, asked)
    const now = this.clock.now()
    const save = () => this.#save(name, { attributes, createdMs: now, changedMs: now, isNew: true }, asked)
    const kind = { isFifo: isFifoName(name), declaredBy: settingsEntry }
    if (!(await this.#broker.createDeclared(name as TopicName, kind, save))) return false
    if (Object.keys(tags).length > 0) await this.setTags(name, tags)
    await this.#configure(name, coreOptionsOf(name, attributes))
    return true
  }

  /** The creator stores the attributes before the core gets them. It may be between these steps, or have died there. */
  async #finishCreation({ name, core }: SqsQueue): Promise<void> {
    const { isNew, attributes } = this.#settingsOf(name) ?? unset
    if (isNew && !core.backend.settings.keepInFlight) await this.#configure(name, coreOptionsOf(name, attributes))
  }

  /** A queue from a link or from definitions takes the attributes that it lacks, and must agree in the others. */
  async #adopt(queue: SqsQueue, { FifoQueue: _, ...asked }: Attributes): Promise<void> {
    const { name, core, settings, rules } = queue
    const { visibilityMs } = (await core.stats()).settings
    const has: Attributes = {
      ...withRules(settings.attributes, rules),
      ...(visibilityMs !== limits.queueVisibilityMs && { VisibilityTimeout: String(Math.round(visibilityMs / 1_000)) }),
    }
    const { known = [], added = [] } = Object.groupBy(Object.entries(asked), ([each]) =>
      each in has ? 'known' : 'added',
    )
    // The file names no region, so the two ARNs may differ.
    const isSameRedrive =
      JSON.stringify(redrivePolicyOf(name, asked.RedrivePolicy)) === JSON.stringify(settings.redrive)
    const compared = known.filter(([each]) => each !== 'RedrivePolicy' || !isSameRedrive)
    const other = firstDifference(name, has, Object.fromEntries(compared))
    if (other !== undefined) throw existsWithOther(other)
    if (added.length > 0) await this.change(queue, Object.fromEntries(added))
  }

  /** Shows the dead-letter queue from a file of definitions as a redrive policy. */
  #withDefined(name: string, settings: Settings): Settings {
    const { locked, deadLetterQueue: deadLetter, maxReceives } = this.#rulesOf(name)
    if (!locked || deadLetter === undefined || !maxReceives) return settings
    const redrive = { deadLetter, maxReceives }
    if (JSON.stringify(redrive) === JSON.stringify(settings.redrive)) return settings
    const policy = { deadLetterTargetArn: arnOf(deadLetter, { region: 'us-east-1' }), maxReceiveCount: maxReceives }
    return { ...settings, redrive, attributes: { ...settings.attributes, RedrivePolicy: JSON.stringify(policy) } }
  }

  /** Returns the first requested attribute that has another value in the existing queue. */
  #difference(name: string, asked: Attributes): string | undefined {
    const { attributes } = this.#settingsOf(name) ?? unset
    return firstDifference(name, withRules(attributes, this.#rulesOf(name)), asked)
  }

  /** `edited` holds the statements in which `changes.Policy` differs. Without it, a policy replaces all statements. */
  async change(queue: SqsQueue, changes: Attributes, edited?: Statements): Promise<void> {
    const { name } = queue
    checkAttributes(name, changes, this.unmet)
    checkTogether(queue.settings.attributes, changes)
    await this.#checkPolicies(name, changes)
    const attributes = await this.#store(name, changes, edited)
    if (changes.VisibilityTimeout === undefined && changes.RedrivePolicy === undefined) return
    // Pass only the changed options, because the others would undo a concurrent change.
    const { visibilityMs, maxReceives, deadLetter } = coreOptionsOf(name, attributes)
    await this.#configure(name, {
      keepInFlight: true,
      ...(changes.VisibilityTimeout !== undefined && { visibilityMs }),
      ...(changes.RedrivePolicy !== undefined && { maxReceives, deadLetter }),
    })
  }

  /** Stores a change, and returns all attributes. A write is not visible at once, so this waits for earlier writes. */
  async #store(name: string, changes: Attributes, edited: Statements | undefined): Promise<Attributes> {
    while (this.#writes.has(name)) await this.#writes.get(name)?.catch(awaitedElsewhere)
    const { attributes: stored, createdMs, statements: known = {} } = this.#settingsOf(name) ?? unset
    const attributes = withChanges(withRules(stored, this.#catalog.ownRulesOf(name as TopicName) ?? {}), changes)
    const statements = changedStatements(changes.Policy !== undefined && !edited ? {} : known, edited ?? {})
    const now = this.clock.now()
    const settings = { attributes, createdMs: createdMs || now, changedMs: now }
    const saved = this.#save(name, Object.keys(statements).length > 0 ? { ...settings, statements } : settings, changes)
    const ended = saved.finally(() => this.#writes.delete(name))
    this.#writes.set(name, ended)
    await ended
    return attributes
  }

  async delete(queue: SqsQueue): Promise<void> {
    this.#handles.delete(queue.name)
    await queue.core.delete()
  }

  /** Call this before a request sends messages. Waits for memory and for the rate, or rejects. */
  async admit({ name }: SqsQueue, bytes: number): Promise<void> {
    const { usage, pressure } = this.#broker
    usage.requireStorage(namespaceOf(name))
    await pressure.admitRequest()
    const waitMs = usage.charge(namespaceOf(name), bytes, { id: name, waitMsMax: limits.fairRequestWaitMsMax })
    if (waitMs >= 1) await new Promise<void>((resolve) => usage.wait(namespaceOf(name), waitMs, resolve))
  }

  /** Drops the cached data of deleted queues, whichever peer or protocol deleted them. Call this every few seconds. */
  forgetDeleted(): void {
    for (const name of this.#handles.keys()) if (!this.#catalog.has(name as TopicName)) this.#handles.delete(name)
    for (const name of this.#parsed.keys())
      if (this.#registry.get(name as TopicName, settingsEntry) === undefined) this.#parsed.delete(name)
    this.sends.forgetOld()
    this.attempts.forgetOld()
  }

  async purge({ name, core }: SqsQueue, client: AbortSignal): Promise<void> {
    await core.purge({}, () => !client.aborted)
    // A purge makes the queue's deduplication ids reusable.
    this.sends.deleteAll(`${name}/`)
  }

  tagsOf(name: string): Record<string, string> {
    return JSON.parse(this.#registry.get(name as TopicName, tagsEntry) ?? '{}')
  }

  setTags(name: string, tags: Readonly<Record<string, string>>): Promise<void> {
    return this.#registry.set(name as TopicName, tagsEntry, JSON.stringify(tags))
  }

  /** Returns the queues that use this queue as their dead-letter queue. */
  sourcesOf(deadLetter: string): string[] {
    const targetOf = (name: string) => this.#withDefined(name, this.#settingsOf(name) ?? unset).redrive?.deadLetter
    return this.#catalog
      .declared()
      .filter((name) => targetOf(name) === deadLetter)
      .sort()
  }

  /** Returns the user of the cluster with this name. */
  accountOf(name: string): User | undefined {
    return this.#broker.users.accounts.find(name)
  }

  /** Returns the expiry options for a message that is sent to the queue now. Throws `QueueDoesNotExist`. */
  expiryOf(name: string): { expiresMs: number; expiresDead?: number } {
    if (!this.#catalog.has(name as TopicName)) throw noQueue()
    const dead = this.#deadMs(name, this.#settingsOf(name) ?? unset)
    return { expiresMs: this.retentionMs(name), ...(dead !== undefined && { expiresDead: dead }) }
  }

  retentionMs(name: string): number {
    return this.#rulesOf(name).expiresMs ?? 1_000 * Number(usualOf(name).MessageRetentionPeriod)
  }

  #rulesOf(name: string): Rules {
    return this.#catalog.rulesOf(name as TopicName) ?? {}
  }

  #deadMs(name: string, { redrive }: Settings): number | undefined {
    const deadLetter = redrive?.deadLetter
    if (deadLetter === undefined) return undefined
    // In a FIFO queue, a message's age is reset when it moves to the dead-letter queue. So add up the retention periods
    // of both queues.
    return this.retentionMs(deadLetter) + (isFifoName(name) ? this.retentionMs(name) : 0)
  }

  #settingsOf(name: string): Settings | undefined {
    const text = this.#registry.get(name as TopicName, settingsEntry)
    if (text === undefined) {
      this.#parsed.delete(name)
      return undefined
    }
    const known = this.#parsed.get(name)
    if (known?.text === text) return known.settings
    const saved: Settings = { ...unset, ...JSON.parse(text) }
    const Policy = withStatements(saved.attributes.Policy, saved.statements ?? {})
    // Normalise the attributes, because stored ones may be spelt as a client sent them.
    const attributes = withChanges(saved.attributes, { Policy })
    const settings = { ...saved, attributes, redrive: redrivePolicyOf(name, attributes.RedrivePolicy) }
    this.#parsed.set(name, { text, settings })
    return settings
  }

  #save(name: string, settings: Settings, changes: Attributes): Promise<void> {
    const own = this.#catalog.ownRulesOf(name as TopicName)
    const rules = { ...own, ...rulesOf(changes) }
    if (changes.MessageRetentionPeriod !== undefined) {
      const usualMs = limits.queueRetentionMs
      const [ms, beforeMs] = [rules.expiresMs ?? usualMs, settings.isNew ? undefined : (own?.expiresMs ?? usualMs)]
      rules.retention = changedRetention(own?.retention, { ms, beforeMs, now: Math.floor(settings.changedMs) })
    }
    return this.#catalog.declare(name as TopicName, rules, settingsEntry, JSON.stringify(settings))
  }

  async #exists(name: string): Promise<boolean> {
    if (!isTopicName(name) || isOwn(name)) return false
    // Fetch the latest registry entries first. This peer may have heard of a new queue, but not yet have received the
    // queue's attributes.
    if (!this.#handles.has(name) || !this.#catalog.has(name)) await this.#broker.view.lookUp()
    return this.#catalog.has(name)
  }

  async #checkPolicies(name: string, attributes: Attributes): Promise<void> {
    checkAllowPolicy(attributes.RedriveAllowPolicy)
    const text = attributes.RedrivePolicy
    const policy = redrivePolicyOf(name, text)
    if (policy === undefined) return
    const target = await this.get(policy.deadLetter).catch(expecting(isNoQueue))
    if (target === undefined) throw invalid('RedrivePolicy', text, 'Dead letter target does not exist.')
    if (target.isFifo !== isFifoName(name))
      throw invalid('RedrivePolicy', text, 'Dead-letter queue must be same type of queue as the source.')
    if (!allows(target.settings.attributes.RedriveAllowPolicy, name))
      throw invalid('RedrivePolicy', text, 'The RedriveAllowPolicy of the dead-letter queue does not allow this queue.')
  }

  /** A queue that another protocol has only declared gets its type from its name. */
  async #open(name: string): Promise<PolledQueue> {
    await this.#broker.createQueue(name as TopicName, isFifoName(name))
    const queue = polledQueueOf(this.#peer, name, {})
    await queue.open()
    return queue
  }

  async #configure(name: string, change: QueueRulesChange): Promise<void> {
    await polledQueueOf(this.#peer, name, {}).configure(change)
  }
}

/** Returns the settable attributes of a queue, including the defaults. */
export function attributesOf({ name, settings, rules }: SqsQueue): Attributes {
  return { ...usualOf(name), ...withRules(settings.attributes, rules) }
}

function coreOptionsOf(name: string, stored: Attributes): QueueRulesChange {
  const attributes = { ...usualOf(name), ...stored }
  const policy = redrivePolicyOf(name, attributes.RedrivePolicy)
  // If the queue has no redrive policy, its messages are redelivered until they expire. A policy is ignored if it names
  // the queue itself as the dead-letter queue.
  const { deadLetter, maxReceives = 0 } = (policy?.deadLetter === name ? undefined : policy) ?? {}
  return {
    keepInFlight: true,
    // The core's minimum visibility timeout is 100 ms.
    visibilityMs: Math.max(100, Number(attributes.VisibilityTimeout) * 1_000),
    maxReceives,
    ...(deadLetter !== undefined && { deadLetter }),
  }
}

function existsWithOther(attribute: string): SqsError {
  const sentence = `A queue already exists with the same name and a different value for attribute ${attribute}`
  return new SqsError('QueueNameExists', sentence)
}
