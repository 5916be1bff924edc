/**
 * Subjects are names that cost nothing until a message is published to them. All messages of a namespace are stored in
 * one topic, with their subject as the key. See docs/internals/topics.md.
 *
 * - `space.ts` opens the topics of a namespace. `readers.ts` matches the messages against the subscribers' filters.
 * - `retained.ts` has the retained values, and `bindings.ts` leads messages into queues.
 * - `sessions.ts` gives each client id one owner, and `session.ts` saves a durable subscriber's progress.
 * - `duties.ts` publishes the wills of dead peers, and `cleanup.ts` removes the messages that nobody needs.
 */

import { waitAtMost } from '../../base/async.ts'
import { closedError, GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { sendHeaders } from '../../base/message/headers.ts'
import { operatingErrors } from '../../base/tasks.ts'
import type { Headers, TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import { subjectHeaders } from '../../base/wire/subject.ts'
import type { Work } from '../../base/wire/work.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { SubjectBindings } from './bindings.ts'
import { type Publication, type SubjectParts, spaceIdOf, topicOf, topicPrefixes } from './parts.ts'
import { clientIdPrefix, ownerCalls } from './sessions.ts'
import { Space } from './space.ts'

export interface SubjectRoute {
  readonly queues: ReadonlySet<TopicName>
  /** The headers to store in the queues. */
  readonly headers: Headers
  /** The records to append with the message's body. No queue rules apply to them. */
  readonly records: readonly { readonly topic: TopicName; readonly key: string; readonly headers: Headers }[]
}

export class Subjects {
  readonly #parts: SubjectParts
  readonly #byId = new Map<string, Space>()
  readonly #byNamespace = new Map<string, Space>()
  readonly #closeListeners = new Set<() => void>()
  #bindings: SubjectBindings | undefined
  #meeting: Promise<void> | undefined
  #hasMet = false
  #isClosed = false

  constructor(parts: SubjectParts) {
    this.#parts = parts
    parts.calls.serve(ownerCalls, (request) => this.#byId.get(request.space)?.openSessions?.answer(request) ?? false)
  }

  get bindings(): SubjectBindings {
    this.#bindings ??= new SubjectBindings(this.#parts)
    return this.#bindings
  }

  /** Returns a promise until this peer has fetched the bindings after its start. Await it before calling `route`. */
  whenReady(): Promise<void> | undefined {
    if (this.#hasMet) return undefined
    this.#meeting ??= this.#parts.registryFetched().then(() => {
      this.#hasMet = true
    })
    return this.#meeting
  }

  /** Decides where a message is stored. Throws `QueueFull` if the namespace has no room for another retained value. */
  route(
    namespace: string,
    { subject, headers: given, expiresMs }: Publication,
    mayRead: (user: string) => boolean,
    work?: Work,
  ): SubjectRoute {
    const { name, retain, qos = 1, origin, retry } = subject
    const space = this.space(namespace)
    const headers: Record<string, string> = { ...given }
    if (qos !== 1) headers[subjectHeaders.qos] = String(qos)
    if (origin !== undefined) headers[subjectHeaders.origin] = origin
    if (retry !== undefined) headers[subjectHeaders.retry] = (retry !== 'logged' && retry.original) || ''
    if (retain) headers[subjectHeaders.retain] = this.#stampFor(space, name)
    const queues = this.bindings.match(namespace, name, { headers, work }, mayRead)
    const queued = queues.size === 0 ? given : { ...headers, [subjectHeaders.name]: name }
    if (expiresMs !== undefined) headers[sendHeaders.expires] = String(Math.ceil(this.#parts.clock.now() + expiresMs))
    const records = retry === 'logged' ? [] : [{ topic: space.messagesTopic, key: name, headers }]
    if (retain) records.push({ topic: space.retainedTopic, key: name, headers })
    return { queues, headers: queued, records }
  }

  /** Throws `QueueFull` if this peer already reads too many namespaces. */
  space(namespace: string): Space {
    if (this.#isClosed) throw closedError()
    const known = this.#byNamespace.get(namespace)
    if (known !== undefined) return known
    if (this.#byNamespace.size >= limits.subjectNamespacesMax) {
      const sentence = `this peer has subjects in ${limits.subjectNamespacesMax} namespaces: use another peer`
      throw new GrapevineError('QueueFull', sentence, { limitBytes: 0 })
    }
    const space = this.#spaceWithId(spaceIdOf(namespace))
    this.#byNamespace.set(namespace, space)
    return space
  }

  spaces(): Iterable<Space> {
    return this.#byId.values()
  }

  /** Lists the namespaces whose sessions or retained values this peer has open. Their topics do not name them. */
  namespaces(): string[] {
    const retaining = [...this.#byNamespace].flatMap(([name, space]) => (space.retainedCount > 0 ? name : []))
    const rows = [...this.#byId.values()].flatMap((space) => [...(space.openSessions?.table.rows.values() ?? [])])
    const durable = rows.flatMap(({ session }) => (session && session.expiresMs !== 0 ? session.namespace : []))
    return [...new Set([...retaining, ...durable])]
  }

  /** Resolves with undefined if only other peers store the values, because counting would copy them to this peer. */
  async countRetained(namespace: string, known: ReadonlySet<TopicName>): Promise<number | undefined> {
    const topic = topicOf('retained', spaceIdOf(namespace))
    if (!known.has(topic)) return 0
    return this.#parts.placement.isCarried(topic) ? (await this.space(namespace).retained()).size : undefined
  }

  /** Returns a function that deletes the namespace's sessions and retained values, or undefined if it has none. */
  async contentsOf(namespace: string): Promise<(() => Promise<void>) | undefined> {
    const { placement, publish } = this.#parts
    const known = placement.known()
    const has = (kind: 'sessions' | 'retained') => known.has(topicOf(kind, spaceIdOf(namespace)))
    const sessions = has('sessions') ? await this.space(namespace).sessions() : undefined
    await sessions?.table.barrier.pass()
    // A client id holds no data, and deleting it would disconnect its owner.
    const keys = [...(sessions?.table.rows.keys() ?? [])].filter((key) => !key.startsWith(clientIdPrefix))
    const retained = async () => (has('retained') ? [...(await this.space(namespace).retained()).names()] : [])
    if (keys.length === 0 && (await retained()).length === 0) return undefined
    const clear = (name: string) =>
      publish(namespace, { subject: { name, retain: true }, headers: {} }, new Uint8Array(0))
    return async () => {
      // The sessions go first, because their wills can be retained.
      await inPortions(keys, async (key) => sessions?.delete(namespace, key))
      await inPortions(await retained(), clear)
      // `namespaces` must not count the removed values.
      await retained()
    }
  }

  /** Starts the duties that come with storing a topic, if the topic belongs to subjects. */
  onHeld(topic: TopicName): void {
    const { messages, sessions } = topicPrefixes
    const prefix = [messages, sessions].find((each) => topic.startsWith(each))
    if (prefix === undefined || this.#isClosed) return
    const space = this.#spaceWithId(topic.slice(prefix.length))
    // Defer the opening, because the caller may be in the middle of opening the same topic.
    if (prefix === sessions) queueMicrotask(() => this.#openSessions(space))
  }

  onEntry(entry: Entry): void {
    this.#bindings?.onEntry(entry)
  }

  onDropped(name: string): void {
    this.#bindings?.onChange(name)
  }

  /** Calls `act` when the peer closes. Returns a function that removes the listener. */
  onClose(act: () => void): () => void {
    this.#closeListeners.add(act)
    return () => void this.#closeListeners.delete(act)
  }

  /** Lets the sessions write their wills and their progress while the peer can still publish. */
  async drain(): Promise<void> {
    await Promise.all([...this.#byId.values()].map((space) => space.openSessions?.drain()))
  }

  /** Releases the sessions first, so that their progress is saved. */
  async close(): Promise<void> {
    const owned = [...this.#byId.values()].flatMap((space) => [...(space.openSessions?.owned.values() ?? [])])
    const released = Promise.all(owned.map((session) => session.release()))
    for (const act of this.#closeListeners) act()
    if (owned.length > 0) await waitAtMost(this.#parts.clock, limits.subjectAskMs, released)
    this.#isClosed = true
    for (const space of this.#byId.values()) space.close()
  }

  #openSessions(space: Space): void {
    if (this.#isClosed) return
    const { clock } = this.#parts
    space.sessions().catch((error) => {
      clock.tasks.report('open the sessions', error, operatingErrors)
      if (!this.#isClosed) clock.after(limits.subjectAskMs, () => this.#openSessions(space))
    })
  }

  #spaceWithId(id: string): Space {
    return getOrAdd(this.#byId, id, () => new Space(this.#parts, id))
  }

  /** Returns a text that sorts after the stamps of all retained values that this peer has seen. */
  #stampFor(space: Space, name: string): string {
    if (!space.admitRetained(name)) {
      const sentence = `the namespace has ${limits.retainedMax} retained values: remove some by retaining an empty value`
      throw new GrapevineError('QueueFull', sentence, { limitBytes: 0 })
    }
    const { time, tick } = this.#parts.hybrid.stamp()
    return `${time.toString(36).padStart(10, '0')}${tick.toString(36).padStart(7, '0')}${this.#parts.me.slice(-4)}`
  }
}

async function inPortions<T>(items: readonly T[], act: (item: T) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += limits.deliveredMax)
    await Promise.all(items.slice(at, at + limits.deliveredMax).map(act))
}
