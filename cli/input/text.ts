/** Decodes input text, which is UTF-8, or UTF-16 with a byte order mark. */

import { readFile } from 'node:fs/promises'
import { encodingOf, textOf } from '../../node/base/wire/file-text.ts'
import { GrapevineError } from '../../node/index.ts'
import { withoutMark } from './line.ts'

/** Other encodings, such as Windows-1252, cannot be detected reliably, so they are rejected instead of converted. */
export const notUtf8 = 'it is not UTF-8 (save it as UTF-8, or send its bytes as they are with --codec bytes)'

export async function* asUtf8(source: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<Buffer> {
  let head: Buffer = Buffer.alloc(0)
  let decode: Decode | undefined
  for await (const chunk of source) {
    if (decode !== undefined) {
      yield decode(chunk)
      continue
    }
    head = Buffer.concat([head, chunk])
    // A byte order mark has up to four bytes. A shorter first line must not wait for the next.
    if (head.length < 4 && !/^[^\xfe\xff]*[\r\n]/.test(head.toString('latin1'))) continue
    decode = decoderFor(head)
    yield withoutMark(decode(head))
  }
  if (decode === undefined) {
    decode = decoderFor(head)
    yield withoutMark(decode(head))
  }
  yield decode()
}

export { textOf }

/** Reads a file that a command names. Rejects with `InvalidOption`. */
export function readTextFile(file: string): Promise<string> {
  return readFile(file)
    .then(textOf)
    .catch((error: Error) => {
      throw new GrapevineError('InvalidOption', `${file} cannot be read: ${error.message}`, { option: 'file' }, error)
    })
}

/** Removes the byte order mark and `\r` that a shell leaves around a value read from a Windows file. */
export function argumentOf(text: string): string {
  return text.replace(/^\ufeff|\r$/g, '')
}

/** Converts a chunk to UTF-8. A call without a chunk ends the input. */
type Decode = (chunk?: Buffer) => Buffer

/** UTF-8 passes unchecked, because an invalid line is reported by its number. Throws `CodecFailed`. */
function decoderFor(head: Buffer): Decode {
  const encoding = refusing(() => encodingOf(head))
  if (encoding === 'utf-8') return (chunk = Buffer.alloc(0)) => chunk
  const decoder = new TextDecoder(encoding, { fatal: true })
  const why = `it begins as ${encoding.toUpperCase()} but is not valid in that encoding, so save it as UTF-8`
  return (chunk) => refusing(() => Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined })), why)
}

function refusing<T>(read: () => T, why?: string): T {
  try {
    return read()
  } catch (cause) {
    const sentence = `the input cannot be read: ${why ?? (cause as Error).message}, or send its bytes as they are with --codec bytes`
    throw new GrapevineError('CodecFailed', sentence, { codec: 'text' }, cause)
  }
}
