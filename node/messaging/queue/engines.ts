/**
 * Decides which engine a new queue gets, and keeps the settings of the queues that are on a log. See
 * docs/internals/queues.md, "Choosing the engine".
 */

import { GrapevineError } from '../../base/errors.ts'
import { Listeners } from '../../base/listeners.ts'
import { awaitedElsewhere } from '../../base/tasks.ts'
import type { GroupSettings, QueueEngineName, TopicName } from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import { jsonOf } from '../../base/wire/json.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { forwardingQueue, namespaceOf } from '../../base/wire/namespace.ts'
import { commandText } from '../../base/wire/shell.ts'
import { type EntryKind, invalidValue } from '../../cluster/registry/kind.ts'
import { type GroupChange, requestedChanges } from '../group/settings.ts'
import { type Codec, codecOf } from '../topic/codec.ts'
import type { SchemaGate } from '../topic/schema-gate.ts'
import type { Sender } from '../topic/sender.ts'
import type { LogEngine } from './backend.ts'
import type { Catalog } from './catalog.ts'
import type { Queues, QueuesOptions } from './queues.ts'
import { groupSettingsOf } from './rules.ts'
import { defaultSettingsOf } from './settings.ts'

const prefix = 'queue-engine/'
/** A queue needs a majority only if the majority can spare a member. */
const membersMin = 3

export const queueEngineKind: EntryKind = {
  prefix,
  isRemoval: (value) => value === '',
  problemOf: (_, value) => (['', 'log', 'classic'].includes(value) ? undefined : invalidValue),
}

export interface Wanted {
  readonly engine?: QueueEngineName | undefined
  readonly isFifo?: boolean
  /** Set for an AMQP quorum queue and for an SQS FIFO queue. */
  readonly isStrict?: boolean | undefined
}

export class Engines {
  readonly #options: QueuesOptions
  readonly #queues: Queues
  /** The latest creation or change of each queue that is still being stored. */
  readonly #pending = new Map<TopicName, Promise<void>>()
  readonly moveListeners = new Listeners<TopicName>()
  readonly #settings = new Map<TopicName, GroupSettings>()
  /** Caches the parsed AMQP declarations, because each confirmation asks for its queue's type. */
  readonly #declared = new Map<TopicName, { text: string; type: unknown }>()

  constructor(queues: Queues, options: QueuesOptions) {
    this.#queues = queues
    this.#options = options
  }

  get logs(): LogEngine {
    return this.#options.logEngine()
  }

