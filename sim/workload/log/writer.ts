/** An application that appends to a log until the run ends. Many appends are conditional on the key's latest offset. */

import { isError, type Log, type LogOptions, type LogRecord } from '../../../node/index.ts'
import { background } from '../../background.ts'
import type { LogChangePlan, LogPlan, LogWriterPlan } from '../../plan.ts'
import { Rng } from '../../world/random.ts'
import { ifRefused, succeeds } from '../refusal.ts'
import type { Stage, StagePeer } from '../stage.ts'
import { isCompacted, type LogOutcome, removes } from './history.ts'

const retryMs = 500
/** The maximum number of appends that a writer has in flight. */
const pendingMax = 20
/** In a compacted log, the fraction of keyed records that are tombstones, which remove their key. */
const removals = 0.1
/** A reader restarts from the beginning at this interval, to check which of the old records remain. */
const rereadMs = 15_000
/** The header that holds the append's id. It is needed because a tombstone has no value to hold the id. */
const idHeader = 'id'

export class LogWriter {
  readonly plan: LogWriterPlan
  readonly #log: LogPlan
  readonly #changed = new Set<LogChangePlan>()
  readonly #stage: Stage
  readonly #random: Rng

  constructor(stage: Stage, log: LogPlan, plan: LogWriterPlan, stream: string) {
    this.#stage = stage
    this.#log = log
    this.plan = plan
    this.#random = new Rng(stream)
  }

  async run({ name, peer }: StagePeer): Promise<void> {
    const { world } = this.#stage
    const { everyMs, startMs, creates } = this.plan
    const wait = startMs - world.time.elapsed()
    if (wait > 0) await world.sleep(wait)
    const log = logOf(peer, this.#log)
    // Only one writer creates the log and the others wait, because they could otherwise create several logs.
    const open = () => (creates ? log.create() : log.status())
    while (!(await succeeds(open()))) await world.sleep(retryMs)
    for (const change of this.#log.changes ?? []) if (change.peer === name) background(this.#change(log, change))
    let pending = 0
    for (;;) {
      if (pending < pendingMax) {
        pending++
        background(
          this.#append(log, name).finally(() => {
            pending--
          }),
        )
      }
      await world.sleep(everyMs * (0.5 + this.#random.float()))
    }
  }

  async #change(log: Log<number | null>, change: LogChangePlan): Promise<void> {
    const { world } = this.#stage
    await world.sleep(Math.max(0, change.atMs - world.time.elapsed()))
    // Skip a change that was already applied before the peer restarted.
    if (this.#changed.has(change)) return
    const { maxRecords, compact } = change
    const settings = {
      ...(maxRecords !== undefined && { retention: { maxRecords } }),
      ...(compact !== undefined && { compact }),
    }
    while (!(await succeeds(log.configure(settings)))) await world.sleep(retryMs)
    this.#changed.add(change)
  }

  async #append(log: Log<number | null>, peer: string): Promise<void> {
    const { history, world } = this.#stage
    const { name, keys } = this.#log
    const key = this.#random.chance(0.8) ? `k${this.#random.int(1, keys)}` : undefined
    const isRival = key !== undefined && this.#random.chance(0.5)
    const expect = isRival ? ((await log.latest(key).catch(ifRefused))?.offset ?? null) : undefined
    const isRemoval = key !== undefined && isCompacted(this.#log) && this.#random.chance(removals)
    const append = history.logs.append({ log: name, peer, key, expect, isRemoval })
    const options = {
      ...(key !== undefined && { key }),
      ...(expect !== undefined && { expect }),
      headers: { [idHeader]: `${append.id}` },
      timeoutMs: 10_000,
    }
    const outcome = await log.append(isRemoval ? null : append.id, options).then(
      (place): LogOutcome => ({ type: 'committed', ...place }),
      (error: unknown): LogOutcome => {
        if (isError(error, 'Conflict')) return { type: 'refused', offset: error.data.offset }
        return { type: 'failed', code: isError(error) ? error.code : String(error) }
      },
    )
    history.logs.end(append, outcome)
    world.trace.text(`${append.id} ${outcome.type}`)
    await log.status().catch(ifRefused)
  }
}

export function idOf({ value, headers }: Pick<LogRecord<number | null>, 'value' | 'headers'>): number {
  return value ?? Number(headers[idHeader])
}

/** An application that reads a log from its beginning. */
export async function readLog(stage: Stage, { name: peer, peer: its }: StagePeer, plan: LogPlan): Promise<void> {
  const { world, history } = stage
  await world.sleep(Math.max(0, (plan.readFromMs ?? 0) - world.time.elapsed()))
  const log = logOf(its, plan)
  while (!(await succeeds(log.status()))) await world.sleep(retryMs)
  for (;;) {
    history.logs.beginReading(peer, plan.name)
    const stop = new AbortController()
    if (removes(plan)) background(world.sleep(rereadMs).then(() => stop.abort()))
    try {
      for await (const record of log.read({ from: 'earliest', signal: stop.signal }))
        history.logs.onRead(peer, plan.name, record.partition, record.offset, idOf(record))
      if (!stop.signal.aborted) return
    } catch (error) {
      // The reader fell so far behind that its next record was removed, so start again.
      if (!isError(error, 'OffsetRemoved')) throw error
    }
  }
}

function logOf(
  peer: StagePeer['peer'],
  { name, partitions, replicas, maxRecords, compact }: LogPlan,
): Log<number | null> {
  const its = peer as StagePeer['peer'] & { log(name: string, options: LogOptions): Log<number | null> }
  return its.log(name, {
    partitions,
    replicas,
    ...(maxRecords !== undefined && { retention: { maxRecords } }),
    ...(compact !== undefined && { compact }),
  })
}
