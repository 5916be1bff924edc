import type { LogPlace } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { type SourceOptions, sourceOf } from '../input/source.ts'
import { countOf, tellCount, writeJson } from '../output.ts'
import { stopSignal } from '../process/stop.ts'
import { SendWindow } from '../queue/send-window.ts'

export interface AppendArguments extends PlaceOptions, SourceOptions {
  partition?: number
  expect?: number | 'none'
  timeout?: number
  atomic?: boolean
  transaction?: string
}

export async function append(name: string, values: string[], options: AppendArguments): Promise<void> {
  const stop = stopSignal()
  const window = new SendWindow()
  const { header: headers, partition, expect, timeout: timeoutMs, json } = options
  const source = await sourceOf(values, options, AbortSignal.any([stop, window.failed]))
  const settings = { headers, partition, timeoutMs }
  const result = { asked: 0, appended: 0 }
  let isWhole = false
  let written = Promise.resolve()
  const onPlace = (place: LogPlace) => {
    result.appended++
    source.onProgress({ published: result.asked, confirmed: result.appended, copies: 0 })
    if (json) written = written.then(() => writeJson(place))
  }
  try {
    await withPeer(
      options,
      async ({ peer }) => {
        const log = peer.log<Uint8Array>(name, { codec: 'bytes' })
        // With `--expect`, each record must directly follow the previous record.
        let before = expect === 'none' ? null : expect
        try {
          for await (const { value, key } of source.records()) {
            if (stop.aborted || window.failed.aborted) break
            result.asked++
            if (before === undefined)
              await window.add(log.append(value, { ...settings, key }).then(onPlace), value.length)
            else {
              const place = await log.append(value, { ...settings, key, expect: before })
              before = place.offset
              onPlace(place)
            }
          }
        } finally {
          // Waits for the pending records even if reading the input has failed.
          await window.settled()
          await written
        }
      },
      stop,
    )
    isWhole = result.appended === result.asked && source.skipped === 0 && !stop.aborted
  } finally {
    source.end()
    if (!json) tellCount(`appended ${countOf(result.appended, 'record')}`, isWhole)
  }
  if (!isWhole) process.exitCode = 1
}
