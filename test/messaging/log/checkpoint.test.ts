/** A start from a checkpoint gives the same log as a start that reads everything. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Batch } from '../../../node/base/wire/head.ts'
import { BaseKeeper } from '../../../node/messaging/log/snapshot/base-keeper.ts'
import { CheckpointKeeper } from '../../../node/messaging/log/snapshot/checkpoint-keeper.ts'
import type { BaseFiles } from '../../../node/messaging/log/snapshot/stored-base.ts'
import { Contents } from '../../../node/messaging/log/state/contents.ts'
import { type PartitionLog, StoredChain } from '../../../node/messaging/log/state/stored-chain.ts'
import { TimeIndex } from '../../../node/messaging/log/state/time-index.ts'
import type { TopicLog } from '../../../node/storage/store/topic-log.ts'
import { Rng } from '../../../sim/world/random.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { folder, startTime, topic } from '../../storage/store/fixture.ts'
import { creator, RandomLog } from './random-log.ts'

const test = suite('log checkpoints')
const slow = { deadlineMs: 120_000 }
Object.assign(limits, { logCheckpointAfterBytes: 64 * 1024 })

/** One replica's disk. */
class Replica {
  readonly values = new Map<string, Uint8Array>()
  readonly log: TopicLog
  reads = 0
  #stored = 0

  constructor(log: TopicLog) {
    this.log = log
  }

  static async with(batches: readonly Batch[]): Promise<Replica> {
    const replica = new Replica((await folder(undefined, 2_048).open()).log)
    await replica.store(batches)
    return replica
  }

