/**
 * The queues of all vhosts. Durable ones are in the core, and what only AMQP knows of them in the registry. All others
 * are in the memory of the peer that declared them, where all peers can use them.
 */
import { z } from 'zod'
import type { TopicName } from '../../types.ts'
import type { Broker, QueueRegistry, SharedQueue, TemporaryQueue, TemporaryQueues } from '../contract.ts'
import {
  checkArguments,
  coreOptionsOf,
  deadLetterQueue,
  deadLetterRouteOf,
  isKnownArgument,
  isPlain,
  memoryOptionsOf,
} from './arguments.ts'
import { CoreQueue } from './core-queue.ts'
import type { DeadLetters } from './dead-letters.ts'
import { AmqpError } from './errors.ts'
import type { FieldValue } from './field-table.ts'
import { MemoryQueue } from './memory-queue.ts'
import { amqpNameOf, coreNameOf, replyTo } from './names.ts'
import type { AmqpQueue, QueueSettings } from './queue.ts'

export const settingsEntry = 'amqp'
/** How long a queue without settings counts as existing, and how long one counts as missing. */
const knownMs = 5_000
const missingMs = 1_000
const missingMax = 1_000

interface Known {
  queue: CoreQueue
  /** The text of its settings. Undefined if a program made the queue without AMQP. */
  text: string | undefined
  checkedAt: number
}

export interface QueuesOptions {
  broker: Broker
  registry: QueueRegistry
  temporary: TemporaryQueues
  /** Gets the dead letters of queues in memory. */
  onDead: DeadLetters['onDead']
  /** Some queue has dead letters that wait in the core for their exchange. */
  onForwarding(): void
}

const storedSettings = z.looseObject({
  durable: z.boolean(),
  exclusive: z.boolean(),
  autoDelete: z.boolean(),
  arguments: z.record(z.string(), z.unknown()),
})

export class Queues {
  readonly #options: QueuesOptions
  readonly #broker: Broker
  readonly #registry: QueueRegistry
  readonly #temporary: TemporaryQueues
  readonly #inCore = new Map<TopicName, Known>()
  readonly #missing = new Map<TopicName, number>()
  readonly #inMemory = new Map<string, MemoryQueue>()

  constructor(options: QueuesOptions) {
    this.#options = options
    this.#broker = options.broker
    this.#registry = options.registry
    this.#temporary = options.temporary
    options.registry.expect(settingsEntry, storedSettings)
  }

  /** Undefined if there is none. Throws `AmqpError` if it belongs to another connection than `user`. */
  find(core: TopicName, user: object): AmqpQueue | undefined | Promise<AmqpQueue | undefined> {
    const shared = this.#temporary.open(core)
    if (shared === undefined) {
      this.#inMemory.delete(core)
      return this.#findInCore(core)
    }
    const queue = this.#know(shared)
    if (queue.settings?.exclusive && queue.owner !== user) throw locked(queue.name)
    return queue
  }

