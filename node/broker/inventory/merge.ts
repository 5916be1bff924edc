/** Merges the rows of all peers into the public inventory. Of several replicas, the best informed one counts. */
import { limits } from '../../base/limits.ts'
import type {
  ClusterInventory,
  InventoryConsumer,
  InventoryLog,
  InventoryPeer,
  InventoryQueue,
  InventoryQuota,
  InventoryRates,
  InventorySession,
  InventorySubscription,
  PeerId,
  TopicName,
} from '../../base/types.ts'
import { nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import { isOwn } from '../../base/wire/topic.ts'
import { topicsOf } from '../../messaging/log/catalog/entries.ts'
import { DeadCounts } from '../../messaging/queue/dead-counts.ts'
import { Guard } from '../guard.ts'
import { anybody } from '../permissions.ts'
import { includes } from '../tenancy.ts'
import { countAll, type InventoryParts } from './parts.ts'
import type { Listed, Listing } from './rows.ts'

export type Backlogs = Omit<ClusterInventory, 'schemas' | 'connections'>
type List = <L extends Listing>(listing: L) => Promise<Listed<L>[]>
type Named = { namespace: string; name: string }

const sum = <T>(items: readonly T[], of: (item: T) => number | undefined) =>
  items.reduce((total, item) => total + (of(item) ?? 0), 0)
const compare = (a: string, b: string) => (a < b ? -1 : Number(a > b))
const sorted = <T extends Named>(items: T[]) =>
  items.sort((a, b) => compare(a.namespace, b.namespace) || compare(a.name, b.name))

/** Returns the first of the rows with the highest score. Later numbers of a score break ties. */
function best<T>(rows: readonly T[] = [], scoreOf: (row: T) => [number, number]): T | undefined {
  return rows.toSorted((a, b) => scoreOf(b)[0] - scoreOf(a)[0] || scoreOf(b)[1] - scoreOf(a)[1])[0]
}

/** An estimate loses only to an exact count of the same rank. */
function rankOf({ rank, isEstimate }: { rank: number; isEstimate?: true | undefined }): number {
  return isEstimate ? rank - 0.5 : rank
}

function oldestOf(rows: readonly { oldestAgeMs?: number | undefined }[]): number | undefined {
  return best(rows, ({ oldestAgeMs = -1 }) => [oldestAgeMs, 0])?.oldestAgeMs
}

function ratesOf(flows: readonly Record<string, readonly number[]>[]): InventoryRates {
  const rateOf = (event: string) => Math.round(10 * sum(flows, (flow) => flow[event]?.[1])) / 10
  return { stored: rateOf('stored'), delivered: rateOf('delivered'), acknowledged: rateOf('acked') }
}

export class Merger {
  readonly #parts: InventoryParts
  readonly #list: List
  /** The progress of each subscription at an earlier reading. */
  #samples = new Map<string, { done: number; at: number; perSecond: number | undefined }>()

  constructor(parts: InventoryParts, list: List) {
    this.#parts = parts
    this.#list = list
  }

  async all(namespace: string | undefined): Promise<ClusterInventory> {
    const isWanted = (each: { namespace: string }) => each.namespace === (namespace ?? each.namespace)
    const [backlogs, schemas, open] = await Promise.all([
      this.backlogs(),
      this.#schemas(isWanted),
      this.#parts.connections.list(),
    ])
    const connections = open.filter(isWanted).map((each) => {
      const { name, protocol, namespace, user, state, since, isSecure, client } = each
      const ends = { peer: each.peer as PeerId, address: `${each.remoteHost}:${each.remotePort}` }
      return { ...ends, name, protocol, namespace, user, state, since, isSecure, client }
    })
    return {
      peers: backlogs.peers,
      queues: backlogs.queues.filter(isWanted),
      logs: backlogs.logs.filter(isWanted),
      subscriptions: backlogs.subscriptions.filter(isWanted),
      sessions: backlogs.sessions.filter(isWanted),
      schemas,
      connections: sorted(connections),
      quotas: backlogs.quotas.filter((quota) => namespace === undefined || includes(quota, namespace)),
    }
  }

  async backlogs(): Promise<Backlogs> {
    const [peers, queues, logs, groupRows, sessions, quotas] = await Promise.all([
      this.#peers(),
      this.queues(),
      this.#logs(),
      this.#list('subscriptions'),
      this.#sessions(),
      this.#quotas(),
    ])
    const subscriptions = this.#subscriptions(groupRows.filter(({ isEnd }) => !isEnd))
    const bySource = Map.groupBy(subscriptions, ({ kind, storedSource }) => kind === 'log-group' && storedSource)
    const complete = new Set(groupRows.flatMap(({ isEnd, source }) => (isEnd ? source : [])))
    const counted = Map.groupBy(complete, (source) => this.#sourceOf({ kind: 'log-group', source }))
    for (const log of logs)
      if (counted.get(log.storedName)?.length === log.partitions)
        log.backlog = best(bySource.get(log.storedName), ({ backlog }) => [backlog, 0])?.backlog ?? 0
    return { peers, queues, logs, subscriptions, sessions, quotas }
  }

  async queues(): Promise<InventoryQueue[]> {
    const { queues, logs, placement } = this.#parts
    const { catalog } = queues.rules
    const list = this.#list
    const [rows, temporary, consumers, flows, pushes] = await Promise.all([
      list('queues'),
      list('temporaryQueues'),
      list('queueConsumers'),
      list('flows'),
      this.#parts.pushes.statuses(),
    ])
    const [byName, consumersOf] = [Map.groupBy(rows, ({ name }) => name), Map.groupBy(consumers, ({ queue }) => queue)]
    const flowsOf = Map.groupBy(flows, ({ kind, name }) => kind === 'queue' && name)
    const rowOf = (name: string) =>
      best(byName.get(name), (row) => [rankOf(row), row.ready + row.inFlight + row.delayed])
    const usageOf = (storedName: string, inFlight = 0) => ({
      storedName,
      rates: ratesOf(flowsOf.get(storedName)?.map(({ counts }) => counts) ?? []),
      consumers: withRemainder(consumersOf.get(storedName)?.map(({ queue: _, ...each }) => each) ?? [], inFlight),
    })
    const names = new Set([...catalog.names(), ...logs.queues.names(), ...(byName.keys() as Iterable<TopicName>)])
    const durable = [...names]
      .filter((name) => !isOwn(name) && (logs.queues.has(name) || !placement.isDeleted(name)))
      .map((name): InventoryQueue => {
        const [log, row] = [logs.queues.catalog.find(name), rowOf(name)]
        const isEmpty = log === undefined && !placement.has(name)
        const { ready, inFlight, delayed, bytes } =
          row ?? (isEmpty ? { ready: 0, inFlight: 0, delayed: 0, bytes: 0 } : {})
        const deadLetterQueue = row?.deadLetter ?? queues.settingsNamed(name).deadLetter
        const dead = rowOf(deadLetterQueue)
        const keepsNone = catalog.rulesOf(name)?.deadLetter !== undefined || queues.settingsNamed(name).dropDead
        return {
          namespace: namespaceOf(name),
          name: catalog.nameOf(name),
          isTemporary: false,
          backlog: ready === undefined ? undefined : ready + (inFlight ?? 0) + (delayed ?? 0),
          ...{ ready, inFlight, delayed, bytes, oldestAgeMs: row?.oldestAgeMs },
          ...(row?.isEstimate && { isEstimate: true }),
          deadLetterQueue,
          deadLetters: dead === undefined ? 0 : dead.ready + dead.inFlight + dead.delayed,
          ...(keepsNone && { keepsNoDeadLetters: true }),
          holdsDeadLetters: catalog.kindsOf(name).includes('dead-letters'),
          isPaused: catalog.rulesOf(name)?.paused === true,
          isOffline: log !== undefined && row === undefined && logs.isOffline(log.topic),
          maxLength: row?.maxLength ?? (catalog.rulesOf(name)?.maxLength || undefined),
          copies: this.#copiesOf(log?.topic ?? name),
          ...(pushes.has(name) && { push: pushes.get(name) }),
          ...usageOf(name, inFlight),
        }
      })
    const deadCounts = new DeadCounts(queues)
    const countOwnDead = async (queue: InventoryQueue): Promise<void> => {
      queue.deadLetters = (await deadCounts.of(queue.storedName as TopicName, queue.deadLetters)) ?? queue.deadLetters
    }
    await Promise.all(durable.filter(({ deadLetters }) => deadLetters > 0).map(countOwnDead))
    const inMemory = temporary.map(({ namespace, name, ready, inFlight, oldestAgeMs }): InventoryQueue => {
      const counts = { backlog: ready + inFlight, ready, inFlight, delayed: 0, bytes: 0, deadLetters: 0, copies: 1 }
      const plain = { holdsDeadLetters: false, isPaused: false, isOffline: false }
      const unset = { maxLength: undefined, deadLetterQueue: undefined }
      const usage = usageOf(storedNameOf(namespace, name) ?? name)
      return { namespace, name, isTemporary: true, oldestAgeMs, ...counts, ...plain, ...unset, ...usage }
    })
    return sorted([...durable, ...inMemory])
  }

  async #logs(): Promise<InventoryLog[]> {
    const { logs } = this.#parts
    const entries = logs.entries.all().filter(({ name }) => !isOwn(name))
    if (entries.length === 0) return []
    const [rows, flows] = await Promise.all([this.#list('partitions'), this.#list('logFlows')])
    const [byName, flowsOf] = [Map.groupBy(rows, ({ name }) => name), Map.groupBy(flows, ({ name }) => name)]
    const all = entries.map((entry) => {
      const [topics, { name: storedName }] = [topicsOf(entry), logs.entries.summaryOf(entry)]
      const found = topics.flatMap(
        (topic) => best(byName.get(topic), (row) => [Number(row.isLeader), row.records]) ?? [],
      )
      const isWhole = found.length === topics.length
      return {
        namespace: namespaceOf(storedName),
        name: nameOf(storedName),
        storedName,
        partitions: topics.length,
        offlinePartitions: topics.length - found.filter(({ isLeader }) => isLeader).length,
        records: isWhole ? sum(found, ({ records }) => records) : undefined,
        bytes: isWhole ? sum(found, ({ bytes }) => bytes) : undefined,
        backlog: undefined,
        oldestAgeMs: oldestOf(found),
        copies: Math.min(...topics.map((topic) => this.#copiesOf(topic))),
        rates: ratesOf(topics.flatMap((topic) => flowsOf.get(topic) ?? []).map(({ readings }) => readings)),
      }
    })
    return sorted(all)
  }

  readonly #sourceOf = ({ kind, source }: Pick<Listed<'subscriptions'>, 'kind' | 'source'>): string => {
    const { entries } = this.#parts.logs
    const entry = kind === 'log-group' ? entries.ofTopic(source as TopicName) : undefined
    return entry === undefined ? source : entries.summaryOf(entry).name
  }

  #subscriptions(listed: readonly Listed<'subscriptions'>[]): InventorySubscription[] {
    const sourceOf = this.#sourceOf
    const rows = listed.filter((row) => !isOwn(sourceOf(row) as TopicName))
    const [earlier, now] = [this.#samples, this.#parts.clock.now()]
    this.#samples = new Map()
    const all = Array.from(
      Map.groupBy(rows, (row) => `${row.kind} ${sourceOf(row)} ${row.name}`),
      ([key, replicas]) => {
        const bySource = [...Map.groupBy(replicas, ({ source }) => source).values()]
        const parts = bySource.flatMap((each) => best(each, (row) => [rankOf(row), row.backlog]) ?? [])
        const first = parts[0] as Listed<'subscriptions'>
        const [done, before, storedSource] = [sum(parts, (part) => part.done), earlier.get(key), sourceOf(first)]
        const perSecond = before && Math.max(0, Math.round((10_000 * (done - before.done)) / (now - before.at)) / 10)
        const sample = before && now - before.at < limits.inventorySampleMs ? before : { done, at: now, perSecond }
        this.#samples.set(key, sample)
        return {
          namespace: namespaceOf(storedSource),
          name: first.name,
          kind: first.kind,
          source: nameOf(storedSource),
          storedSource,
          backlog: sum(parts, ({ backlog }) => backlog),
          ...(first.isEstimate && { isEstimate: first.isEstimate }),
          oldestAgeMs: oldestOf(parts),
          acknowledgedPerSecond: sample.perSecond,
          consumers: consumersIn(parts),
          copies: Math.min(...parts.map(({ source }) => this.#copiesOf(source as TopicName))),
        }
      },
    )
    return sorted(all.sort((a, b) => compare(a.source, b.source)))
  }

  async #sessions(): Promise<InventorySession[]> {
    const byName = Map.groupBy(await this.#list('sessions'), ({ namespace, name }) => JSON.stringify([namespace, name]))
    const all = Array.from(byName.values(), (rows) => {
      const row = best(rows, ({ backlog, owner, peer }) => [
        Number(backlog !== undefined) + Number(owner === peer),
        backlog ?? 0,
      ])
      const { namespace, name, filters, owner, offlineMs, expiresAt, backlog, inFlight, oldestAgeMs, copies } =
        row as Listed<'sessions'>
      return {
        namespace,
        name,
        filters,
        peer: owner as PeerId | undefined,
        offlineMs,
        expiresAt,
        backlog,
        inFlight,
        oldestAgeMs,
        copies,
      }
    })
    return sorted(all)
  }

  async #quotas(): Promise<InventoryQuota[]> {
    const byLimit = Map.groupBy(await this.#list('quotas'), ({ kind, name, limit }) => `${kind} ${name} ${limit}`)
    return Array.from(byLimit.values(), (rows) => {
      const { peer: _, ...fullest } = best(rows, ({ used }) => [used, 0]) as Listed<'quotas'>
      return fullest.limit === 'maxConnections' ? { ...fullest, used: sum(rows, ({ used }) => used) } : fullest
    }).sort((a, b) => compare(a.name, b.name))
  }

  async #peers(): Promise<InventoryPeer[]> {
    const { me, members, others } = this.#parts
    const answers = new Map((await this.#list('peers')).map((row) => [row.peer, row]))
    const ids = members.entries.peers().filter((id) => members.entries.removalOf(id) !== 'done')
    const running = new Set(others())
    return [...new Set([me, ...running, ...ids])].map((id) => {
      const { name } = members.cardOf(id) ?? members.entries.recordOf(id) ?? {}
      const row = answers.get(id)
      if (row === undefined)
        return { id, name, state: running.has(id) ? 'silent' : 'down', resources: [], expiries: [] }
      const { freeBytes, freeBytesMin = 0, blockedBy, resources, expiries } = row
      const disk = freeBytes === undefined ? undefined : { freeBytes, freeBytesMin }
      return { id, name, state: 'running', blockedBy, disk, resources, expiries }
    })
  }

  async #schemas(isWanted: (each: { namespace: string }) => boolean): Promise<ClusterInventory['schemas']> {
    const { schemas, clock } = this.#parts
    const found = await countAll(clock, schemas.contents().filter(isWanted), async ({ namespace }) => {
      const listed = await (await schemas.scoped(new Guard(anybody, namespace))).forApplication.list()
      return listed.map((schema) => ({ ...schema, namespace }))
    })
    return found.sort((a, b) => compare(a.namespace, b.namespace))
  }

  #copiesOf(topic: TopicName): number {
    const { me, presence, placement, members } = this.#parts
    const others = presence.carriersOf(topic).filter((peer) => !members.isUnreachable(peer))
    return [...others, ...(placement.isCarried(topic) ? [me] : [])].filter(
      (peer) => members.disks.counts(peer) && !members.isLeftBehind(peer),
    ).length
  }
}

/** An application's consumer does not count its own messages. If there is only one, it holds all that are left. */
function withRemainder(consumers: InventoryConsumer[], inFlight: number): InventoryConsumer[] {
  const [only, other] = consumers.filter(({ unacknowledged }) => unacknowledged === undefined)
  if (only !== undefined && other === undefined)
    only.unacknowledged = Math.max(0, inFlight - sum(consumers, ({ unacknowledged }) => unacknowledged))
  return consumers
}

/** Lists a consumer of several partitions once. */
function consumersIn(parts: readonly Listed<'subscriptions'>[]): InventoryConsumer[] {
  const byId = Map.groupBy(
    parts.flatMap(({ consumers }) => consumers),
    ({ id }) => id,
  )
  return Array.from(byId.values(), (seats) => {
    const { id: _, ...first } = seats[0] as (typeof seats)[number]
    const totalOf = (field: 'prefetch' | 'unacknowledged') =>
      first[field] === undefined ? undefined : sum(seats, (seat) => seat[field])
    return { ...first, prefetch: totalOf('prefetch'), unacknowledged: totalOf('unacknowledged') }
  })
}