  /** Stores the batches that are new since the last call. */
  async store(batches: readonly Batch[]): Promise<void> {
    while (this.#stored < batches.length) await this.log.append([batches[this.#stored++] as Batch])
  }

  /** Starts as a partition does. */
  async start({ usesCheckpoint = true, hasKeyIndex = false } = {}) {
    const { values } = this
    const files: BaseFiles = {
      get: async (name) => values.get(name),
      put: async (name, value) => void values.set(name, value),
      clear: async (prefix) => {
        for (const name of values.keys()) if (name.startsWith(prefix)) values.delete(name)
      },
    }
    const log: PartitionLog = new Proxy(this.log, {
      get: (target, name) => {
        if (name === 'recent') this.reads++
        const value = Reflect.get(target, name)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
    const options = { topic, creator, hasKeyIndex, log, breathe: () => undefined }
    const clock = { tasks: handClock().tasks, now: () => startTime, breathe: () => undefined }
    const bases = new BaseKeeper({ ...options, files, clock, send() {}, others: () => [], onTaken() {} })
    const base = await bases.load()
    const create = () => new StoredChain({ ...options, publishersMax: 10, base })
    const checkpoints = new CheckpointKeeper(files)
    this.reads = 0
    const stored = usesCheckpoint ? await checkpoints.open(create) : create()
    await stored.read()
    stored.commit()
    return { stored, bases, reads: this.reads, close: () => checkpoints.close(stored) }
  }

  /** Checks a start against a start without the checkpoint. Returns whether the checkpoint saved any reads. */
  async compare(hasKeyIndex = false, floors = new Map<string, number>()): Promise<boolean> {
    const whole = await this.start({ usesCheckpoint: false, hasKeyIndex })
    const resumed = await this.start({ hasKeyIndex })
    assert.equal(stateOf(resumed.stored, floors), stateOf(whole.stored, floors))
    return resumed.reads < whole.reads
  }
}

function stateOf(stored: StoredChain, floors: ReadonlyMap<string, number>): unknown {
  const { chain, contents, producers, registers, hasBlocks, stableEnd, lacksRemoved } = stored
  const { held, committed, committedEnd, base } = chain
  // A leader forgets the numbers below a floor as soon as the publisher names that floor, without a commit.
  const known = contents
    .known()
    .flatMap(({ publisher, first, count, offset }) =>
      Array.from({ length: count }, (_, at) => ({ publisher, number: first + at, offset: offset + at })),
    )
    .filter(({ publisher, number }) => number >= (floors.get(publisher) ?? 0))
  const state = {
    chain: { held, committed, committedEnd, base, newest: chain.newest?.term, hasBlocks, stableEnd, lacksRemoved },
    places: Array.from({ length: committedEnd + 1 }, (_, offset) => chain.find(offset)),
    contents: [contents.end, contents.removal, known.sort((a, b) => a.number - b.number)],
    keys: Array.from({ length: 10 }, (_, at) => contents.last(`key ${at}`)),
    producers: [producers.base, producers.aborted],
    registers: registers.committedChanges().map(({ name, version, value }) => [name, version, [...value]]),
    // After a new base snapshot, the time index may divide the log differently.
    times: base.term === 0 ? stored.times.ranges : stored.times.ranges.at(-1)?.to,
  }
  return JSON.parse(JSON.stringify(state))
}

async function checkpointed(batches = 60) {
  const written = new RandomLog(new Rng(1))
  written.write(batches)
  const replica = await Replica.with(written.batches)
  await (await replica.start()).close()
  return { written, replica, checkpoint: replica.values.get('checkpoint') as Uint8Array }
}

test(
  'a checkpoint and the batches after it give the same state as all batches, wherever the replica crashes',
  async () => {
    let saved = 0
    for (let seed = 1; seed <= 30; seed++) {
      const random = new Rng(seed)
      const [hasKeyIndex, removes] = [random.chance(0.5), random.chance(0.5)]
      const written = new RandomLog(random)
      const replica = await Replica.with([])
      for (let round = 0; round < 10; round++) {
        const { stored, bases, close } = await replica.start({ hasKeyIndex })
        if (random.chance(0.4)) written.elect()
        written.write(random.int(1, 25), removes)
        await replica.store(written.batches)
        await stored.read()
        stored.commit()
        // A leader's indexes also contain the uncommitted batches.
        if (random.chance(0.5)) stored.addUncommitted()
        const steps = [close, async () => bases.removeFrom(stored, {}, startTime)]
        for (const step of random.sample(steps, random.int(0, 2))) await step().then(() => bases.idle())
        if (await replica.compare(hasKeyIndex, written.floors)) saved++
      }
    }
    assert.ok(saved > 150, `${saved}`)
  },
  slow,
)

test('a start reads only the batches that were not committed at the checkpoint', async () => {
  const { replica } = await checkpointed(1_200)
  assert.ok(await replica.compare())
  const { stored, reads } = await replica.start()
  assert.is(reads, stored.chain.held.seq - stored.chain.committed.seq)
})

test('a small log gets no checkpoint', async () => {
  const written = new RandomLog(new Rng(1))
  written.write(5)
  const replica = await Replica.with(written.batches)
  const { stored } = await replica.start()
  const refuse = () => assert.unreachable('no checkpoint is due')
  new CheckpointKeeper({ get: refuse, put: refuse, clear: refuse } as never).tick(stored)
})

test('a damaged or incomplete checkpoint is deleted', async () => {
  const { replica, checkpoint } = await checkpointed(20)
  for (let at = 0; at < checkpoint.length; at += 37)
    for (const damaged of [checkpoint.subarray(0, at), checkpoint.map((byte, i) => (i === at ? byte ^ 4 : byte))]) {
      replica.values.set('checkpoint', damaged)
      assert.not.ok(await replica.compare())
      assert.not.ok(replica.values.has('checkpoint'))
    }
})

test('a checkpoint is not used with an older copy of the log, with another log, or if a batch is missing', async () => {
  const { written, checkpoint } = await checkpointed()
  const other = new RandomLog(new Rng(2))
  other.write(80)
  for (const batches of [[], written.batches.slice(0, 30), written.batches.toSpliced(30, 1), other.batches]) {
    const replica = await Replica.with(batches)
    replica.values.set('checkpoint', checkpoint)
    assert.not.ok(await replica.compare())
  }
})

test('a checkpoint is not used after a leader has discarded batches that it covers', async () => {
  for (const isRecovery of [true, false]) {
    const { written, replica } = await checkpointed()
    written.elect(10, isRecovery)
    written.write(20)
    await replica.store(written.batches)
    assert.not.ok(await replica.compare())
    await (await replica.start()).close()
    assert.ok(await replica.compare())
  }
})

test('a replica that has applied discarded batches writes no checkpoint', async () => {
  const { written, replica } = await checkpointed()
  const { stored } = await replica.start()
  written.elect(10)
  written.write(20)
  await replica.store(written.batches)
  await stored.read()
  stored.commit()
  assert.is(stored.checkpoint(), undefined)
})

test('a checkpoint is not used after its base snapshot is lost', async () => {
  const written = new RandomLog(new Rng(1))
  written.write(100, true)
  const replica = await Replica.with(written.batches)
  const { stored, bases, close } = await replica.start()
  bases.removeFrom(stored, {}, startTime)
  await bases.idle()
  await close()
  assert.ok(replica.values.delete('index'))
  assert.not.ok(await replica.compare())
  assert.not.ok(replica.values.has('checkpoint'))
})

test('a key index above the limit is not listed for a checkpoint', () => {
  const contents = new Contents(10)
  contents.add('p', 1, 'k'.repeat(limits.logCheckpointKeyBytesMax))
  contents.settle(1)
  assert.equal([contents.committedKeys(0), contents.committedKeys(1)], [undefined, []])
})

test('the time index of a long log stays within its limit, and covers every batch', () => {
  const times = new TimeIndex()
  const timeOf = (offset: number) => (offset * 7_919) % 100_003
  const count = 200 * limits.logTimeRangesMax
  for (let offset = 0; offset < count; offset++) times.add(offset, offset + 1, timeOf(offset))
  assert.ok(times.ranges.length <= limits.logTimeRangesMax)
  let next = 0
  for (const { from, to, timeMax } of times.ranges) {
    const all = Array.from({ length: to - from }, (_, at) => timeOf(from + at))
    assert.equal([from, timeMax], [next, Math.max(...all)])
    next = to
  }
  assert.is(next, count)
})

test.run()
