/** `grapevine queue list` and `grapevine queue show`. */
import { consumerText, durationText } from '../../node/base/diagnosis/diagnosis.ts'
import { expecting } from '../../node/base/tasks.ts'
import { type InventoryQueue, limits, type Peer, type QueueSummary } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { matchText } from '../exchange/show.ts'
import { peerText, table, tell, write, writeJson } from '../output.ts'
import { withExistingQueue } from './open.ts'
import { pushRows } from './push.ts'
import { orderOf, settingRows } from './settings.ts'

export async function list(options: PlaceOptions): Promise<void> {
  const queues = await withPeer(options, ({ peer }) => withAllCounts(peer, options.namespace))
  await (options.json ? writeJson(queues) : write(queueTable(queues)))
}

/** The inventory may have the counts that a queue's leader has not reported in time. */
async function withAllCounts(peer: Peer, namespace: string | undefined): Promise<QueueSummary[]> {
  const queues = await peer.queues()
  if (queues.length >= limits.groupsListedMax) tell('this list is cut short: `grapevine inventory queues` lists all')
  if (queues.every(({ ready, dead }) => ready !== undefined && dead !== undefined)) return queues
  const all = await inventoryOf(peer, namespace)
  return queues.map((queue) => {
    const { backlog, ready, deadLetters } = all.get(queue.name) ?? {}
    return { ...queue, records: queue.records ?? backlog, ready: queue.ready ?? ready, dead: queue.dead ?? deadLetters }
  })
}

/** Keyed by the names that the command uses. Empty if the peer refuses the user its inventory. */
async function inventoryOf(peer: Peer, namespace: string | undefined): Promise<Map<string, InventoryQueue>> {
  const { queues = [] } = (await peer.inventory({ namespace }).catch(expecting('ApiFailed'))) ?? {}
  return new Map(queues.map((queue) => [namespace === undefined ? queue.storedName : queue.name, queue]))
}

function queueTable(queues: readonly Omit<QueueSummary, 'members'>[]): string {
  const rows = queues.map(({ name, ready = '-', inFlight, delayed, dead = '-', settings }) =>
    [name, ready, inFlight, delayed, dead, orderOf(settings), `${settings.visibilityMs / 1_000} s`].map(String),
  )
  return table(['QUEUE', 'READY', 'IN FLIGHT', 'DELAYED', 'DEAD', 'ORDER', 'VISIBILITY'], rows)
}

export async function show(name: string, options: PlaceOptions): Promise<void> {
  await withExistingQueue(name, options, async (queue, { peer }) => {
    const [stats, rules, bindings] = [await queue.stats(), await queue.configure(), await bindingsOf(peer, name)]
    // A user may be allowed to see the queue, but not its endpoint.
    const push = await queue.pushStatus().catch(expecting('ApiFailed'))
    if (options.json) return writeJson({ ...stats, rules, bindings, push })
    const { oldestAgeMs, consumers = [] } = (await inventoryOf(peer, options.namespace)).get(name) ?? {}
    const rows = [
      ['ready', String(stats.ready)],
      ['in flight', String(stats.inFlight)],
      ['delayed', String(stats.delayed)],
      ['dead', String(stats.dead)],
      ...(stats.pausedUntil ? [['paused by a worker until', new Date(stats.pausedUntil).toISOString()]] : []),
      ...(oldestAgeMs === undefined ? [] : [['oldest', durationText(oldestAgeMs)]]),
      ...consumers.map((each) => ['consumer', consumerText(each, peerText({ id: each.peer }))]),
      ...pushRows(push),
      ...settingRows(Object.assign({}, stats.settings, push && { maxReceives: limits.pushAttempts }, rules)),
      ...bindings.map((binding) => [`bound to ${binding.exchange}`, matchText(binding) || '-']),
    ]
    await write(table(['QUEUE', name], rows))
  })
}

async function bindingsOf(peer: Peer, queue: string) {
  return (await peer.exchanges()).flatMap(({ name: exchange, bindings }) =>
    bindings.flatMap(({ to, name, ...binding }) => (to === 'queue' && name === queue ? { exchange, ...binding } : [])),
  )
}
