/** The input of a command that sends records: its arguments, a file or stdin. */
import { createReadStream, fstatSync, type ReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { SingleBar } from 'cli-progress'
import { type Command, Option } from 'commander'
import {
  type CodecName,
  GrapevineError,
  type Headers,
  limits,
  type Outgoing,
  type PublishManyResult,
} from '../../node/index.ts'
import { paint, showsProgress, tell } from '../output.ts'
import { until } from './line.ts'
import { checkRecords, type RecordRule, recordsOf } from './record.ts'
import { argumentOf } from './text.ts'
import { type Values, valuesIn } from './values.ts'

export const valuesDescription =
  'the values to send. If you give neither values nor --file, each line of stdin is sent as it arrives'

export function addSourceOptions(command: Command): Command {
  return command
    .option('--file <path>', 'send each line of this file, or each element if the file is a JSON array')
    .addOption(
      new Option(
        '--codec <name>',
        'the format of the input. `json` requires valid JSON, and is the default for .json, .jsonl and .ndjson files. `text` requires UTF-8, or UTF-16 with a byte order mark, and is the default for other input. `bytes` sends each line byte for byte, without any check',
      ).choices(['json', 'text', 'bytes']),
    )
    .option(
      '--skip-invalid',
      'skip the invalid lines of a file. Without this option, nothing is sent if any line is invalid',
    )
}

export interface Source {
  /** Yields the valid records. Invalid values are reported on stderr and skipped. */
  records(): AsyncIterable<Outgoing<Uint8Array>>
  /** The number of invalid values that were skipped. */
  skipped: number
  onProgress(result: PublishManyResult): void
  end(): void
}

export interface SourceOptions {
  file?: string
  /** `bytes` keeps lines byte for byte. */
  codec?: CodecName
  skipInvalid?: boolean
  key?: string
  keyField?: string
  header?: Headers
}

interface Input {
  read(): Promise<Values>
  /** False for a pipe, which can be read only once and so cannot be validated in advance. */
  isRepeatable: boolean
  /** For a file: its size, and how much of it was read. */
  progress?: { size: number; bytesRead(): number }
}

/** A JSON file name or a key field implies the JSON codec, so that lines which consumers cannot decode are caught. */
export function codecOf({ codec, file = '', keyField }: SourceOptions): CodecName | undefined {
  return codec ?? (keyField !== undefined || /\.(json|jsonl|ndjson)$/i.test(file) ? 'json' : undefined)
}

/**
 * Reads arguments, else the file, else stdin. Checks all input first unless it comes from a pipe, so that a corrected
 * file can be sent without duplicates. Throws `InvalidOption`, `CodecFailed`, `RecordTooLarge`.
 */
export async function sourceOf(values: string[], options: SourceOptions, signal: AbortSignal): Promise<Source> {
  const { key, keyField, header: headers, skipInvalid = false } = options
  const rule: RecordRule = { codec: codecOf(options), key, keyField, headers }
  const { read, isRepeatable, progress } = await inputOf(values, { file: options.file, codec: rule.codec }, signal)
  if (isRepeatable) await checkRecords(read, rule, skipInvalid)
  const bar = progress !== undefined && showsProgress() ? barOf(progress.size) : undefined
  const onInvalid = (place: string, reason: string) => {
    source.skipped++
    tell(`${paint('red', place)} was not sent: ${reason}`)
  }
  const source: Source = {
    records: () => recordsOf(read, rule, { onInvalid, onWarning: tell }),
    skipped: 0,
    onProgress: ({ confirmed }) => bar?.update(progress?.bytesRead() ?? 0, { confirmed }),
    end: () => bar?.stop(),
  }
  return source
}

async function inputOf(values: string[], { file, codec }: SourceOptions, signal: AbortSignal): Promise<Input> {
  if (values.length > 0) {
    if (file !== undefined)
      throw new GrapevineError('InvalidOption', 'give values or --file, not both', { option: 'file' })
    const given = values.map((text) => Buffer.from(codec === 'bytes' ? text : argumentOf(text)))
    return { read: async () => ({ values: given, noun: 'value' }), isRepeatable: true }
  }
  const found = file === undefined ? fstatSync(0) : await stat(file).catch((error: Error) => error)
  if (found instanceof Error || found.isDirectory()) {
    const reason = found instanceof Error ? found.message : 'it is a directory'
    const sentence = `${file === undefined ? 'stdin' : `--file ${file}`} cannot be read: ${reason}`
    throw new GrapevineError('InvalidOption', sentence, { option: 'file' })
  }
  const isFile = found.isFile()
  const rule = { codec, bytesMax: limits.recordBytesMax, file, isFile }
  if (file === undefined && !isFile)
    return { read: () => valuesIn(until(process.stdin, signal), rule), isRepeatable: false }
  let stream: ReadStream | undefined
  const read = () => {
    const highWaterMark = 256 * 1024
    if (file !== undefined) stream = createReadStream(file, { highWaterMark })
    else {
      // The shell may have consumed the first lines of stdin. The second pass starts where the validation pass started.
      const start = stream && Math.max(0, fstatSync(0).size - stream.bytesRead)
      stream = createReadStream('', { fd: 0, autoClose: false, start, highWaterMark })
    }
    return valuesIn(until(stream, signal), rule)
  }
  return { read, isRepeatable: isFile, progress: { size: found.size, bytesRead: () => stream?.bytesRead ?? 0 } }
}

function barOf(size: number): SingleBar {
  const format = '{bar} {percentage}%  {confirmed} confirmed'
  const bar = new SingleBar({ format, stream: process.stderr, hideCursor: true })
  bar.start(size, 0, { confirmed: 0 })
  return bar
}
