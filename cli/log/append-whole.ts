/** `grapevine log append` with `--atomic` or `--transaction`, which append either all of the input or nothing. */
import { GrapevineError, type Outgoing, type Peer } from '../../node/index.ts'
import { withPeer } from '../connect/open.ts'
import { type Source, sourceOf } from '../input/source.ts'
import { countOf, tellCount, writeJson } from '../output.ts'
import { stopSignal } from '../process/stop.ts'
import { SendWindow } from '../queue/send-window.ts'
import type { AppendArguments } from './append.ts'

interface Appending {
  readonly name: string
  readonly options: AppendArguments
  readonly records: AsyncIterable<Outgoing<Uint8Array>>
  readonly window: SendWindow
}

export async function appendWhole(name: string, values: string[], options: AppendArguments): Promise<void> {
  const stop = stopSignal()
  const window = new SendWindow()
  const source = await sourceOf(values, options, AbortSignal.any([stop, window.failed]))
  const appending = { name, options, records: recordsOf(source, options, stop), window }
  const { transaction: id } = options
  const appended = await withPeer(
    options,
    ({ peer }) => (id === undefined ? inOneBatch(peer, appending) : inTransaction(peer, id, appending)),
    stop,
  ).finally(() => source.end())
  if (options.json) await writeJson({ appended })
  else tellCount(`appended ${countOf(appended, 'record')}`, source.skipped === 0)
  if (source.skipped > 0) process.exitCode = 1
}

/** Fails if the input is incomplete, so that the records before that point are not committed. */
async function* recordsOf(
  source: Source,
  { header: headers, skipInvalid }: AppendArguments,
  stop: AbortSignal,
): AsyncGenerator<Outgoing<Uint8Array>> {
  const isIncomplete = () => stop.aborted || (source.skipped > 0 && !skipInvalid)
  let count = 0
  for await (const { value, key } of source.records()) {
    if (isIncomplete()) break
    source.onProgress({ published: ++count, confirmed: 0, copies: 0 })
    yield { value, key, headers }
  }
  if (stop.aborted) throw new Error('stopped before the end of the input: nothing was appended')
  if (!isIncomplete()) return
  const sentence = 'the input has an invalid line, so nothing was appended: correct the line, or give --skip-invalid'
  throw new GrapevineError('CodecFailed', sentence, { codec: 'bytes' })
}

async function inOneBatch(peer: Peer, { name, options, records }: Appending): Promise<number> {
  const { partition, expect, timeout: timeoutMs } = options
  const settings = { atomic: true, partition, expect: expect === 'none' ? null : expect, timeoutMs }
  return (await peer.log<Uint8Array>(name, { codec: 'bytes' }).appendMany(records, settings)).appended
}

function inTransaction(peer: Peer, id: string, { name, options, records, window }: Appending): Promise<number> {
  const { partition, timeout: timeoutMs } = options
  const log = peer.log<Uint8Array>(name, { codec: 'bytes' })
  return peer.producer(id, { timeoutMs }).transaction(async (transaction) => {
    let count = 0
    for await (const { value, key, headers } of records) {
      if (window.failed.aborted) break
      const appending = transaction.append(log, value, { key, headers, partition })
      await window.add(
        appending.then(() => undefined),
        value.length,
      )
      count++
    }
    return count
  })
}
