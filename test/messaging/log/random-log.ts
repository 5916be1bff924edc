/** Writes the batches of a random partition: several terms, void batches, blocks, transactions, keys and registers. */

import type { FeedId } from '../../../node/base/types.ts'
import { encodeMarker } from '../../../node/base/wire/block.ts'
import { encodeRecords } from '../../../node/base/wire/body.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { signVote } from '../../../node/messaging/log/consensus/opening.ts'
import { beginning, type Position } from '../../../node/messaging/log/consensus/position.ts'
import { replicaIdOf } from '../../../node/messaging/log/consensus/replica-id.ts'
import { type BatchNotes, encodeNotes, nothingRemoved } from '../../../node/messaging/log/state/batch-notes.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import type { Rng } from '../../../sim/world/random.ts'
import { startTime, topic } from '../../storage/store/fixture.ts'
import { blockOf, keyed } from './block-tools.ts'

const key = signingKeyOf(new Uint8Array(32))
export const creator = replicaIdOf(peerIdOf(key.publicKey), '0'.repeat(16))

/** The state of the log after one of its batches. */
interface Step extends Position {
  readonly feed: FeedId | undefined
  readonly end: number
  readonly start: number
  readonly version: number
}

export class RandomLog {
  readonly batches: Batch[] = []
  /** Each publisher never resends a sequence number below its floor. */
  readonly floors = new Map<string, number>()
  readonly #random: Rng
  readonly #steps: Step[] = [{ ...beginning, feed: undefined, end: 0, start: 0, version: 0 }]
  /** The index of the last committed step. */
  #committed = 0
  #term = 0
  #writer: FeedWriter | undefined

  constructor(random: Rng) {
    this.#random = random
    this.elect()
  }

  get #last(): Step {
    return this.#steps.at(-1) as Step
  }

  /** Starts a term, which discards the uncommitted batches, and also the last `lost` committed batches. */
  elect(lost = 0, isRecovery = false): void {
    this.#committed -= lost
    this.#steps.length = this.#committed + 1
    const term = ++this.#term
    const { feed: continues, end: offset, term: lastTerm, seq } = this.#last
    const votes = [{ voter: creator, signature: signVote(key, topic, term, creator, creator) }]
    const mandate = { term, leader: creator, voters: [creator], before: [creator], votes }
    const opening = { ...mandate, after: { term: lastTerm, seq }, continues, offset, ...(isRecovery && { isRecovery }) }
    this.#writer = new FeedWriter(key, topic, startTime, this.#random.bytes(8))
    this.#seal([], { opening }, { term, seq: 1, feed: this.#writer.feed })
  }

  /** Writes batches. With `removes`, retention advances now and then. */
  write(count: number, removes = false): void {
    const random = this.#random
    for (let left = count; left > 0; left--) {
      if (random.chance(0.7)) this.#committed = this.#steps.length - 1
      const { end, version, seq } = this.#last
      const number = this.batches.length + 10
      const start = removes && random.chance(0.1) ? random.int(this.#last.start, end) : this.#last.start
      const value = random.bytes(random.int(0, 2))
      const changes = random.chance(0.3) ? [{ name: random.pick(['a', 'b', 'c']), version: version + 1, value }] : []
      const kind = random.pick(['none', 'record', 'block', 'block', 'marker'] as const)
      const { records, span } = this.#recordsOf(kind)
      const run = { publisher: random.pick(['ab', 'cd']).repeat(8), first: number, count: 1, floor: number - 10 }
      if (span > 0) this.floors.set(run.publisher, run.floor)
      const notes = { changes, runs: span > 0 ? [run] : [], hasBlocks: kind === 'block' || kind === 'marker' }
      const step = { seq: seq + 1, end: end + span, start, version: version + changes.length }
      this.#seal(records, notes, step)
    }
  }

  #recordsOf(kind: 'none' | 'record' | 'block' | 'marker') {
    const random = this.#random
    const [producer, time, name] = [random.int(1, 3), random.int(1, 1_000), `key ${random.int(1, 9)}`]
    if (kind === 'none') return { records: [], span: 0 }
    if (kind === 'record') return { records: [{ key: name, value: random.bytes(1) }], span: 1 }
    const marker = random.pick(['commit', 'abort'] as const)
    if (kind === 'marker')
      return { records: [{ value: encodeMarker({ producer, epoch: 0, transaction: time, marker }, time) }], span: 1 }
    const span = random.int(1, 3)
    const options = { producer, epoch: 0, sequence: time, isTransactional: producer > 1 }
    return { records: [{ value: blockOf(Array(span).fill({ ...keyed(name, 'v'), time }), options) }], span }
  }

  #seal(records: { value: Uint8Array }[], notes: Partial<BatchNotes>, change: Partial<Step>): void {
    const step = { ...this.#last, ...change }
    const { term, seq } = this.#steps[this.#committed] as Step
    const removal = step.start > 0 ? { ...nothingRemoved, start: step.start } : nothingRemoved
    const value = encodeNotes({ term: step.term, committed: { term, seq }, removal, runs: [], changes: [], ...notes })
    const body = encodeRecords([...records, { value }], startTime)
    this.batches.push((this.#writer as FeedWriter).seal(body, records.length + 1, { time: startTime, tick: 0 }))
    this.#steps.push(step)
  }
}
