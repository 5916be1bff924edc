import { checkWhere } from '../../node/base/message/where.ts'
import { GrapevineError, type Log, type LogReadOptions, type LogRecord, type TopicName } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { IdleTimer } from '../consume/idle-timer.ts'
import { newline, note, stdoutClosed, tell, write } from '../output.ts'
import { Decoder } from '../print/decode.ts'
import { logJsonLine } from '../print/json-line.ts'
import { stopSignal } from '../process/stop.ts'
import { after } from '../process/timer.ts'
import type { PrintOptions, ReadOptions } from '../sub/options.ts'

export interface ReadArguments extends PlaceOptions, ReadOptions, PrintOptions {
  offset?: number
  partition?: number
  key?: string
  linearizable?: boolean
}

type Print = (record: LogRecord<Uint8Array>) => Promise<void>

export async function read(name: string, options: ReadArguments): Promise<void> {
  const { key, linearizable, format } = options
  if (linearizable && key === undefined)
    throw new GrapevineError('InvalidOption', '--linearizable needs --key', { option: 'linearizable' })
  // An invalid selector fails before the command looks for a peer.
  checkWhere(options.where)
  const stop = stopSignal()
  await withPeer(
    options,
    async ({ peer }) => {
      const log = peer.log<Uint8Array>(name, { codec: 'bytes' })
      const decoder = new Decoder(peer, options.raw === true)
      const print: Print = async (record) => {
        if (format !== undefined) return write(format({ ...record, topic: name as TopicName }))
        const [value = record.value] = await decoder.valuesOf([record], () => name)
        await write(options.json ? logJsonLine(record, {}, value) : Buffer.concat([value, newline]))
      }
      if (key === undefined) return follow(log, options, print, stop)
      const record = await log.latest(key, linearizable ? { linearizable } : {})
      if (record !== undefined) return print(record)
      note(`no record of ${name} has the key ${key}`)
      process.exitCode = 1
    },
    stop,
    true,
  )
}

async function follow(log: Log<Uint8Array>, options: ReadArguments, print: Print, stop: AbortSignal): Promise<void> {
  const { count = Number.POSITIVE_INFINITY, timeout } = options
  const [selector, timer, over] = [checkWhere(options.where), new IdleTimer(options.idle), new AbortController()]
  const signal = AbortSignal.any([stop, stdoutClosed(), timer.signal, over.signal])
  const cancel = timeout === undefined ? undefined : after(timeout, () => over.abort())
  let printed = 0
  const readFrom = async (start: LogReadOptions) => {
    for await (const record of log.read({ ...start, signal })) {
      if (printed >= count) break
      if (selector?.matches(record) === false) continue
      const isLast = ++printed === count
      await timer.while(() => print(record))
      if (isLast) over.abort()
    }
  }
  timer.begin()
  try {
    await Promise.all((await startsOf(log, options)).map(readFrom))
  } finally {
    over.abort()
    timer.end()
    cancel?.()
  }
  if (timeout === undefined || options.count === undefined || printed >= count || stdoutClosed().aborted) return
  tell(`stopped after ${printed} of ${count} records`)
  process.exitCode = 1
}

/** With `--last`, each partition starts at an offset of its own. */
async function startsOf(log: Log<Uint8Array>, options: ReadArguments): Promise<LogReadOptions[]> {
  const { from, offset, partition, last } = options
  if (last === undefined) return [{ from: offset ?? from, partition }]
  const { state } = await log.status()
  const startOf = (at: number) => ({ partition: at, from: Math.max(0, (state[at]?.end ?? 0) - last) })
  return partition === undefined ? [...state.keys()].map(startOf) : [startOf(partition)]
}