  /** Whether the core has the queue. */
  isInCore(core: TopicName): boolean | Promise<boolean> {
    if (this.settingsOf(core) !== undefined) return true
    if (this.#temporary.open(core) !== undefined) return false
    const found = this.#findInCore(core)
    return found instanceof Promise ? found.then((queue) => queue !== undefined) : found !== undefined
  }

  /** False if a queue of the core is too long and refuses messages. */
  async hasRoom(core: TopicName): Promise<boolean> {
    return (await (await this.#findInCore(core))?.hasRoom()) ?? true
  }

  /** How a queue of the core was declared. */
  settingsOf(core: TopicName): QueueSettings | undefined {
    const text = this.#registry.get(core, settingsEntry)
    return text === undefined ? undefined : this.#knowCore(core, text).settings
  }

  readonly #isPlain = (core: TopicName) => {
    const text = this.#registry.get(core, settingsEntry)
    return text !== undefined && isPlain(JSON.parse(text))
  }

  #findInCore(core: TopicName): CoreQueue | undefined | Promise<CoreQueue | undefined> {
    const text = this.#registry.get(core, settingsEntry)
    if (text !== undefined) return this.#knowCore(core, text)
    const known = this.#inCore.get(core)
    const now = Date.now()
    if (known !== undefined && known.text === undefined && now - known.checkedAt < knownMs) return known.queue
    if (this.#registry.isDeleted(core) || now - (this.#missing.get(core) ?? 0) < missingMs) return undefined
    return this.#findUsed(core)
  }

  /** A queue that a program made without AMQP. */
  async #findUsed(core: TopicName): Promise<CoreQueue | undefined> {
    const isUsed = (await this.#broker.peer.queues()).some(({ name }) => name === core)
    if (isUsed) return this.#knowCore(core, undefined)
    this.#inCore.delete(core)
    if (this.#missing.size >= missingMax) this.#missing.clear()
    this.#missing.set(core, Date.now())
    return undefined
  }

  #knowCore(core: TopicName, text: string | undefined): CoreQueue {
    const known = this.#inCore.get(core)
    if (known !== undefined && known.text === text) {
      known.checkedAt = Date.now()
      return known.queue
    }
    // The timer of a deleted queue would delete its successor.
    known?.queue.cancelExpiry()
    const settings: QueueSettings | undefined = text === undefined ? undefined : JSON.parse(text)
    const options = settings === undefined ? {} : coreOptionsOf(core, settings, this.#isPlain)
    if (options.deadLetter === deadLetterQueue) this.#options.onForwarding()
    const queue = new CoreQueue({ broker: this.#broker, name: amqpNameOf(core), core, settings, options })
    this.#inCore.set(core, { queue, text, checkedAt: Date.now() })
    return queue
  }

  #know(shared: SharedQueue, owner?: object): MemoryQueue {
    const known = this.#inMemory.get(shared.name)
    // One of another peer is opened anew each time, unless somebody consumes from it.
    if (known !== undefined && (known.is(shared) || known.consumers.size > 0)) return known
    const settings = settingsIn(shared.about)
    const queue = new MemoryQueue({ name: amqpNameOf(shared.name), queue: shared, settings, owner })
    this.#inMemory.set(shared.name, queue)
    return queue
  }

  /** Creates the queue if there is none. Rejects with `AmqpError` if it has other settings. */
  async declare(
    vhost: string,
    name: string,
    settings: QueueSettings,
    user: object,
  ): Promise<{ queue: AmqpQueue; isNew: boolean }> {
    const found = name === '' ? undefined : await this.find(coreNameOf(vhost, name), user)
    if (found !== undefined) {
      checkSame(found, settings, vhost)
      found.onUsed()
      return { queue: found, isNew: false }
    }
    const isInMemory = settings.exclusive || !settings.durable
    checkArguments(settings.arguments, name, vhost)
    const queue = isInMemory
      ? await this.#createInMemory(vhost, name, settings, user)
      : await this.#createInCore(vhost, name, settings)
    queue.onUsed()
    return { queue, isNew: true }
  }

  async #createInMemory(
    vhost: string,
    name: string,
    settings: QueueSettings,
    user: object,
    prefix = serverNamePrefix,
  ): Promise<MemoryQueue> {
    const core = name === '' ? undefined : coreNameOf(vhost, name)
    const queue: TemporaryQueue | undefined = await this.#temporary.declare(core, {
      // The end of such a name tells other peers where the queue is.
      prefix: coreNameOf(vhost, prefix),
      about: textOf(settings),
      ...memoryOptionsOf(settings),
      onDead: (message, reason) => this.#options.onDead(queue?.name ?? name, settings, message, reason),
    })
    if (queue === undefined) throw locked(name)
    return this.#know(queue, settings.exclusive ? user : undefined)
  }

  async #createInCore(vhost: string, name: string, settings: QueueSettings): Promise<CoreQueue> {
    const core = coreNameOf(vhost, name === '' ? `${serverNamePrefix}${crypto.randomUUID()}` : name)
    // The time tells the queue from an earlier one of the same name, which peers may still have open.
    const text = JSON.stringify({ ...JSON.parse(textOf(settings)), createdMs: Date.now() })
    await this.#registry.set(core, settingsEntry, text)
    this.#missing.delete(core)
    const queue = this.#knowCore(core, text)
    // A peer that has the queue open finds its expired messages in time.
    if (deadLetterRouteOf(settings) !== undefined) await queue.open()
    return queue
  }

