/** Finds and declares durable and temporary queues for one client. Calls reject with `BrokerError`. */
import assert from 'node:assert/strict'
import { z } from 'zod'
import { sleep } from '../base/async.ts'
import { isError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'
import { awaitedElsewhere } from '../base/tasks.ts'
import type { TopicName } from '../base/types.ts'
import { nameOf, namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import { parseValue } from '../cluster/registry/kind.ts'
import { deadLetterRouteOf, type Rules } from '../messaging/lending/rules.ts'
import type { TemporaryQueue } from '../messaging/queue/temporary/queue.ts'
import type { TemporaryOptions } from '../messaging/queue/temporary/queues.ts'
import type { SharedQueue } from '../messaging/queue/temporary/shared-queue.ts'
import { DurableQueue } from './durable-queue.ts'
import { defaultExchangeName, Guard, requireForwarding, requireQueueQuota } from './guard.ts'
import type { BrokerParts } from './parts.ts'
import { anybody } from './permissions.ts'
import { BrokerQueue } from './queue.ts'
import { TemporaryQueueEngine } from './temporary-queue.ts'

export { changedRetention } from '../messaging/lending/retention.ts'
export type { Rules }

export interface Declaration {
  /** An `exclusive` queue is a temporary queue that only this client may use. It is deleted when the client leaves. */
  readonly kind: 'durable' | 'temporary' | 'exclusive'
  readonly rules: Rules
  readonly protocol: string
  /** Protocol-specific settings that the gateway can read back later. They must be serialisable as a JSON object. */
  readonly settings: object
  /** Set this if the protocol, not the client, chooses where dead letters go. The client then needs no rights there. */
  readonly hasFixedDeadLetter?: boolean
}

/** The state that all scopes of a peer share. */
export interface SharedCatalogState {
  /** For each queue name, the most recent declaration that is in progress. The next declaration waits for it. */
  readonly declaring: Map<TopicName, Promise<unknown>>
  /** The queues that are being created. They already count towards the quota. */
  readonly making: Set<TopicName>
  readonly owners: WeakMap<SharedQueue, QueueCatalog>
}

export interface Declared {
  readonly queue: BrokerQueue
  /** False if the queue already existed. It then keeps its existing rules and settings. */
  readonly isNew: boolean
}

/** Matches the settings of an exclusive queue. The core reads no other field of a temporary queue's settings. */
const exclusiveMark = z.object({ exclusive: z.literal(true) })
/**
 * The interval between attempts to declare a queue while its name is still taken, for example by the registry entry of
 * a deleted temporary queue.
 */
const lookMs = 20

export class QueueCatalog {
  readonly #parts: BrokerParts
  readonly #guard: Guard
  readonly #shared: SharedCatalogState
  readonly #own = new Set<TemporaryQueue>()
  /** When `#own` grows beyond this size, the queues that have been deleted are removed from it. */
  #ownMax = 100
  #hasEnded = false
  #unguarded: QueueCatalog | undefined

  constructor(parts: BrokerParts, guard: Guard, shared: SharedCatalogState) {
    this.#parts = parts
    this.#guard = guard
    this.#shared = shared
  }

  /** Returns the sorted names of the durable queues in this namespace. */
  async names(): Promise<string[]> {
    const { catalog } = this.#parts.queues.rules
    await this.#parts.view.refresh()
    return catalog
      .names()
      .filter((stored) => namespaceOf(stored) === this.#guard.namespace)
      .map((stored) => catalog.nameOf(stored))
      .sort()
  }

  /**
   * Returns the queue, or undefined if it does not exist. If a peer is deciding whether to delete the queue, waits for
   * that decision.
   */
  async find(name: string): Promise<BrokerQueue | undefined> {
    const stored = storedNameOf(this.#guard.namespace, name)
    if (stored === undefined) return undefined
    const found = await this.#find(name, stored)
    if (found !== undefined) return found
    await this.#parts.view.lookUp()
    return this.#find(name, stored)
  }

  /**
   * Creates the queue unless it exists. A declaration counts as use for the rule `unusedMs`. Besides `BrokerError`, can
   * reject with `RegistryFull` or `QueueFull`.
   */
  async declare(name: string, declaration: Declaration): Promise<Declared> {
    const stored = this.#guard.storedName('queue', name)
    this.#requireRights(name, declaration)
    return this.#declareInTurn(name, stored, declaration)
  }

  /** The same catalog without permission checks, for queues that the gateway names and protects itself. */
  get unguarded(): QueueCatalog {
    this.#unguarded ??= new QueueCatalog(this.#parts, new Guard(anybody, this.#guard.namespace), this.#shared)
    return this.#unguarded
  }

  /**
   * Creates an exclusive queue with a name that no other client can choose. The queue replaces a leftover from the
   * client's previous connection, on any peer.
   */
  async declareUnique(name: string, declaration: Omit<Declaration, 'kind'>): Promise<BrokerQueue> {
    const stored = this.#guard.storedName('queue', name)
    this.#requireRights(name, declaration)
    requireQueueQuota(this.#parts, this.#guard, name, this.#shared.making)
    const rules = { ...declaration.rules, name }
    const queue = await this.#createTemporary(stored, { ...declaration, rules, kind: 'exclusive' }, { isUnique: true })
    assert(queue !== undefined)
    return this.#temporaryQueue(name, queue)
  }

  /**
   * Passes the settings of this namespace's temporary queues to `listener`: first those that exist, and then each one
   * that appears or disappears on any peer. Queues with generated names are left out. Returns a function that stops it.
   */
  watchTemporary(listener: (settings: string, exists: boolean) => void): () => void {
    return this.#parts.temporary.announcements.watch((stored, about, exists) => {
      if (namespaceOf(stored) === this.#guard.namespace) listener(about, exists)
    })
  }

  /** Whether this peer knows of such a queue. Unlike `find`, this asks no other peer. */
  knows(name: string): boolean {
    const stored = storedNameOf(this.#guard.namespace, name)
    return stored !== undefined && (this.#parts.queues.rules.catalog.has(stored) || this.#parts.temporary.has(stored))
  }

  /** Returns the settings of a temporary queue with a chosen name, without asking its peer. */
  temporarySettings(name: string): string | undefined {
    const stored = storedNameOf(this.#guard.namespace, name)
    return stored && this.#parts.temporary.open(stored)?.about
  }

  /** A number that changes whenever a durable queue is declared or deleted. */
  get changes(): number {
    return this.#parts.queues.rules.catalog.changes
  }

  async #declareInTurn(name: string, stored: TopicName, declaration: Declaration): Promise<Declared> {
    const { declaring } = this.#shared
    const named = nameOf(stored) === name ? declaration : { ...declaration, rules: { ...declaration.rules, name } }
    const declare = () => this.#declare(name, stored, named)
    const declared = declaring.get(stored)?.catch(awaitedElsewhere).then(declare) ?? declare()
    declaring.set(stored, declared)
    try {
      return await declared
    } finally {
      if (declaring.get(stored) === declared) declaring.delete(stored)
    }
  }

  /**
   * Creates a temporary queue with a generated name that begins with `prefix`. The name itself tells other peers where
   * the queue is, so they need no lookup.
   */
  async generate(prefix: string, declaration: Declaration, options = { needsRight: true }): Promise<BrokerQueue> {
    if (options.needsRight) {
      this.#requireRights(prefix, declaration)
      requireQueueQuota(this.#parts, this.#guard, prefix, this.#shared.making)
    }
    const queue = await this.#createTemporary(undefined, declaration, {
      prefix: this.#guard.storedName('queue', prefix),
    })
    assert(queue !== undefined)
    return this.#temporaryQueue(
      nameOf(queue.name),
      queue,
      options.needsRight ? this.#guard : new Guard(anybody, this.#guard.namespace),
    )
  }

  /** Deletes the client's exclusive queues. A queue that is still being declared is deleted as soon as it exists. */
  deleteOwn(): void {
    this.#hasEnded = true
    for (const queue of this.#own) queue.delete()
    this.#own.clear()
    this.#unguarded?.deleteOwn()
  }

  #requireRights(name: string, { rules, hasFixedDeadLetter }: Omit<Declaration, 'kind'>): void {
    this.#guard.require('configure', 'queue', name)
    const route = deadLetterRouteOf(rules)
    if (route === undefined || hasFixedDeadLetter) return
    if (!this.#guard.mayRedirect(name)) throw this.#guard.denial('read', 'queue', name)
    if (route.exchange === undefined) this.#guard.require('write', 'exchange', defaultExchangeName)
    else requireForwarding(this.#parts, this.#guard, this.#parts.routing.nameOf(route.exchange), route.route)
  }

  async #find(name: string, stored: TopicName): Promise<BrokerQueue | undefined> {
    const { catalog, usage } = this.#parts.queues.rules
    const shared = catalog.isDeclared(stored) ? undefined : await this.#findTemporary(stored)
    if (shared !== undefined) return this.#temporaryQueue(name, shared)
    await this.#parts.queues.rules.deriver.derive(stored)
    await usage.decided(stored)
    return catalog.has(stored) ? this.#durableQueue(stored) : undefined
  }

  /**
   * Finds a temporary queue, and asks the peer that hosts it whether it still exists. Our copy of the registry may not
   * show a recent deletion yet.
   */
  async #findTemporary(stored: TopicName): Promise<SharedQueue | undefined> {
    const shared = this.#parts.temporary.open(stored)
    try {
      await shared?.counts()
      return shared
    } catch (error) {
      if (isError(error, 'TopicDeleted')) return undefined
      throw error
    }
  }

  async #declare(name: string, stored: TopicName, declaration: Declaration): Promise<Declared> {
    const { clock, queues, view } = this.#parts
    for (const end = clock.now() + limits.requestMs; clock.now() < end; ) {
      // A queue that only this peer knows must reach a majority before its declaration is confirmed.
      const found = await (view.current()?.then(() => this.#find(name, stored)) ?? this.find(name))
      // Start again if a peer has begun to decide whether to delete the queue since we looked it up.
      if (queues.rules.usage.decided(stored) !== undefined) continue
      found?.touch()
      const isUnfinished = declaration.kind === 'durable' && queues.rules.catalog.awaitsSettings(stored)
      if (found !== undefined && !isUnfinished) return { queue: found, isNew: false }
      const queue = await this.#create(name, stored, declaration)
      if (queue !== undefined) return { queue, isNew: true }
      // The winner's queue exists, however long the race has taken.
      if (declaration.kind === 'durable') return this.#declare(name, stored, declaration)
      await sleep(clock, lookMs)
    }
    throw this.#guard.refusal('locked', 'queue', name)
  }

  /** Creates the queue. Resolves with undefined if another peer has taken the name in the meantime. */
  async #create(name: string, stored: TopicName, declaration: Declaration): Promise<BrokerQueue | undefined> {
    const { making } = this.#shared
    requireQueueQuota(this.#parts, this.#guard, name, making)
    making.add(stored)
    try {
      if (declaration.kind === 'durable') return await this.#createDurable(stored, declaration)
      const queue = await this.#createTemporary(stored, declaration)
      return queue && this.#temporaryQueue(name, queue)
    } finally {
      making.delete(stored)
    }
  }

  async #createDurable(stored: TopicName, declaration: Declaration): Promise<BrokerQueue | undefined> {
    const { rules, protocol, settings } = declaration
    const { catalog, usage } = this.#parts.queues.rules
    const storeSettings = () => catalog.declare(stored, rules, protocol, JSON.stringify(settings))
    if (!(await this.#parts.queues.declare(stored, { declaredBy: protocol }, storeSettings))) return undefined
    usage.touch(stored)
    return this.#durableQueue(stored)
  }

  /** Resolves with undefined if another peer has taken the name in the meantime. */
  async #createTemporary(
    stored: TopicName | undefined,
    { kind, rules, settings }: Declaration,
    options: Pick<TemporaryOptions, 'prefix' | 'isUnique'> = {},
  ): Promise<TemporaryQueue | undefined> {
    const isExclusive = kind === 'exclusive'
    const about = JSON.stringify({ ...settings, exclusive: isExclusive })
    const queue = await this.#parts.temporary.declare(stored, { ...options, rules, about, isExclusive })
    if (queue !== undefined && isExclusive) this.#takeOwnership(queue)
    return queue
  }

  #takeOwnership(queue: TemporaryQueue): void {
    this.#shared.owners.set(queue, this)
    this.#own.add(queue)
    if (this.#hasEnded) this.deleteOwn()
    if (this.#own.size <= this.#ownMax) return
    for (const each of this.#own) if (each.isDeleted) this.#own.delete(each)
    this.#ownMax = Math.max(this.#ownMax, 2 * this.#own.size)
  }

  #durableQueue(stored: TopicName): BrokerQueue {
    const engine = new DurableQueue(this.#parts, stored)
    return new BrokerQueue(this.#parts, this.#guard, {
      name: this.#parts.queues.rules.catalog.nameOf(stored),
      engine,
      isLocked: false,
    })
  }

  #temporaryQueue(name: string, queue: SharedQueue, guard = this.#guard): BrokerQueue {
    const engine = new TemporaryQueueEngine(queue, this.#parts.clock)
    const isLocked = this.#shared.owners.get(queue) !== this && parseValue(exclusiveMark, queue.about) !== undefined
    return new BrokerQueue(this.#parts, guard, { name, engine, isLocked })
  }
}
