import { GrapevineError, type LogRecord } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { IdleTimer } from '../consume/idle-timer.ts'
import { newline, note, stdoutClosed, write } from '../output.ts'
import { Decoder } from '../print/decode.ts'
import { logJsonLine } from '../print/json-line.ts'
import { stopSignal } from '../process/stop.ts'

export interface ReadArguments extends PlaceOptions {
  from?: 'earliest' | 'latest' | Date
  offset?: number
  partition?: number
  key?: string
  linearizable?: boolean
  count?: number
  idle?: number
  raw?: boolean
}

export async function read(name: string, options: ReadArguments): Promise<void> {
  const { from, offset, partition, key, linearizable, count = Number.POSITIVE_INFINITY, idle } = options
  if (linearizable && key === undefined)
    throw new GrapevineError('InvalidOption', '--linearizable needs --key', { option: 'linearizable' })
  const stop = stopSignal()
  await withPeer(
    options,
    async ({ peer }) => {
      const log = peer.log<Uint8Array>(name, { codec: 'bytes' })
      const decoder = new Decoder(peer, options.raw === true)
      const print = async (record: LogRecord<Uint8Array>) => {
        const [value = record.value] = await decoder.valuesOf([record], () => name)
        await write(options.json ? logJsonLine(record, {}, value) : Buffer.concat([value, newline]))
      }
      if (key !== undefined) {
        const record = await log.latest(key, linearizable ? { linearizable } : {})
        if (record !== undefined) return print(record)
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
          await timer.while(() => print(record))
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
