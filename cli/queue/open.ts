import { setTimeout as sleep } from 'node:timers/promises'
import {
  GrapevineError,
  type GroupSettings,
  isError,
  type Peer,
  type Queue,
  type QueueOptions,
  type QueueSummary,
} from '../../node/index.ts'
import { type Opened, type PlaceOptions, withPeer } from '../open.ts'

export interface QueueCommandOptions extends PlaceOptions {
  visibility?: number
  maxReceives?: number
  deadLetter?: string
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

/** How long a new queue may take to become known to all peers. */
const discoveryMs = 3_000

interface OpenRule {
  /** Default: only if options set the queue up, because a mistyped name would stay for good. */
  creates?: boolean
  /** Rejects if the queue must not be opened. */
  check?(peer: Peer, name: string): Promise<void>
  isPatient?: boolean
  stop?: AbortSignal
}

/** Opens a queue with its existing settings, changed as asked. Throws `GroupConflict` if one cannot change. */
export async function withQueue<R>(
  name: string,
  options: QueueCommandOptions,
  act: (queue: ByteQueue, opened: Opened, stop: AbortSignal) => Promise<R>,
  wish: OpenRule = {},
): Promise<R> {
  const asked = optionsOf(options)
  const { creates = Object.keys(asked).length > 0 } = wish
  const withIt = async (opened: Opened, stop: AbortSignal) => {
    if (!creates && !(await isKnown(opened.peer, name, stop))) {
      const sentence = `there is no queue ${name}, as far as is known here: \`grapevine queue list\` lists those there are`
      throw new GrapevineError('InvalidOption', sentence, { option: 'queue' })
    }
    await wish.check?.(opened.peer, name)
    return act(await queueOf(opened.peer, name, asked), opened, stop)
  }
  return withPeer(options, withIt, wish.stop, wish.isPatient)
}

/** A queue that another peer has just created may not be known here yet. */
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

async function queueOf(peer: Peer, name: string, asked: QueueOptions): Promise<ByteQueue> {
  const open = async (options: QueueOptions) => {
    const queue = peer.queue<Uint8Array>(name, { ...options, codec: 'bytes' })
    // Sending alone does not apply the settings.
    await queue.browse({ max: 0 })
    return queue
  }
  const changed = Object.keys(asked).filter((name) => name !== 'fifo' && name !== 'quorum')
  const known = changed.length > 0 ? (await peer.queues()).find((queue) => queue.name === name) : undefined
  if (known !== undefined) {
    // The peer ignores settings it was asked for before; asking for the current ones first makes them new again.
    const has: QueueOptions = { ...usual, ...known.settings }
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

/** Settings of a queue for which nobody has asked. */
const usual = {
  keepPlace: false,
  strictPriority: false,
  dropDead: false,
  keepDropped: false,
  maxLength: 0,
  maxBytes: 0,
  overflow: 'drop-head',
} as const

function optionsOf(given: QueueCommandOptions): QueueOptions {
  const { visibility, maxReceives, deadLetter, fifo, quorum } = given
  const names = (Object.keys(usual) as (keyof typeof usual)[]).filter((name) => given[name] !== undefined)
  return {
    ...(visibility !== undefined && { visibilityMs: visibility }),
    ...(maxReceives !== undefined && { maxReceives }),
    ...(deadLetter !== undefined && { deadLetter }),
    ...Object.fromEntries(names.map((name) => [name, given[name]])),
    ...(fifo && { fifo }),
    ...(quorum && { quorum }),
  }
}

function optionsLike({ type, quorum }: GroupSettings): QueueOptions {
  return { quorum, fifo: type === 'key-shared' }
}
