/**
 * Manages the temporary queues of this peer, and gives access to the temporary queues of other peers. See
 * docs/internals/queues.md.
 */

import { GrapevineError, isError } from '../../../base/errors.ts'
import { limits } from '../../../base/limits.ts'
import type { TypedBindOptions } from '../../../base/message/properties.ts'
import type { Timer } from '../../../base/ports.ts'
import { diskErrors, operatingErrors, sendErrors } from '../../../base/tasks.ts'
import type { DeadReason, PeerId, PublishOptions } from '../../../base/types.ts'
import { invalidOption } from '../../../base/validate.ts'
import { shown } from '../../../base/wire/given.ts'
import type { Entry } from '../../../cluster/registry/entry.ts'
import type { Registry, RegistrySync } from '../../../cluster/registry/registry.ts'
import { noRules, type Rules } from '../../lending/rules.ts'
import type { OnLimit } from '../../topic/stall-alerts.ts'
import type { NameRace } from '../name-race.ts'
import type { RuleKeepingOptions } from '../rule-keeping.ts'
import { Announcements } from './announcements.ts'
import { SharedMemory } from './memory.ts'
import type { PeerMessage, QueueReply, QueueRequest } from './message.ts'
import { TemporaryQueue } from './queue.ts'
import { QueueServer } from './queue-server.ts'
import { Receipts } from './receipts.ts'
import { type OnReply, RemoteQueue } from './remote-queue.ts'
import type { SharedQueue, TemporaryMessage, TemporarySendOptions } from './shared-queue.ts'
import { QueueTransport, type QueueTransportOptions } from './transport.ts'

/** The operations on bindings. They are injected, because importing the exchange module would create a cycle. */
export interface TemporaryBindings {
  bind(queue: TemporaryQueue, exchange: string, options?: TypedBindOptions): Promise<void>
  unbind(queue: TemporaryQueue, exchange: string, options?: TypedBindOptions): Promise<void>
  /**
   * Returns this peer's queues that have a given binding. `target` is the binding's id, as it appears in messages from
   * other peers.
   */
  boundTo(target: string): Iterable<TemporaryQueue>
  onDeleted(queue: TemporaryQueue): void
}

export interface TemporaryQueuesOptions
  extends Omit<QueueTransportOptions, 'onMessage'>,
    Pick<RegistrySync, 'tell'>,
    Pick<RuleKeepingOptions, 'random' | 'policies'> {
  registry: Registry
  race: NameRace
  bindings: TemporaryBindings
  onLimit: OnLimit
  onDead(queue: string, rules: Rules, message: TemporaryMessage, reason: DeadReason): void
  /**
   * Returns the number that identifies a peer's current process. The number changes with each restart. `peer` may be
   * this peer itself.
   */
  runOf(peer: PeerId): number | undefined
  /** Whether the peer has a presence card. Only such a peer confirms our messages with receipts. */
  isPresent(peer: PeerId): boolean
}

export interface TemporaryOptions {
  rules?: Rules
  /** Protocol-specific settings, which the queue stores without interpreting them. Other peers can read them. */
  about?: string
  /** The prefix of a generated name. */
  prefix?: string
  /**
   * If true, only one client may use the queue. An exclusive queue is also never merged. Non-exclusive queues are
   * merged if both sides of a network partition have declared the same name.
   */
  isExclusive?: boolean
  /**
   * Set this if no other client can choose the same name. Peers then need not compete for the name. An existing queue
   * with the name is a leftover from the client's previous connection, and the new queue replaces it.
   */
  isUnique?: boolean | undefined
}

type SendingOptions = TemporarySendOptions & PublishOptions & Pick<PeerMessage, 'except'>

/** The location of a queue: the peer that has it, and the id (`target`) by which messages address it on that peer. */
interface Place {
  peer: PeerId
  target: string
  about: string
}

/**
 * The prefix of the registry entries for temporary queues. A queue has an entry only if an application chose its name.
 * The entry's value is `ID SETTINGS`: the queue's id on its peer, and the protocol-specific settings. The value is
 * empty once the queue is deleted.
 */
export const temporaryEntries = 'temporary/'
/** Matches a generated queue name, which ends with the id of its peer and 16 random hex digits. */
const generatedName = /(12D3KooW[1-9A-HJ-NP-Za-km-z]{44})[0-9a-f]{16}$/
/** The memory used by an empty queue, including its names. */
const queueBytes = 2_048
const unansweredRequests: readonly QueueRequest['do'][] = ['settle', 'credit', 'end']

