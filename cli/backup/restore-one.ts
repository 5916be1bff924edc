/**
 * Copies one queue, topic or log from a backup into a running cluster. A temporary peer that no other peer accepts
 * opens the backup. The records are published anew, because a deletion hides the original batches for good.
 */
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { storedNameOf } from '../../node/base/namespace.ts'
import { createPeer, GrapevineError, type Peer, restoreBackup } from '../../node/index.ts'
import { inside } from '../connect/open.ts'

export interface Wanted {
  readonly file: string
  readonly kind: 'queue' | 'topic' | 'log'
  readonly name: string
  /** The name in the cluster. */
  readonly as: string
  readonly namespace: string
  readonly signal: AbortSignal
}

interface Copy extends Wanted {
  readonly source: Peer
  readonly target: Peer
}

const bytes = { codec: 'bytes' } as const
const dedupHeader = 'grapevine-dedup'
const recordsAtOnce = 500
const bytesAtOnce = 4 * 2 ** 20
/** A read never ends by itself, so the temporary peer appends this record first, and the copy stops there. */
const endMark = Uint8Array.of(0)

/** Resolves with the number of copied records. `cluster` must not be a view of a namespace. */
export async function restoreOne(cluster: Peer, wanted: Wanted): Promise<number> {
  const { file, kind, name, as, namespace, signal } = wanted
  const target = inside(cluster, cluster.namespace(namespace))
  const taken = kind === 'log' ? await target.logs() : [...(await target.topics()), ...(await target.queues())]
  if (taken.some((each) => each.name === as))
    throw invalid('as', `${as} exists in the cluster: delete it first, or choose another name with --as`)
  const data = await mkdtemp(join(tmpdir(), 'grapevine-restore-'))
  try {
    const { missing = [] } = await restoreBackup({ file, data, newId: true, signal })
    const mesh = randomBytes(32).toString('hex')
    const peer = await createPeer({
      data,
      mesh,
      changeMesh: true,
      listen: [],
      discover: false,
      neverAlone: false,
      logLevel: 'silent',
    })
    try {
      const source = inside(peer, peer.namespace(namespace))
      const fullName = storedNameOf(namespace, name)
      const lacks = (each: (typeof missing)[number]) => each.kind === kind || (kind === 'queue' && each.kind !== 'log')
      if (missing.some((each) => each.name === fullName && lacks(each)))
        throw invalid(kind, `${file} lacks all or part of ${kind} ${name}: use another peer's backup`)
      const listed = await (kind === 'log' ? source.logs() : kind === 'queue' ? source.queues() : source.topics())
      if (!listed.some((each) => each.name === name)) throw invalid(kind, `${file} has no ${kind} ${name}`)
      await standAlone(peer)
      if (kind !== 'queue') await source.schemas().setRequired(name, false)
      return await { queue: copyQueue, topic: copyTopic, log: copyLog }[kind]({ ...wanted, source, target })
    } finally {
      await peer.close()
    }
  } finally {
    await rm(data, { recursive: true, force: true })
  }
}

/** Removes the other members, and recovers the logs, including those of queues. */
async function standAlone(peer: Peer): Promise<void> {
  const others = (await peer.peers()).filter(({ id }) => id !== peer.id)
  await Promise.all(others.map(({ id }) => peer.removePeer(id, { force: true })))
  const logs = new Set((await peer.shortfalls()).flatMap(({ kind, name }) => (kind === 'log' ? name : [])))
  await Promise.all([...logs].map((name) => peer.log(name).recover()))
}

/** Publishing to the queue's topic keeps the headers that `send` would replace, such as priority, delay and expiry. */
async function copyQueue({ source, target, name, as, signal }: Copy): Promise<number> {
  const from = source.queue(name, bytes)
  const { records } = await from.stats()
  const messages = records === 0 ? [] : await from.browse({ max: records })
  // A call that gives no setting would not create the queue.
  await target.queue(as, bytes).configure({ paused: null, ...(await from.configure()) })
  for await (const some of inBatches(messages, signal))
    await target.topic(as, bytes).publishMany(
      // Messages that were sent far apart may share a deduplication id, and now arrive together.
      some.map(({ value, key, headers: { [dedupHeader]: _id, ...headers } }) => ({ value, key, headers })),
    )
  return messages.length
}

async function copyTopic({ source, target, name, as, signal }: Copy): Promise<number> {
  const [from, to] = [source.topic(name, bytes), target.topic(as, bytes)]
  const { retention, keep, compact } = await from.settings()
  await from.configure({ retention: null })
  const end = randomBytes(16).toString('hex')
  await from.publish(endMark, { headers: { end }, confirm: 0 })
  await to.configure({ retention, keep, compact })
  let count = 0
  const records = before(from.subscribe({ from: 'earliest' }), ({ headers }) => headers.end === end)
  for await (const some of inBatches(records, signal)) {
    await to.publishMany(some.map(({ value, key, headers }) => ({ value, key, headers })))
    count += some.length
  }
  return count
}

/** Transactions keep binary keys, repeated headers, tombstones and times, which `append` would lose. */
async function copyLog({ source, target, name, as, signal }: Copy): Promise<number> {
  const from = source.log(name, bytes)
  const { partitions, replicas, keyHash, keyIndex } = await from.status()
  const { retention, compact, acknowledged, ttlMs, backlog } = await from.settings()
  await from.configure({ retention: null, acknowledged: null, ttlMs: null, backlog: null })
  const numbers = [...Array(partitions).keys()]
  const ends = await Promise.all(numbers.map((partition) => from.append(endMark, { partition })))
  const to = target.log(as, { ...bytes, partitions, replicas, keyHash, keyIndex })
  await to.create()
  const producer = target.producer(`restore-${as}`)
  let count = 0
  for (const { partition, offset } of ends) {
    const records = before(from.readRaw({ from: 'earliest', partition, signal }), (each) => each.offset >= offset)
    for await (const some of inBatches(records, signal)) {
      await producer.transaction((transaction) =>
        Promise.all(
          some.map(({ key, value, headers, time }) =>
            transaction.appendRaw(to, { key, value, headers, time }, { partition }),
          ),
        ),
      )
      count += some.length
    }
    signal.throwIfAborted()
  }
  await to.configure({ retention, compact, acknowledged, ttlMs, backlog })
  return count
}

async function* before<R>(records: AsyncIterable<R>, isEnd: (record: R) => boolean): AsyncGenerator<R> {
  for await (const record of records) {
    if (isEnd(record)) return
    yield record
  }
}

async function* inBatches<R extends { value: Uint8Array | null }>(
  records: AsyncIterable<R> | Iterable<R>,
  signal: AbortSignal,
): AsyncGenerator<R[]> {
  let [some, size] = [[] as R[], 0]
  for await (const record of records) {
    signal.throwIfAborted()
    size += record.value?.length ?? 0
    if (some.push(record) < recordsAtOnce && size < bytesAtOnce) continue
    yield some
    ;[some, size] = [[], 0]
  }
  if (some.length > 0) yield some
}

function invalid(option: string, message: string): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', message, { option })
}
