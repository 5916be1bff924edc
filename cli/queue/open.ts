/** Opens queues for commands. Opening a queue creates it, so most commands first check that the queue exists. */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type GroupSettings,
  isError,
  type Peer,
  type Queue,
  type QueueOptions,
  type QueueSummary,
} from '../../node/index.ts'
import { type Opened, type PlaceOptions, withPeer } from '../connect/open.ts'
import { discover, discoveryMs, notFound } from '../noun/existing.ts'

export interface QueueCommandOptions extends PlaceOptions {
  visibility?: number
  maxReceives?: number
  deadLetter?: string
  engine?: QueueOptions['engine']
  fifo?: boolean
  quorum?: boolean
  keepPlace?: boolean
  strictPriority?: boolean
  dropDead?: boolean
  keepDropped?: boolean
  maxLength?: number
  maxBytes?: number
  overflow?: 'drop-head' | 'reject-publish'
}

export type ByteQueue = Queue<Uint8Array>

interface OpenRule {
  /** Whether a missing queue is created. Default: only if settings are given, so that a typo creates no queue. */
  creates?: boolean
  /** Rejects if the queue must not be opened. */
  check?(peer: Peer, name: string, stop: AbortSignal): Promise<void>
  isPatient?: boolean
  stop?: AbortSignal
}

/** Opens a queue and applies the settings among `options`. Throws `GroupConflict` if a fixed setting differs. */
export async function withQueue<R>(
  name: string,
  options: QueueCommandOptions,
  act: (queue: ByteQueue, opened: Opened, stop: AbortSignal) => Promise<R>,
  wish: OpenRule = {},
): Promise<R> {
  const asked = optionsOf(options)
  const { creates = Object.keys(asked).length > 0 } = wish
  const withIt = async (opened: Opened, stop: AbortSignal) => {
    if (!creates && !(await isKnown(opened.peer, name, stop))) throw notFound('queue', name)
    await wish.check?.(opened.peer, name, stop)
    return act(await openQueue(opened.peer, name, asked), opened, stop)
  }
  return withPeer(options, withIt, wish.stop, wish.isPatient)
}

/** Opens a queue and changes nothing. Unlike `withQueue`, it does not turn a topic of that name into a queue. */
export function withExistingQueue<R>(
  name: string,
  options: PlaceOptions,
  act: (queue: ByteQueue, opened: Opened, stop: AbortSignal) => Promise<R>,
): Promise<R> {
  return withPeer(options, async (opened, stop) => {
    const found = await discover(async () => (await isQueue(opened.peer, name)) || undefined, stop)
    if (!found) throw notFound('queue', name)
    return act(await openQueue(opened.peer, name, {}), opened, stop)
  })
}

/** Whether the name belongs to a queue, which need not have been opened, or to dead letters. */
export async function isQueue(peer: Peer, name: string): Promise<boolean> {
  const topic = (await peer.topics()).find((each) => each.name === name)
  if (topic?.kinds !== undefined) return true
  // A queue has no topic before its first record, and a nearly full registry stores no kinds.
  const isMeant = (queue: QueueSummary) => queue.name === name || (topic && queue.settings.deadLetter === name)
  if ((await peer.queues()).some(isMeant)) return true
  const bindings = (await peer.exchanges()).flatMap((exchange) => exchange.bindings)
  return bindings.some((binding) => binding.to === 'queue' && binding.name === name)
}

/** Whether a topic or queue has this name. Waits a while, because another peer may have just created the queue. */
async function isKnown(peer: Peer, name: string, stop: AbortSignal): Promise<boolean> {
  const end = Date.now() + discoveryMs
  for (let isFirst = true; !stop.aborted; isFirst = false) {
    if ((await peer.topics()).some((topic) => topic.name === name)) return true
    // A dead-letter queue, and a queue that a protocol has declared, have no topic before their first record.
    const isListed = (queue: QueueSummary) => queue.name === name || queue.settings.deadLetter === name
    if ((isFirst || Date.now() > end) && (await peer.queues()).some(isListed)) return true
    if (Date.now() > end) break
    await sleep(100)
  }
  return false
}

export async function openQueue(peer: Peer, name: string, asked: QueueOptions): Promise<ByteQueue> {
  const open = async (options: QueueOptions) => {
    const queue = peer.queue<Uint8Array>(name, { ...options, codec: 'bytes' })
    // Browsing opens the queue, which applies the settings. Sending would not apply them.
    await queue.browse({ max: 0 })
    return queue
  }
  const changed = Object.keys(asked).filter((name) => !['fifo', 'quorum', 'engine'].includes(name))
  const known = changed.length > 0 ? (await peer.queues()).find((queue) => queue.name === name) : undefined
  if (known !== undefined) {
    // A peer ignores a request that repeats its previous one. Requesting the current values first avoids that.
    const has: QueueOptions = { ...unsetSettings, ...known.settings }
    const current = Object.fromEntries(changed.map((name) => [name, has[name as keyof QueueOptions]]))
    await open({ ...optionsLike(known.settings), ...current })
  }
  try {
    return await open(asked)
  } catch (error) {
    if (!isError(error, 'GroupConflict')) throw error
    return open({ ...optionsLike(error.data.has), ...asked })
  }
}

/** The values of the optional settings in a queue where they were never set. */
export const unsetSettings = {
  keepPlace: false,
  strictPriority: false,
  dropDead: false,
  keepDropped: false,
  maxLength: 0,
  maxBytes: 0,
  overflow: 'drop-head',
} as const

export function optionsOf(given: QueueCommandOptions): QueueOptions {
  const { visibility, maxReceives, deadLetter, fifo, quorum, engine } = given
  const names = (Object.keys(unsetSettings) as (keyof typeof unsetSettings)[]).filter(
    (name) => given[name] !== undefined,
  )
  return {
    ...(visibility !== undefined && { visibilityMs: visibility }),
    ...(maxReceives !== undefined && { maxReceives }),
    ...(deadLetter !== undefined && { deadLetter }),
    ...Object.fromEntries(names.map((name) => [name, given[name]])),
    ...(engine && { engine }),
    ...(fifo && { fifo }),
    ...(quorum && { quorum }),
  }
}

function optionsLike({ type, quorum }: GroupSettings): QueueOptions {
  return { quorum, fifo: type === 'key-shared' }
}
