import { GrapevineError, isError } from '../../node/index.ts'
import type { Opened } from '../connect/open.ts'
import { newline, note, paint, tell, write, writeJson } from '../output.ts'
import { jsonLine } from '../print/json-line.ts'
import type { PrintOptions } from '../sub/options.ts'
import { type ByteQueue, type QueueCommandOptions, withExistingQueue, withQueue } from './open.ts'

const lostBecause = {
  settled: 'was already acknowledged or rejected',
  expired: 'has expired, or is not from this queue: use --extend if a message needs more time',
  taken: 'was taken over by another peer, which redelivers the message',
  unheard: 'was acknowledged, but a majority of the peers did not confirm that: the message may be redelivered',
}

export async function receive(
  name: string,
  options: QueueCommandOptions & PrintOptions & { max: number; wait?: number; ack?: boolean; where?: string },
): Promise<void> {
  const { max, wait = 0, ack = false, json, where, visibility } = options
  let got = 0
  const act = async (queue: ByteQueue, opened: Opened, stop: AbortSignal) => {
    if (!ack && opened.kind !== 'running') {
      const sentence =
        'no running peer was found, and receipts from a temporary peer cannot be used later: give --ack, start a peer with `grapevine up`, or give the data directory of a running peer with --data'
      throw new GrapevineError('InvalidOption', sentence, { option: 'ack' })
    }
    const records = await queue.receive({ max, waitMs: wait, where, signal: stop }).catch((error) => {
      if (stop.aborted) return []
      throw error
    })
    got = records.length
    if (visibility !== undefined && !ack) await Promise.all(records.map((record) => record.extend(visibility)))
    const acks: Promise<void>[] = []
    try {
      for (const record of records) {
        const { attempt, fencingToken, receipt } = record
        if (json) await write(jsonLine(record, { attempt, fencingToken, receipt }))
        else {
          await write(options.format?.(record) ?? Buffer.concat([record.value, newline]))
          if (!ack) tell(paint('dim', `receipt ${receipt}`))
        }
        if (!ack) continue
        const acked = record.ack()
        acks.push(acked)
        // The `finally` block awaits every acknowledgement, and so throws its error.
        acked.catch(() => undefined)
      }
    } finally {
      await Promise.all(acks)
    }
  }
  await withQueue(name, { ...options, visibility: undefined }, act, { isPatient: wait > 0 })
  if (got > 0) return
  note('no message was available')
  process.exitCode = 1
}

/** `--json` prints these words, so they must not change. */
const outcomes = {
  ack: 'acknowledged',
  nack: 'refused',
  reject: 'rejected',
  release: 'released',
  extend: 'extended',
}

export async function settle(
  name: string,
  receipts: string[],
  options: QueueCommandOptions & {
    nack?: boolean
    delay?: number
    reject?: boolean
    release?: boolean
    extend?: number
    reason?: string
  },
): Promise<void> {
  const { delay, extend = 0, reason } = options
  const how = (['nack', 'reject', 'release', 'extend'] as const).find((name) => options[name] !== undefined) ?? 'ack'
  if (delay !== undefined && how !== 'nack') {
    const sentence = '--delay needs --nack, because an acknowledged message is not redelivered'
    throw new GrapevineError('InvalidOption', sentence, { option: 'delay' })
  }
  if (reason !== undefined && how !== 'nack' && how !== 'reject')
    throw new GrapevineError('InvalidOption', '--reason needs --nack or --reject', { option: 'reason' })
  const done = outcomes[how]
  let failures = 0
  await withExistingQueue(name, options, async (queue, opened) => {
    if (opened.kind !== 'running') {
      const sentence =
        'receipts need a running peer, and no peer runs in this data directory: give the right directory with --data'
      throw new GrapevineError('ApiFailed', sentence, { status: 0 })
    }
    for (const receipt of receipts) {
      const outcome = await act(queue, receipt).catch((error) => {
        if (!isError(error, 'LeaseLost')) throw error
        failures++
        const { reason } = error.data
        tell(`${paint('red', receipt)} ${lostBecause[reason]}`)
        return reason
      })
      if (options.json) await writeJson({ receipt, outcome })
    }
  })
  if (!options.json) note(`${how === 'nack' ? 'requeued' : done} ${receipts.length - failures} of ${receipts.length}`)
  if (failures > 0) process.exitCode = 1

  async function act(queue: ByteQueue, receipt: string): Promise<string> {
    const settling = queue.byReceipt(receipt)
    if (how === 'nack') await settling.nack({ delayMs: delay, reason })
    else if (how === 'reject') await settling.reject({ reason })
    else if (how === 'extend') await settling.extend(extend)
    else await settling[how]()
    return done
  }
}
