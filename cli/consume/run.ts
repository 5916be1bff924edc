/** The loop that `grapevine consume`, `queue consume` and `log consume` share. */
import { type Opened, openPeer, type PlaceOptions } from '../connect/open.ts'
import { isBrokenPipe, note, stdoutClosed, tell } from '../output.ts'
import { assertRunnable } from '../process/runnable.ts'
import { stopSignal } from '../process/stop.ts'
import type { Template } from '../sub/template.ts'
import { execute, type Workable } from './execute.ts'
import { handle, type Outcome, type ReceivedRecord } from './handle.ts'
import { handleAll } from './handle-all.ts'
import { IdleTimer } from './idle-timer.ts'

export interface ConsumerArguments extends PlaceOptions {
  concurrency?: number
  exec?: string
  format?: Template
  count?: number
  idle?: number
}

export interface OpenedGroup extends Workable {
  consume(options: { concurrency: number; signal: AbortSignal }): AsyncIterable<ReceivedRecord>
  drain(): Promise<void>
}

/** The default without `--exec`. Printing is fast, so records have to be prefetched. */
export const printConcurrency = 100

/** `what` names the topic, queue or log in messages. A queue has no `group`. */
export async function runConsumer(
  { what, group: name }: { what: string; group?: string },
  options: ConsumerArguments,
  open: (opened: Opened, signal: AbortSignal) => Promise<OpenedGroup>,
): Promise<void> {
  const { count = Number.POSITIVE_INFINITY, concurrency = options.exec === undefined ? printConcurrency : 1 } = options
  if (options.exec !== undefined) await assertRunnable(options.exec)
  const [closed, failed] = [stdoutClosed(), new AbortController()]
  const idleTimer = new IdleTimer(options.idle)
  const signal = AbortSignal.any([stopSignal(), closed, failed.signal, idleTimer.signal])
  const opened = await openPeer(options, signal)
  const tally = { acknowledged: 0, refused: 0, lost: 0 }
  const settled = () => tally.acknowledged + tally.refused
  let isRead = true
  try {
    const group = await open(opened, signal)
    const { exec: command, json } = options
    const onOutcome = (outcome: Outcome): void => void tally[outcome]++
    note(name === undefined ? `waiting for messages from ${what}` : `waiting for records of ${what} in group ${name}`)
    idleTimer.begin()
    if (command === undefined) {
      const records = group.consume({ concurrency: Math.min(concurrency, count), signal })
      const act = (record: ReceivedRecord) => idleTimer.while(() => handle(record, options).then(onOutcome))
      await handleAll(records, act, { failed, isEnough: (running) => settled() + running >= count })
    } else {
      const executing = { command, group: name, concurrency, json, signal, idleTimer, onOutcome }
      // A record that has lost its lease does not count, so another may be needed.
      for (let goesOn = true; goesOn && settled() < count; ) goesOn = await execute(group, count - settled(), executing)
    }
    await group.drain()
  } catch (error) {
    if (!isBrokenPipe(error)) throw error
    isRead = false
  } finally {
    idleTimer.end()
    await opened.end()
  }
  note(sentenceOf(tally))
  if (!isRead || settled() >= count || options.count === undefined) return
  tell(`stopped after ${settled()} of ${count} records`)
  process.exitCode = 1
}

function sentenceOf({ acknowledged, refused, lost }: Record<Outcome, number>): string {
  return `acknowledged ${acknowledged}, failed ${refused}${lost > 0 ? `, lost ${lost}` : ''}`
}