export class TemporaryQueues {
  readonly announcements: Announcements
  readonly #options: TemporaryQueuesOptions
  readonly #transport: QueueTransport
  readonly #server: QueueServer
  /** The consumers and requests that await replies from other peers, keyed by id. */
  readonly #listeners = new Map<string, { peer: PeerId; run: number | undefined; onReply: OnReply }>()
  /**
   * A timer for each peer that may have restarted. We suspect a restart when a peer's request and its presence card
   * have different `run` numbers. We cannot tell at once which number is current, so we check again when the timer
   * fires.
   */
  readonly #runChecks = new Map<PeerId, Timer>()
  readonly #byName = new Map<string, TemporaryQueue>()
  readonly #byTarget = new Map<string, TemporaryQueue>()
  /**
   * Maps the name of a queue on this peer to the queue's id. Exclusive queues and queues with generated names are
   * omitted.
   */
  readonly #sharedIds = new Map<string, string>()
  /** The queues that were declared with `isUnique`. */
  readonly #unique = new WeakSet<TemporaryQueue>()
  readonly #memory: SharedMemory
  readonly #receipts: Receipts
  readonly #withdrawing = new Set<Promise<void>>()

  constructor(options: TemporaryQueuesOptions) {
    this.#options = options
    this.announcements = new Announcements({
      names: () => this.#chosenNames(),
      aboutOf: (name) => {
        const place = this.#placeOf(name)
        return place?.peer === options.me ? this.#byTarget.get(place.target)?.about : place?.about
      },
    })
    this.#memory = new SharedMemory(options.onLimit)
    this.#transport = new QueueTransport({ ...options, onMessage: (...message) => this.#onMessage(...message) })
    this.#receipts = new Receipts({ ...options, reply: (to, reply) => this.#sendControl(to, reply) })
    this.#server = new QueueServer({
      queueOf: (target) => this.#byTarget.get(target),
      reply: (to, reply, message) => this.#sendControl(to, reply, message),
    })
  }

  /**
   * Creates a queue on this peer, and resolves when other peers can send to the queue. Resolves with undefined if the
   * name is taken. Rejects with `QueueFull` if there is not enough memory for another queue.
   *
   * If `name` is undefined, a name is generated. It contains this peer's id, so other peers need no lookup to find the
   * queue.
   */
  async declare(name: string | undefined, options: TemporaryOptions = {}): Promise<TemporaryQueue | undefined> {
    const { me, random, registry, race, tell } = this.#options
    if (name !== undefined) checkName(name)
    const isContested = name !== undefined && !options.isUnique
    const endClaim = isContested ? await race.enter(`${temporaryEntries}${name}`, () => this.has(name)) : () => {}
    if (endClaim === undefined) return undefined
    if (name !== undefined && options.isUnique) this.#byName.get(name)?.delete()
    const isTaken = isContested && this.has(name)
    if (isTaken || !this.#memory.take(queueBytes)) {
      endClaim()
      if (isTaken) return undefined
      throw fullError()
    }
    const id = Buffer.from(random.bytes(8)).toString('hex')
    this.#transport.open()
    if (name === undefined) return this.#create(`${options.prefix ?? ''}${me}${id}`, undefined, options, endClaim)
    const queue = this.#create(name, id, options, endClaim)
    // After other errors than these, such as a full disk, the registry entry is still in effect on this peer, and
    // friends receive it later.
    const announcing = registry.put(`${temporaryEntries}${name}`, `${id} ${queue.about}`).then(tell)
    await announcing.catch((error) => {
      if (!isError(error, 'RegistryFull') && !isError(error, 'InvalidOption') && !isError(error, 'NoMajority')) return
      queue.delete()
      throw error
    })
    return queue
  }

  /** Returns the queue with this name if it is on this peer. */
  get(name: string): TemporaryQueue | undefined {
    return this.#byName.get(name)
  }

  /** Returns the queue with this name, whichever peer has it, or undefined if no such queue exists. */
  open(name: string): SharedQueue | undefined {
    const here = this.#byName.get(name)
    if (here !== undefined) return here
    const { me, clock, random, runOf } = this.#options
    const place = this.#placeOf(name)
    if (place === undefined || place.peer === me) return undefined
    this.#transport.open()
    const { peer } = place
    const listen = (id: string, onReply: OnReply) => {
      this.#listeners.set(id, { peer, run: runOf(peer), onReply })
      return () => this.#listeners.delete(id)
    }
    const isDeleted = () => this.#placeOf(name)?.target !== place.target
    const request = (about: QueueRequest) => this.#sendControl(peer, about)
    const run = runOf(me)
    return new RemoteQueue({ ...place, name, run, clock, random, isDeleted, listen, request })
  }

  /** Lists the names of the temporary queues in the cluster. Generated names are listed only for this peer's queues. */
  names(): string[] {
    return [...this.#byName.keys(), ...this.#chosenNames().filter((name) => this.has(name))]
  }

  /** Returns the queues in this peer's memory. */
  own(): MapIterator<TemporaryQueue> {
    return this.#byName.values()
  }

  #chosenNames(): string[] {
    return [...this.#options.registry.names(temporaryEntries)].map((entry) => entry.slice(temporaryEntries.length))
  }

  /** Whether any peer has a temporary queue with this name. */
  has(name: string): boolean {
    return this.#byName.has(name) || this.#placeOf(name) !== undefined
  }

  /**
   * Sends a message to a temporary queue on any peer. Returns undefined if no queue has this name, and false if the
   * queue is full. If the queue is on another peer, the result is a promise. That promise rejects if sending fails.
   */
  send(
    name: string,
    value: Uint8Array,
    options: TemporarySendOptions & Pick<PublishOptions, 'confirm'> = {},
  ): boolean | Promise<boolean> | undefined {
    const here = this.#byName.get(name)
    if (here !== undefined) return here.send(value, options)
    const place = this.#placeOf(name)
    if (place === undefined || place.peer === this.#options.me) return undefined
    return this.#sendTo(place.peer, [place.target], value, options).then(({ isTaken }) => isTaken)
  }

  /**
   * Sends a message to temporary queues on another peer. `targets` has the ids of queues or bindings on that peer.
   * Resolves with the number of peers that have stored the message. Rejects with `QueueFull` if a queue refuses the
   * message. Also rejects if the message cannot be published.
   */
  async sendTo(peer: PeerId, targets: readonly string[], value: Uint8Array, options: SendingOptions): Promise<number> {
    const { copies, isTaken } = await this.#sendTo(peer, targets, value, options)
    if (!isTaken) throw refusedError(`of peer ${peer}`)
    return copies
  }

  async #sendTo(
    peer: PeerId,
    targets: readonly string[],
    value: Uint8Array,
    { headers = {}, expiresMs, except, ...options }: SendingOptions,
  ): Promise<{ copies: number; isTaken: boolean }> {
    const awaited = options.confirm !== 0 && this.#options.isPresent(peer) ? this.#receipts.expect(peer) : undefined
    if (awaited !== undefined) this.#transport.open()
    const message = { targets, except, value, headers, expiresMs, receipt: awaited?.request }
    const [copies, isTaken = true] = await Promise.all([this.#transport.send(peer, message, options), awaited?.isTaken])
    return { copies, isTaken }
  }

  onPolicies(): void {
    for (const queue of [...this.#byName.values()]) queue.onRules()
  }

  /**
   * Call this when we receive or discard a peer's presence card. If that peer can no longer confirm our messages, we
   * stop waiting for its receipts.
   */
  onCard(peer: PeerId): void {
    if (!this.#options.isPresent(peer)) this.#receipts.giveUpOn((each) => each === peer)
  }

  /** Call this when a peer has joined or left the cluster. */
  onPeer(peer: PeerId): void {
    this.announcements.checkAll()
    if (this.#options.isHere(peer)) {
      // Check for name conflicts now, because the peer's registry entries may have arrived before its presence card.
      for (const name of [...this.#sharedIds.keys()]) this.#resolveNameConflict(name)
      return
    }
    this.#endRuns(peer, () => true)
  }

  /** Call this when a peer has restarted. Its queues and consumers ended with the old process. */
  endEarlierRuns(peer: PeerId): void {
    const current = this.#options.runOf(peer)
    this.#endRuns(peer, (run) => run !== current)
  }

  #endRuns(peer: PeerId, isOver: (run: number | undefined) => boolean): void {
    this.#server.endRuns(peer, isOver)
    for (const [id, listener] of this.#listeners) {
      if (listener.peer === peer && isOver(listener.run)) listener.onReply({ re: 'gone', id }, nothing)
    }
  }

  #checkRunLater(peer: PeerId): void {
    if (this.#runChecks.has(peer)) return
    const check = () => {
      this.#runChecks.delete(peer)
      this.endEarlierRuns(peer)
    }
    this.#runChecks.set(peer, this.#options.clock.after(limits.temporaryAbsentMs, check))
  }

  /** Clears the entries that this peer left in the registry before it restarted. */
  withdrawLeftovers(): void {
    const { registry } = this.#options
    for (const name of [...registry.names(temporaryEntries)]) this.onEntry(registry.get(name) as Entry)
  }

  /**
   * Called when a registry entry has changed. If another peer wrote the entry, we check whether one of our queues has
   * the same name. If we wrote the entry but no longer have the queue, we clear the entry. That happens after a
   * restart, for example.
   */
  onEntry({ name: entry, value, author }: Entry): void {
    if (!entry.startsWith(temporaryEntries)) return
    const { target } = entryIn(value)
    const name = entry.slice(temporaryEntries.length)
    const own = this.#byName.get(name)
    if (author === this.#options.me) {
      if (value !== '' && !this.#byTarget.has(target)) this.#withdraw(entry, target)
    } else if (own !== undefined && this.#unique.has(own)) this.#yieldOrReclaim(own, value)
    else this.#resolveNameConflict(name)
    this.announcements.check(name)
  }

  /**
   * Another peer has written the entry of a queue with a unique name. Either the client has moved on to that peer, or
   * the client came from that peer, which has now cleared the entry of its leftover.
   */
  #yieldOrReclaim(queue: TemporaryQueue, value: string): void {
    if (value !== '') {
      queue.delete()
      return
    }
    const [id] = [...this.#byTarget].find(([, each]) => each === queue) ?? []
    this.#announce(`${temporaryEntries}${queue.name}`, `${id} ${queue.about}`)
  }

  #announce(entry: string, value: string): void {
    const { registry, tell, clock } = this.#options
    clock.tasks.run('announce a temporary queue', registry.put(entry, value).then(tell), operatingErrors)
  }

  /**
   * Resolves a conflict in which another peer declared the same name during a network partition. The newest registry
   * entry wins, and the winning queue receives the messages of the losing queue.
   */
  #resolveNameConflict(name: string): void {
    const { registry, me } = this.#options
    const [queue, id] = [this.#byName.get(name), this.#sharedIds.get(name)]
    const entry = registry.get(`${temporaryEntries}${name}`)
    if (queue === undefined || id === undefined || entry === undefined || entry.author === me) return
    if (entry.value === '') this.#announce(entry.name, `${id} ${queue.about}`)
    else if (this.#placeOf(name) !== undefined)
      // The other peer's queue has won the name, so move our messages there. Ignore send errors. A send fails if that
      // peer has stopped, but then the messages would be lost with its queue anyway.
      queue.mergeInto(
        ({ value, headers }) =>
          void Promise.resolve(this.send(name, value, { headers })).catch(
            this.#options.clock.tasks.reporting('merge a queue', sendErrors),
          ),
      )
  }

  /** Deletes the queues of this peer, so that other peers need not wait for a timeout to learn that they are gone. */
  async close(): Promise<void> {
    for (const queue of [...this.#byName.values()]) queue.delete()
    this.#receipts.close()
    for (const timer of this.#runChecks.values()) timer.cancel()
    await Promise.all(this.#withdrawing)
    await this.#transport.close()
  }

  #create(name: string, id: string | undefined, options: TemporaryOptions, endClaim: () => void): TemporaryQueue {
    const { clock, bindings, onDead, topics } = this.#options
    const { about = '' } = options
    const rules = () => this.#options.policies.applyTo(name, options.rules ?? noRules)
    const target = id ?? name
    const queue = new TemporaryQueue({
      name,
      rules,
      about,
      clock,
      flow: topics.traffic.of('queue', name),
      memory: this.#memory,
      bindings,
      onDead: (message, reason) => onDead(name, rules(), message, reason),
      onDeleted: () => {
        endClaim()
        topics.traffic.flows.queue.delete(name)
        this.#sharedIds.delete(name)
        this.#memory.giveBack(queueBytes)
        this.#byName.delete(name)
        this.#byTarget.delete(target)
        this.#server.onQueueDeleted(queue)
        bindings.onDeleted(queue)
        if (id !== undefined) this.#withdraw(`${temporaryEntries}${name}`, id)
      },
    })
    if (options.isUnique) this.#unique.add(queue)
    this.#byName.set(name, queue)
    this.#byTarget.set(target, queue)
    if (id !== undefined && !options.isExclusive) this.#sharedIds.set(name, id)
    return queue
  }

  /** Locates a queue. Returns undefined if no peer that is in the cluster has such a queue. */
  #placeOf(name: string): Place | undefined {
    const { registry, isHere } = this.#options
    const entry = registry.get(`${temporaryEntries}${name}`)
    if (entry !== undefined && entry.value !== '')
      return isHere(entry.author) ? { peer: entry.author, ...entryIn(entry.value) } : undefined
    const peer = generatedName.exec(name)?.[1] as PeerId | undefined
    return peer !== undefined && isHere(peer) ? { peer, target: name, about: '' } : undefined
  }

  #sendControl(to: PeerId, about: QueueRequest | QueueReply, { value, headers }: TemporaryMessage = nothing): void {
    const message = { value, headers, targets: [], about }
    if ('re' in about || unansweredRequests.includes(about.do)) this.#transport.sendUntilStored(to, message)
    // The other requests time out if they cannot be sent. They must not take effect after that.
    else
      this.#transport
        .send(to, message, { confirm: 0 })
        .catch(this.#options.clock.tasks.reporting('send a request', sendErrors))
  }

  #onMessage(from: PeerId, { targets, except = [], value, headers, expiresMs, about, receipt }: PeerMessage): void {
    if (about !== undefined && 'run' in about && about.run !== this.#options.runOf(from)) this.#checkRunLater(from)
    if (about !== undefined && 'do' in about) this.#server.onRequest(from, about)
    else if (about !== undefined) this.#onReply(from, about, { value, headers })
    const queues = new Set<TemporaryQueue>()
    for (const target of targets) {
      const queue = this.#byTarget.get(target)
      if (queue !== undefined) queues.add(queue)
      else for (const bound of this.#options.bindings.boundTo(target)) queues.add(bound)
    }
    for (const target of except) for (const bound of this.#options.bindings.boundTo(target)) queues.delete(bound)
    // Copy the value, because it shares the buffer of a whole batch. A queued message would keep that batch in memory.
    const kept = queues.size > 0 ? new Uint8Array(value) : value
    const refusing = [...queues].filter((queue) => !queue.send(kept, { headers, expiresMs }) && !queue.isDeleted)
    if (receipt !== undefined) this.#receipts.answer(from, receipt, refusing.length === 0)
  }

  #onReply(from: PeerId, reply: QueueReply, message: TemporaryMessage): void {
    const listener = this.#listeners.get(reply.id)
    if (reply.re === 'taken') this.#receipts.onReceipt(from, reply)
    else if (listener?.peer === from) listener.onReply(reply, message)
    else if (reply.re === 'record') {
      // The record is for a consumer that no longer exists, perhaps because this peer restarted. Tell the queue's peer
      // to cancel the consumer and to requeue the record.
      this.#sendControl(from, { do: 'end', id: reply.id })
      this.#sendControl(from, { do: 'settle', id: reply.id, how: 'nack', isUnused: true, numbers: [reply.number] })
    }
  }

  /**
   * Clears the registry entry of a queue. A failure is ignored, because other peers disregard the entry anyway once
   * this peer has left the cluster.
   */
  #withdraw(entry: string, id: string): void {
    const { registry, tell } = this.#options
    // Leave the entry alone if another peer took the name during a network partition.
    if (entryIn(registry.get(entry)?.value ?? '').target !== id) return
    const { tasks } = this.#options.clock
    const withdrawing: Promise<void> = registry
      .put(entry, '')
      // Send the cleared entry to our friends, but do not wait for them to confirm it.
      .then(
        (emptied) => tasks.run('send a registry entry', tell(emptied), operatingErrors),
        tasks.reporting('free a name', diskErrors),
      )
      .finally(() => this.#withdrawing.delete(withdrawing))
    this.#withdrawing.add(withdrawing)
  }
}

function entryIn(value: string): Pick<Place, 'target' | 'about'> {
  const [target = '', ...about] = value.split(' ')
  return { target, about: about.join(' ') }
}

const nothing: TemporaryMessage = { value: new Uint8Array(0), headers: {} }

function checkName(name: string): void {
  // The registry does not accept control characters.
  if (/^\P{C}{1,1024}$/u.test(name)) return
  throw invalidOption('name', `is ${shown(name)}: it takes 1 to 1,024 characters that can be printed`)
}

export function refusedError(queue: string): GrapevineError<'QueueFull'> {
  const sentence = `a temporary queue ${queue} is full, or its peer has no memory left for temporary queues: receive from it, and send again`
  return new GrapevineError('QueueFull', sentence, { limitBytes: limits.temporaryBytesMax })
}

function fullError(): GrapevineError<'QueueFull'> {
  const limitBytes = limits.temporaryBytesMax
  const sentence = `the temporary queues of this peer have reached their memory limit of ${limitBytes} bytes: consume messages, or delete queues`
  return new GrapevineError('QueueFull', sentence, { limitBytes })
}
