/**
 * Stores the blocks of another system's partition at the offsets that they have there. A partition accepts them only
 * at its end, and only while it has nothing else. See docs/internals/logs.md, "Blocks".
 */
import { limits } from '../../../base/limits.ts'
import type { TopicName } from '../../../base/types.ts'
import { splitBlocks } from '../../../base/wire/block.ts'
import { recordSize } from '../../../base/wire/body.ts'
import { buffer } from '../../../base/wire/bytes.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import { MessageReader, MessageWriter } from '../../../base/wire/protobuf.ts'
import type { LogContext } from '../context.ts'
import type { LeaderCall, OnOutcomes, Replica } from '../contract.ts'
import type { Closure } from '../transport/message.ts'

export interface Import {
  /** Names the other system's topic. */
  readonly origin: string
  /** The first offset of the first block. */
  readonly first: number
  /** The origin's first readable offset. Only the import that begins the partition applies it. */
  readonly start: number
  /** Consecutive blocks of no producer. Gaps fill the offsets between them. */
  readonly data: readonly Uint8Array[]
}

/** A partition's state, as a majority has committed it. */
export interface Imported {
  /** Empty if nothing was imported. */
  readonly origin: string
  /** The offsets before this one were imported. */
  readonly importedEnd: number
  readonly end: number
  /** Why the leader has refused blocks that were at the right offset. */
  readonly closure?: Closure | undefined
}

interface Mark {
  readonly origin: string
  readonly start: number
  readonly end: number
}

const importCall: LeaderCall<Import, Imported> = { name: 'import' }
const importedCall: LeaderCall<object, Imported> = { name: 'imported' }
/** Has the `Mark`. Each batch of imported blocks changes it, so it can never lag behind them. */
const register = 'imported'

type Context = Pick<LogContext, 'calls' | 'hooks' | 'me' | 'random'>

/** The methods reject with `NoMajority`. */
export class Imports {
  readonly #logs: Context
  /** The appends of one leadership share a publisher. */
  readonly #publishers = new WeakMap<object, { readonly id: string; next: number }>()

  constructor(logs: Context) {
    this.#logs = logs
    logs.calls.serve(importCall, (replica, request) => this.#onImport(replica, request))
    logs.calls.serve(importedCall, settled)
  }

  /** Safe to repeat. The result's `importedEnd` says where to continue, because some or all blocks may be refused. */
  store(topic: TopicName, request: Import, timeoutMs: number): Promise<Imported> {
    return this.#logs.calls.ask(topic, importCall, request, timeoutMs)
  }

  describe(topic: TopicName, timeoutMs: number): Promise<Imported> {
    return this.#logs.calls.ask(topic, importedCall, {}, timeoutMs)
  }

  async #onImport(replica: Replica, { origin, first, start, data }: Import): Promise<Imported | undefined> {
    const before = markOf(replica)
    const isNext = replica.end === first && before.end === first && (first === 0 || before.origin === origin)
    if (!isNext) return settled(replica)
    const source = first === 0 ? { origin, start } : before
    let closure: Closure | undefined
    const onOutcomes: OnOutcomes = ([outcome]) => {
      if (outcome !== undefined && 'closure' in outcome) closure = outcome.closure
    }
    for (const blocks of batchesOf(data.flatMap((part) => splitBlocks(buffer(part)))))
      if (!this.#append(replica, source, blocks, onOutcomes)) break
    const after = await settled(replica)
    return { ...after, closure }
  }

  /** Returns false unless the leader has taken all blocks. */
  #append(
    replica: Replica,
    { origin, start }: Omit<Mark, 'end'>,
    blocks: readonly Uint8Array[],
    onOutcomes: OnOutcomes,
  ): boolean {
    const { hooks, me, random } = this.#logs
    if (replica.leadership === undefined) return false
    const publisher = getOrAdd(this.#publishers, replica.leadership, () => ({
      id: Buffer.from(random.bytes(8)).toString('hex'),
      next: 1,
    }))
    const floor = publisher.next
    publisher.next += blocks.length
    const items = blocks.map((value, at) => ({ number: floor + at, record: { value } }))
    let taken = 0
    const onTaken = (count: number) => {
      taken = count
      return new Map([[register, new MessageWriter().text(1, origin).int(2, replica.end).int(3, start).finish()]])
    }
    hooks.append(replica, { publisher: publisher.id, floor, items, hasBlocks: true, onTaken }, onOutcomes, me)
    return taken === blocks.length
  }
}

/** Includes uncommitted blocks. */
function markOf({ registers }: Replica): Mark {
  const value = registers.get(register)?.value
  if (value === undefined) return { origin: '', start: 0, end: 0 }
  const fields = new MessageReader(value)
  return { origin: fields.text(1), end: fields.int(2), start: fields.int(3) }
}

/**
 * Resolves with the present state, once it is committed. Only committed offsets can be removed, so applying the
 * origin's start is a second step, which a leader may have left to its successor.
 */
async function settled(replica: Replica): Promise<Imported> {
  const { origin, start, end: importedEnd } = markOf(replica)
  const { end } = replica
  const confirm = () => new Promise<void>((resolve) => replica.confirm(resolve))
  await confirm()
  if (replica.start < start && start <= importedEnd) {
    replica.removeBefore(start)
    await confirm()
  }
  return { origin, importedEnd, end }
}

/** Splits blocks into groups that each fit into one batch, together with the register. */
function* batchesOf(blocks: readonly Uint8Array[]): Generator<Uint8Array[]> {
  let batch: Uint8Array[] = []
  let bytes = 0
  for (const value of blocks) {
    const size = recordSize({ value })
    if (batch.length > 0 && (bytes + size > limits.batchBytesMax || batch.length + 1 >= limits.batchRecordsMax)) {
      yield batch
      batch = []
      bytes = 0
    }
    batch.push(value)
    bytes += size
  }
  if (batch.length > 0) yield batch
}
