/**
 * The base is a replica's snapshot. It holds the state of the log up to a committed batch, so that the batches up to
 * there can be deleted. All replicas compute the same snapshot for the same batch. A snapshot is stored and sent in
 * pieces. See docs/internals/logs.md, "Removing records".
 */
import { z } from 'zod'
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import { WireError } from '../../../base/wire/error.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import { parseValue } from '../../../cluster/registry/kind.ts'
import { decodeOpening, encodeOpening, isElected, isFounder, type Opening, readFeedId } from '../consensus/opening.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import { decodeRemoval, encodeRemoval } from '../state/batch-notes.ts'
import type { ChainBase } from '../state/chain.ts'
import type { ContentBase } from '../state/contents.ts'
import type { ProducerState, ProducersBase } from '../state/producers.ts'
import type { RegisterChange } from '../state/registers.ts'
import type { StorageTime } from '../state/storage-times.ts'

export interface Base extends Omit<ChainBase, 'opening'>, ContentBase {
  /**
   * The openings that prove that the last leader was elected. An opening is a leader's first batch.
   *
   * The list starts with the log's creator and ends with the last leader. Each opening lists voters, and the next
   * opening contains the votes of those voters.
   */
  readonly openings: readonly Opening[]
  /**
   * The partition's registers, ordered by version. All registers take their versions from one counter. If the latest
   * change deleted a register, the list ends with that deletion. Otherwise the counter's value would be lost.
   */
  readonly registers: readonly RegisterChange[]
  /** Set if the log has had blocks. */
  readonly producers?: ProducersBase | undefined
  /** Stored only together with `producers`. */
  readonly storageTimes?: readonly StorageTime[] | undefined
}

/** A base snapshot without the index of record keys. That index is rebuilt from the snapshot's records. */
export type BaseState = Omit<Base, 'keys'>

/** A snapshot of a log with blocks has its head in `blocksHead`. */
const fields = { head: 1, opening: 2, run: 3, register: 4, blocksHead: 10, producer: 11, storageTime: 12 } as const

const producerState = z.object({
  producer: z.number(),
  epoch: z.number(),
  recent: z.array(z.tuple([z.number(), z.number(), z.number()])),
  open: z.number().optional(),
  ended: z.number(),
  offset: z.number(),
  time: z.number(),
  sequenceId: z
    .string()
    .regex(/^-?\d+$/)
    .optional(),
})

export function openingOf({ openings }: Pick<Base, 'openings'>): Opening {
  return openings.at(-1) as Opening
}

/**
 * Appends `next`, the opening (first batch) of a new leader. Drops the earlier openings that are not needed to prove
 * that this leader was elected.
 */
export function withOpening(topic: TopicName, openings: readonly Opening[], next: Opening): Opening[] {
  const elector = openings.findIndex((opening) => isElected(topic, next, opening))
  return [...openings.slice(0, elector + 1), next]
}

/**
 * Verifies the succession of leaders in a snapshot. The first leader must be the log's creator. Each later leader must
 * have been elected by the voters that its predecessor listed.
 */
export function isBaseElected(topic: TopicName, creator: ReplicaId, { openings }: BaseState): boolean {
  return openings.every((opening, at) => {
    const previous = openings[at - 1]
    return previous === undefined ? isFounder(opening, creator) : isElected(topic, opening, previous)
  })
}

/**
 * Encodes a snapshot's metadata, split into pieces of limited size. The snapshot's records are encoded separately, in
 * `log-part.ts`.
 */
export function* encodeBase({
  position,
  feed,
  offset,
  removal,
  openings,
  known,
  registers,
  producers,
  storageTimes = [],
}: BaseState): Generator<Uint8Array> {
  let piece = new MessageWriter()
  let bytes = 0
  const add = function* (field: number, part: Uint8Array) {
    if (bytes > 0 && bytes + part.length > limits.logBasePieceBytes) {
      yield piece.finish()
      piece = new MessageWriter()
      bytes = 0
    }
    piece.bytes(field, part)
    bytes += part.length
  }
  const head = new MessageWriter().int(1, position.term).int(2, position.seq).text(3, feed).int(4, offset)
  head.bytes(5, encodeRemoval(removal))
  if (producers === undefined) yield* add(fields.head, head.finish())
  else yield* add(fields.blocksHead, head.bool(6, producers.hasForgotten).finish())
  for (const state of producers?.states ?? []) yield* add(fields.producer, Buffer.from(JSON.stringify(state)))
  for (const [end, time] of storageTimes)
    yield* add(fields.storageTime, new MessageWriter().int(1, end).int(2, Math.ceil(time)).finish())
  for (const opening of openings) yield* add(fields.opening, encodeOpening(opening))
  for (const { publisher, first, count, offset } of known) {
    const run = new MessageWriter().bytes(1, Buffer.from(publisher, 'hex'))
    yield* add(fields.run, run.int(2, first).int(3, count).int(4, offset).finish())
  }
  for (const { name, version, value } of registers)
    yield* add(fields.register, new MessageWriter().text(1, name).int(2, version).bytes(3, value).finish())
  yield piece.finish()
}

/** Throws `WireError`. */
export function decodeBase(pieces: readonly Uint8Array[]): BaseState {
  const parts = pieces.map((piece) => new MessageReader(piece))
  const all = (field: number) => parts.flatMap((piece) => piece.all(field))
  const [blocksHead] = all(fields.blocksHead)
  const first = blocksHead ?? all(fields.head)[0]
  const openings = all(fields.opening).map(decodeOpening)
  if (first === undefined || openings.length === 0) throw new WireError('a base snapshot is incomplete')
  const head = new MessageReader(first)
  const position = { term: head.int(1), seq: head.int(2) }
  if (openings.at(-1)?.term !== position.term || position.seq === 0)
    throw new WireError('a base snapshot lacks the opening of its last term')
  const storageTimes = all(fields.storageTime).map((each): StorageTime => {
    const entry = new MessageReader(each)
    return [entry.int(1), entry.int(2)]
  })
  return {
    position,
    feed: readFeedId(head.text(3)),
    offset: head.int(4),
    removal: decodeRemoval(head.bytes(5)),
    openings,
    ...(blocksHead && { producers: { states: all(fields.producer).map(decodeProducer), hasForgotten: head.bool(6) } }),
    ...(storageTimes.length > 0 && { storageTimes }),
    known: all(fields.run).map((each) => {
      const run = new MessageReader(each)
      const publisher = Buffer.from(run.bytes(1, 8)).toString('hex')
      const count = run.int(3)
      if (count > limits.logPendingMax) throw new WireError('a base snapshot lists too many records for one publisher')
      return { publisher, first: run.int(2), count, offset: run.int(4) }
    }),
    registers: all(fields.register).map((each) => {
      const register = new MessageReader(each)
      return { name: register.text(1), version: register.int(2), value: register.bytes(3) }
    }),
  }
}

function decodeProducer(bytes: Uint8Array): ProducerState {
  const state = parseValue(producerState, Buffer.from(bytes).toString())
  if (state === undefined) throw new WireError('a base snapshot has an invalid producer')
  return state
}
