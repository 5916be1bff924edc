import { GrapevineError, type LogRecord } from '../../node/index.ts'
import { IdleTimer } from '../consume/idle-timer.ts'
import { logJsonLine } from '../json-line.ts'
import { type PlaceOptions, withPeer } from '../open.ts'
import { newline, note, stdoutClosed, write } from '../output.ts'
import { stopSignal } from '../stop.ts'

export interface ReadArguments extends PlaceOptions {
  from?: 'earliest' | 'latest' | Date
  offset?: number
  partition?: number
  key?: string
  linearizable?: boolean
  count?: number
  idle?: number
}

export async function read(name: string, options: ReadArguments): Promise<void> {
  const { from, offset, partition, key, linearizable, count = Number.POSITIVE_INFINITY, idle } = options
  if (linearizable && key === undefined)
    throw new GrapevineError('InvalidOption', '--linearizable needs --key', { option: 'linearizable' })
  const stop = stopSignal()
  const shown = (record: LogRecord<Uint8Array>) =>
    options.json ? logJsonLine(record) : Buffer.concat([record.value, newline])
  await withPeer(
    options,
    async ({ peer }) => {
      const log = peer.log<Uint8Array>(name, { codec: 'bytes' })
      if (key !== undefined) {
        const record = await log.latest(key, linearizable ? { linearizable } : {})
        if (record !== undefined) return write(shown(record))
        note(`no record of ${name} has the key ${key}`)
        process.exitCode = 1
        return
      }
      const timer = new IdleTimer(idle)
      const signal = AbortSignal.any([stop, stdoutClosed(), timer.signal])
      let printed = 0
      timer.begin()
      try {
        for await (const record of log.read({ from: offset ?? from, partition, signal })) {
          await timer.while(() => write(shown(record)))
          if (++printed >= count) break
        }
      } finally {
        timer.end()
      }
    },
    stop,
    true,
  )
}
