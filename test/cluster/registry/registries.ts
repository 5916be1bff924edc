/** Registries alone, without the rest of a peer, connected in this process and on a clock that the test moves. */

import { limits } from '../../../node/base/limits.ts'
import type { StateDb } from '../../../node/base/ports.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { sameBytes } from '../../../node/base/wire/bytes.ts'
import { peerIdOf, type SigningKey, signingKeyOf } from '../../../node/base/wire/key.ts'
import { RegistryExchange } from '../../../node/cluster/registry/exchange.ts'
import { QueueRegistry, queueKind } from '../../../node/cluster/registry/queues.ts'
import { Registry } from '../../../node/cluster/registry/registry.ts'
import { TopicRegistry, topicKinds } from '../../../node/cluster/registry/topics.ts'
import { routingKinds } from '../../../node/messaging/routing/entries.ts'
import { decodeFriendFrame } from '../../../node/network/friends/frame.ts'
import type { Link } from '../../../node/network/host/link.ts'
import { systemRandom } from '../../../node/network/host/system.ts'
import { HybridClock } from '../../../node/storage/feed/hlc.ts'
import { openState } from '../../../node/storage/store/state.ts'
import { type HandClock, handClock } from '../../helper/clock.ts'
import type { TestTools } from '../../helper/suite.ts'

export interface Site {
  id: PeerId
  key: SigningKey
  state: StateDb
  registry: Registry
  exchange: RegistryExchange
  topics: TopicRegistry
  queues: QueueRegistry
  links: Set<Link>
  /** The limits that were reported, with their reasons, and the names of skipped entries. */
  alerts: string[]
}

/** Changes limits until the test ends. */
export function lower(use: TestTools['use'], lowered: Partial<Record<keyof typeof limits, number>>): void {
  const before = { ...limits }
  Object.assign(limits, lowered)
  use(() => Object.assign(limits, before))
}

export class Registries {
  readonly clock: HandClock = handClock()
  readonly #sites = new Set<Site>()
  readonly #states = new Set<StateDb>()
  #onTheirWay = 0
  sentBytes = 0

  /** Starts a new registry, in memory or in `folder`, or a stopped one again. */
  async start(from: Site | string | null = null): Promise<Site> {
    const { clock } = this
    const isNew = from === null || typeof from === 'string'
    const state = isNew ? await openState(from) : from.state
    const key = isNew ? signingKeyOf(systemRandom.bytes(32)) : from.key
    const [id, links, alerts] = [peerIdOf(key.publicKey), new Set<Link>(), [] as string[]]
    this.#states.add(state)
    const registry = await Registry.open({
      key,
      state,
      clock,
      hybrid: new HybridClock(() => clock.now()),
      kinds: [...topicKinds, queueKind, ...routingKinds],
      onEntry: (entry) => exchange.onEntry(entry),
      onDropped: () => undefined,
      isHere: (peer) => peer === id || [...links].some((link) => link.peer === peer),
      onLimit: (limit, reason) => {
        alerts.push(`${limit}: ${reason}`)
        return () => undefined
      },
      onSkipped: ({ entry }) => alerts.push(`skipped ${entry}`),
    })
    const onMisbehaved = (_: PeerId, reason: string) => alerts.push(`misbehaved: ${reason}`)
    const exchange = new RegistryExchange({
      registry,
      clock,
      random: systemRandom,
      links: () => [...links],
      onMisbehaved,
    })
    // Waiting for friends would need the clock to move.
    const tell: RegistryExchange['publish'] = async (entry) => void exchange.publish(entry)
    const topics = new TopicRegistry(
      registry,
      { write: tell, current: () => undefined },
      { newestTime: () => 0, logsOf: () => [] },
    )
    const queues = new QueueRegistry(registry, topics, tell)
    const site = { id, key, state, registry, exchange, topics, queues, links, alerts }
    this.#sites.add(site)
    return site
  }

  connect(a: Site, b: Site): void {
    const toB: Link = this.#link(a, b, () => toA)
    const toA: Link = this.#link(b, a, () => toB)
    a.exchange.onLink(toB)
    b.exchange.onLink(toA)
  }

  disconnect(site: Site): void {
    site.links.clear()
    for (const { links } of this.#sites) for (const link of links) if (link.peer === site.id) links.delete(link)
  }

  async stop(site: Site): Promise<void> {
    this.disconnect(site)
    this.#sites.delete(site)
    await site.exchange.close()
    await site.registry.tidy()
  }

  /** Creates and deletes queues with names of their own, a thousand a second. */
  async churn(site: Site, prefix: string, count: number): Promise<void> {
    for (let first = 0; first < count; first += 100) {
      const names = Array.from({ length: Math.min(100, count - first) }, (_, at) => `${prefix}-${first + at}`)
      const comeAndGo = async (name: TopicName) => {
        await site.queues.set(name, 'amqp', '{"durable":true}')
        await site.topics.delete(name)
      }
      await Promise.all((names as TopicName[]).map(comeAndGo))
      await this.pass(100, { tidies: false })
    }
  }

  /** Moves the clock in steps, and lets messages arrive and writes end in between. */
  async pass(ms: number, { tidies = true } = {}): Promise<void> {
    for (let left = ms; left > 0; left -= 1_000) {
      this.clock.pass(Math.min(left, 1_000))
      for (let quiet = 0; quiet < 3; quiet = this.#onTheirWay === 0 ? quiet + 1 : 0) {
        // Writes are made in order, so this one ends after all others.
        await Promise.all([...this.#sites].map(({ state }) => state.del('nothing')))
        await new Promise(setImmediate)
      }
    }
    if (tidies) await Promise.all([...this.#sites].map(({ registry }) => registry.tidy()))
  }

  /** Resolves when all running registries have the same entries. */
  async agree(withinMs = 120_000): Promise<void> {
    const [first, ...others] = [...this.#sites].map(({ registry }) => registry) as [Registry, ...Registry[]]
    for (let ms = 0; ms === 0 || !others.every(({ total }) => sameBytes(total, first.total)); ms += 1_000) {
      if (ms > withinMs)
        throw new Error(`the registries differ: ${JSON.stringify([first, ...others].map(({ counts }) => counts))}`)
      await this.pass(1_000)
    }
  }

  async close(): Promise<void> {
    for (const site of [...this.#sites]) await this.stop(site)
    for (const state of this.#states) await state.close()
  }

  #link(from: Site, to: Site, back: () => Link): Link {
    const send = (bytes: Uint8Array) => {
      const frame = decodeFriendFrame(bytes)
      this.sentBytes += bytes.length
      this.#onTheirWay++
      setImmediate(() => {
        this.#onTheirWay--
        if (link.open && frame?.type === 'registry') to.exchange.onMessage(back(), frame.message)
      })
      return true
    }
    const link = {
      peer: to.id,
      hasRoom: true,
      get open(): boolean {
        return from.links.has(link)
      },
      send,
      writable: async () => undefined,
    } as unknown as Link
    from.links.add(link)
    return link
  }
}
