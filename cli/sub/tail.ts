import type { Message, Peer, SubscribeOptions, TopicName } from '../../node/index.ts'

type Batch = Message<Uint8Array>[]

interface Tail {
  /** Where to begin reading. */
  options: SubscribeOptions
  /**
   * The offset after the last record that the peer had at the start. Undefined if the peer is still fetching the topic.
   */
  end: number | undefined
}

/**
 * A topic that is being fetched counts as complete after `quietMs` without records, or after `fetchMs` in total. Both
 * values are guesses.
 */
const quietMs = 1_000
const fetchMs = 10_000

/**
 * Finds the position `count` records before the end. Returns the earliest position if the end is unknown, or if `some`
 * says that a filter will drop records.
 */
export async function findTail(peer: Peer, topic: string, count: number, some: boolean): Promise<Tail> {
  const known = (await peer.topics()).find(({ name }) => name === topic)
  if (known?.held !== 'carry') return { options: { from: 'earliest' }, end: undefined }
  const { startOffset, endOffset: end } = known
  if (some) return { options: { from: 'earliest' }, end }
  // The offset is used only once, so the peer does not have to keep storing the topic to preserve its offsets.
  const options = { from: Math.max(startOffset, end - count), keepsOffsets: false }
  return { options, end }
}

/** Yields the last `count` existing records of each topic, and then all new records. */
export async function* lastOf(
  batches: AsyncIterable<Batch>,
  count: number,
  { end, isWanted }: { end: number | undefined; isWanted(message: Message<Uint8Array>): boolean },
): AsyncGenerator<Batch> {
  const held = new Map<TopicName, Batch>()
  const iterator = batches[Symbol.asyncIterator]()
  try {
    let next = iterator.next()
    let isOld = end !== 0
    for (let latest = Number.POSITIVE_INFINITY; isOld && Date.now() < latest; next = iterator.next()) {
      const quiet = Promise.withResolvers<undefined>()
      const timer = held.size === 0 ? undefined : setTimeout(quiet.resolve, quietMs, undefined)
      const result = await Promise.race([next, quiet.promise]).finally(() => clearTimeout(timer))
      if (result === undefined || result.done) break
      latest = Math.min(latest, Date.now() + fetchMs)
      for (const message of result.value) {
        if (end !== undefined && message.offset >= end - 1) isOld = false
        if (!isWanted(message)) continue
        const last = held.get(message.topic) ?? []
        held.set(message.topic, last)
        const isNew = end !== undefined && message.offset >= end
        // The limit applies only to existing records.
        if (last.length === count && !isNew) last.shift()
        last.push(message)
      }
    }
    // The subscription may fail while the held records are printed. The loop below throws that error.
    next.catch(() => undefined)
    yield* held.values()
    held.clear()
    for (let result = await next; !result.done; result = await iterator.next()) yield result.value
  } finally {
    await iterator.return?.()
  }
}