  get #catalog(): Catalog {
    return this.#queues.rules.catalog
  }

  defaultOf(namespace: string): QueueEngineName | undefined {
    const value = this.#options.registry.get(prefix + encodeURIComponent(namespace))?.value
    return value === 'log' || value === 'classic' ? value : undefined
  }

  async setDefault(namespace: string, engine: QueueEngineName | undefined): Promise<void> {
    const { registry, tell, view } = this.#options
    await view.current()
    if (engine !== this.defaultOf(namespace))
      await tell(await registry.put(prefix + encodeURIComponent(namespace), engine ?? ''))
  }

  /** The sender chooses the engine for each message, because a queue can move to a log at any time. */
  senderTo<T = Uint8Array>(name: TopicName, codec: Codec = codecOf('bytes'), gate?: SchemaGate): Sender<T> {
    const { topics } = this.#options
    return topics.sender(name, codec, () => this.logs.open(name)?.writer ?? topics.publishers.of(name).publisher, gate)
  }

  isQuorum(name: TopicName): boolean {
    const text = this.#catalog.settingsOf(name, 'amqp')
    if (text === undefined) return false
    if (this.#declared.get(name)?.text !== text)
      this.#declared.set(name, { text, type: Object(jsonOf(text)).arguments?.['x-queue-type'] })
    return this.#declared.get(name)?.type === 'quorum'
  }

  /** Whether this is a quorum queue or an SQS FIFO queue that would be on a log if it were created now. */
  shouldMigrate(name: TopicName): boolean {
    if (this.#options.members.expectedDisks < membersMin || this.logs.has(name)) return false
    const isFifo = name.endsWith('.fifo') && this.#catalog.settingsOf(name, 'sqs') !== undefined
    return (this.isQuorum(name) || isFifo) && this.defaultOf(namespaceOf(name)) !== 'classic'
  }

  /** Whether a log must be created before the queue is used. */
  needsLog(name: TopicName, { engine, isStrict }: Wanted): boolean {
    const { members } = this.#options
    if (this.logs.has(name)) return false
    if (engine !== undefined) return engine === 'log'
    const usual = this.defaultOf(namespaceOf(name)) ?? (isStrict && members.expectedDisks >= membersMin && 'log')
    return usual === 'log' && name !== forwardingQueue && !this.#catalog.has(name)
  }

  /** Call this before a gateway declares a new queue. Rejects with `NoMajority`. */
  async prepare(name: TopicName, wanted: Wanted): Promise<void> {
    if (this.needsLog(name, wanted)) await this.logs.create(name, { isFifo: wanted.isFifo === true, wasClassic: false })
  }

  /** Creates a queue on a log for an application. Rejects with `InvalidOption` or `NoMajority`. */
  create(name: TopicName, wanted: Wanted, asked: GroupChange): Promise<void> {
    return this.inTurn(name, async () => {
      await (this.#options.view.current() ?? this.#options.refreshRegistry())
      if (!this.needsLog(name, wanted)) return
      if (this.#catalog.has(name))
        throw invalidOption(
          'engine',
          `is log, but ${name} is a classic queue: run ${commandText('queue migrate', [name])}`,
        )
      await this.prepare(name, wanted)
      await this.#catalog.changeOptions(name, asked)
    })
  }

  /** Gives a classic queue its log, whose leader then fetches the messages. */
  async migrate(name: TopicName, settings: GroupSettings): Promise<void> {
    const { members } = this.#options
    const missing = members.entries.peers().filter((peer) => !members.cardOf(peer) || members.isUnreachable(peer))
    if (missing.length > 0) {
      const message = `queue ${name} cannot be migrated while ${missing.join(', ')} may have some of its messages. Start or remove the missing peers`
      throw new GrapevineError('NoMajority', message, { log: name, partition: 0, missing })
    }
    const byRules = groupSettingsOf(name, (queue) => this.#catalog.rulesOf(queue))
    const own = Object.entries(requestedChanges(settings, settings)).filter(([setting]) => !(setting in byRules))
    await this.#catalog.changeOptions(name, Object.fromEntries(own))
    await this.logs.create(name, { isFifo: settings.type === 'key-shared', wasClassic: true })
  }

  pending(name: TopicName): Promise<void> | undefined {
    return this.#pending.get(name)
  }

  /** Runs `step` after the queue's earlier steps. The calls of the queue wait for it, and fail with it. */
  inTurn(name: TopicName, step: () => Promise<void>): Promise<void> {
    const running = (this.#pending.get(name)?.then(step, step) ?? step()).finally(() => {
      if (this.#pending.get(name) === running) this.#pending.delete(name)
    })
    this.#pending.set(name, running)
    running.catch(awaitedElsewhere)
    return running
  }

  /** Returns the settings of a queue on a log. Rules take precedence over the options of applications. */
  settingsOf(name: TopicName, isFifo: boolean): GroupSettings {
    return getOrAdd(this.#settings, name, () => ({
      ...defaultSettingsOf(name),
      ...this.#catalog.optionsOf(name),
      ...groupSettingsOf(name, (queue) => this.#catalog.rulesOf(queue)),
      type: isFifo ? 'key-shared' : 'shared',
      engine: 'log',
    }))
  }

  /** Call this when a queue's rules or options have changed, or when the queue was deleted. */
  onChanged(name: TopicName): void {
    this.#settings.delete(name)
    this.#declared.delete(name)
  }

  onMoved(name: TopicName): void {
    this.onChanged(name)
    this.moveListeners.call(name)
  }
}
