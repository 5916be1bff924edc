/**
 * A checkpoint holds the state that a replica has derived from its committed batches, so that a start need not read
 * those batches again. Unlike a base snapshot, a checkpoint is only a cache: it replaces no batch, and is never sent to
 * another replica. See docs/internals/logs.md, "Checkpoints".
 */
import { crc32 } from 'node:zlib'
import { unlessMalformed } from '../../../base/wire/error.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import type { Opening } from '../consensus/opening.ts'
import type { CommittedFeed } from '../state/chain.ts'
import type { AbortedRange } from '../state/producers.ts'
import type { StoredTimes } from '../state/time-index.ts'
import { type BaseState, decodeBase, encodeBase } from './base.ts'

type KeyEntry = readonly [key: string, offset: number]

export interface Checkpoint {
  /** The state after the last committed batch. */
  readonly state: Omit<BaseState, 'openings'>
  /** The feeds of the committed log, from the base snapshot on. */
  readonly feeds: readonly CommittedFeed[]
  readonly aborted: readonly AbortedRange[]
  readonly times: StoredTimes
  /** The entries of the key index that the base snapshot does not cover, in offset order. */
  readonly keys: readonly KeyEntry[]
  /** For each producer with an open transaction, the keys of that transaction. */
  readonly openKeys: readonly (readonly [producer: number, keys: readonly KeyEntry[]])[]
}

/** The parts of a checkpoint that are stored as JSON. */
interface Summary extends Omit<Checkpoint, 'state' | 'feeds'> {
  readonly feeds: (Omit<CommittedFeed, 'opening' | 'starts'> & { dropped: number; length: number; sizes: number[] })[]
}

/** Raise the version whenever the format or the meaning of the state changes. Other versions are ignored. */
const version = 1
const fields = { version: 1, state: 2, summary: 3, pages: 4 } as const
const sumBytes = 4

export function encodeCheckpoint({ state, feeds, ...rest }: Checkpoint): Uint8Array {
  const out = new MessageWriter().int(fields.version, version)
  for (const piece of encodeBase({ ...state, openings: feeds.map(({ opening }) => opening) }))
    out.bytes(fields.state, piece)
  const summary: Summary = {
    ...rest,
    feeds: feeds.map(({ feed, skipped, end, starts: { pages, dropped, length } }) => {
      return { feed, skipped, end, dropped, length, sizes: pages.map((page) => page.length) }
    }),
  }
  out.bytes(fields.summary, Buffer.from(JSON.stringify(summary)))
  out.bytes(fields.pages, Buffer.from(feeds.map(({ starts }) => starts.pages.join('')).join(''), 'latin1'))
  const body = out.finish()
  const sum = Buffer.alloc(sumBytes)
  sum.writeUInt32LE(crc32(body))
  return Buffer.concat([sum, body])
}

/** Returns undefined if the checkpoint is damaged, or has another version. */
export function decodeCheckpoint(stored: Uint8Array): Checkpoint | undefined {
  const body = stored.subarray(sumBytes)
  if (body.length === 0 || Buffer.from(stored.subarray(0, sumBytes)).readUInt32LE() !== crc32(body)) return undefined
  return unlessMalformed(() => {
    const message = new MessageReader(body)
    return message.int(fields.version) === version ? checkpointIn(message) : undefined
  })
}

function checkpointIn(message: MessageReader): Checkpoint {
  // Copy the pieces, because the votes in an opening would keep the whole checkpoint in memory.
  const { openings, ...state } = decodeBase(message.all(fields.state).map((piece) => new Uint8Array(piece)))
  const summary = JSON.parse(Buffer.from(message.bytes(fields.summary)).toString()) as Summary
  const packed = Buffer.from(message.bytes(fields.pages))
  let next = 0
  const feeds = summary.feeds.map(({ dropped, length, sizes, ...feed }, at) => {
    const pages = sizes.map((size) => {
      next += size
      return packed.toString('latin1', next - size, next)
    })
    return { ...feed, opening: openings[at] as Opening, starts: { pages, dropped, length } }
  })
  return { ...summary, state, feeds }
}
