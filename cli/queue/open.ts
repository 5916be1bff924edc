/** Opens queues for commands. */
import { type InventoryQueue, limits, type Peer, type Queue, type QueueSummary } from '../../node/index.ts'
import { type Opened, type PlaceOptions, warn, withPeer } from '../connect/open.ts'
import { discover, notFound } from '../noun/existing.ts'
import { type SettingOptions, settingsIn } from './settings.ts'

export type QueueCommandOptions = PlaceOptions & SettingOptions

export type ByteQueue = Queue<Uint8Array>

type Act<R> = (queue: ByteQueue, opened: Opened, stop: AbortSignal) => Promise<R>

/** For commands that may create the queue. Applies the settings among `options`. */
export function withQueue<R>(
  name: string,
  options: QueueCommandOptions,
  act: Act<R>,
  wish: { isPatient?: boolean; stop?: AbortSignal } = {},
): Promise<R> {
  const withIt = async (opened: Opened, stop: AbortSignal) => {
    await warnOfTopic(opened.peer, name)
    return act(await openQueue(opened.peer, name, options), opened, stop)
  }
  return withPeer(options, withIt, wish.stop, wish.isPatient)
}

export async function warnOfTopic(peer: Peer, name: string): Promise<void> {
  const topic = (await peer.topics()).find((each) => each.name === name)
  if (topic === undefined || topic.kinds !== undefined || (topic.records === 0 && topic.held !== 'none')) return
  warn(`${name} is a topic. A queue of that name gets copies of its records, and its publishes then need a majority`)
}

/** Rejects with `InvalidOption` if there is no such queue, so that a mistyped name does not pass for an empty queue. */
export function withExistingQueue<R>(name: string, options: PlaceOptions, act: Act<R>): Promise<R> {
  return withPeer(options, async (opened, stop) => {
    if (!(await findsQueue(opened.peer, name, stop))) throw notFound('queue', name)
    return act(await openQueue(opened.peer, name), opened, stop)
  })
}

/** Waits a while, because another peer may have just created the queue. */
export async function findsQueue(peer: Peer, name: string, stop: AbortSignal): Promise<boolean> {
  return (await discover(async () => (await isQueue(peer, name)) || undefined, stop)) ?? false
}

/** A dead-letter queue counts even before its first dead letter has created it. */
async function isQueue(peer: Peer, name: string): Promise<boolean> {
  const isMeant = (queue: QueueSummary) => queue.name === name || queue.settings.deadLetter === name
  const isStored = ({ storedName }: InventoryQueue) => storedName === name
  const listed = await peer.queues()
  if (listed.some(isMeant)) return true
  // The list of queues may be cut short.
  if (listed.length >= limits.groupsListedMax) return (await peer.inventory()).queues.some(isStored)
  const bindings = (await peer.exchanges()).flatMap((exchange) => exchange.bindings)
  return bindings.some((binding) => binding.to === 'queue' && binding.name === name)
}

/** Rejects with `GroupConflict` if `fifo` is given for a queue that has another order. */
export async function openQueue(peer: Peer, name: string, options: SettingOptions = {}): Promise<ByteQueue> {
  const { fifo, ...change } = settingsIn(options)
  const queue = peer.queue<Uint8Array>(name, { ...(fifo && { fifo }), codec: 'bytes' })
  // A peer ignores options that repeat its previous ones, even if another peer has changed the queue since.
  if (Object.keys(change).length > 0) await queue.configure(change)
  return queue
}