  /** A queue for direct replies, which nobody has to declare. */
  createReplies(vhost: string, user: object): Promise<AmqpQueue> {
    const settings = { durable: false, exclusive: true, autoDelete: false, arguments: {} }
    return this.#createInMemory(vhost, '', settings, user, `${replyTo}-`)
  }

  /** Forgets queues that were deleted, on any peer and by any protocol. Call this every few seconds. */
  forgetDeleted(): void {
    for (const [core, { queue, text }] of this.#inCore) {
      const isDeleted =
        this.#registry.isDeleted(core) || (text !== undefined && this.#registry.get(core, settingsEntry) === undefined)
      if (!isDeleted || queue.consumers.size > 0) continue
      queue.cancelExpiry()
      this.#inCore.delete(core)
    }
    for (const [name, queue] of this.#inMemory) {
      const shared = queue.consumers.size > 0 ? undefined : this.#temporary.open(name)
      if (queue.consumers.size === 0 && (shared === undefined || !queue.is(shared))) this.#inMemory.delete(name)
    }
  }

  /** A connection has ended. */
  async deleteThoseOf(owner: object): Promise<void> {
    for (const [name, queue] of [...this.#inMemory]) {
      if (queue.owner !== owner) continue
      this.#inMemory.delete(name)
      await queue.delete()
    }
  }
}

const serverNamePrefix = 'amq.gen-'

const textOf = (value: QueueSettings | FieldValue | undefined) =>
  JSON.stringify(value, (_, each) => (typeof each === 'bigint' ? String(each) : each))

function locked(name: string): AmqpError {
  const sentence = `cannot obtain exclusive access to locked queue '${name}': it belongs to another connection`
  return new AmqpError('RESOURCE_LOCKED', sentence)
}

/** A queue of another protocol has whatever settings are asked for. */
function checkSame({ name, settings: has }: AmqpQueue, asked: QueueSettings, vhost: string): void {
  if (has === undefined) return
  const refuse = (argument: string, received: unknown, current: unknown) => {
    const shown = (value: unknown) => (value === undefined ? 'none' : `'${value}'`)
    const sentence = `inequivalent arg '${argument}' for queue '${name}' in vhost '${vhost}': received ${shown(received)} but current is ${shown(current)}`
    return new AmqpError('PRECONDITION_FAILED', sentence)
  }
  if (has.exclusive !== asked.exclusive) throw locked(name)
  if (has.durable !== asked.durable) throw refuse('durable', asked.durable, has.durable)
  if (has.autoDelete !== asked.autoDelete) throw refuse('auto_delete', asked.autoDelete, has.autoDelete)
  const usual: QueueSettings['arguments'] = { 'x-queue-type': 'classic' }
  for (const argument of new Set([...Object.keys(has.arguments), ...Object.keys(asked.arguments)])) {
    if (!isKnownArgument(argument)) continue
    const [received, current] = [asked, has].map((settings) => settings.arguments[argument] ?? usual[argument])
    if (textOf(received) !== textOf(current)) throw refuse(argument, received, current)
  }
}

/** Undefined for a queue that has no settings, or malformed ones. */
function settingsIn(about: string): QueueSettings | undefined {
  try {
    return storedSettings.parse(JSON.parse(about)) as QueueSettings
  } catch {
    return undefined
  }
}
