/** Decodes input text. Windows programs often write a byte order mark, and some still save UTF-16. */

import { readFile } from 'node:fs/promises'
import { TextDecoder } from 'node:util'
import { encodingOf, textOf } from '../../node/base/wire/file-text.ts'
import { GrapevineError } from '../../node/index.ts'
import { withoutMark } from './line.ts'

/** Other encodings, such as Windows-1252, cannot be detected reliably, so they are rejected instead of converted. */
export const notUtf8 = 'it is not UTF-8 (save it as UTF-8, or send its bytes as they are with --codec bytes)'

export async function* asUtf8(source: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<Buffer> {
  let head: Buffer | undefined = Buffer.alloc(0)
  let decoder: TextDecoder | undefined
  for await (const chunk of source) {
    if (head === undefined) {
      yield decoder === undefined ? chunk : decoded(decoder, chunk)
      continue
    }
    head = Buffer.concat([head, chunk])
    const encoding = encodingOf(head)
    if (encoding === undefined) continue
    if (encoding !== 'utf-8') decoder = new TextDecoder(encoding, { fatal: true })
    yield decoder === undefined ? withoutMark(head) : decoded(decoder, head)
    head = undefined
  }
  if (head !== undefined) yield withoutMark(head)
  else if (decoder !== undefined) yield decoded(decoder)
}

export { textOf }

/** Reads a file that a command names. Rejects with `InvalidOption`. */
export function readTextFile(file: string): Promise<string> {
  return readFile(file)
    .then(textOf)
    .catch((error: NodeJS.ErrnoException) => {
      const isEncoding = error.code === 'ERR_ENCODING_INVALID_ENCODED_DATA'
      const reason = isEncoding ? 'it is not UTF-8, so save it as UTF-8' : error.message
      throw new GrapevineError('InvalidOption', `${file} cannot be read: ${reason}`, { option: 'file' }, error)
    })
}

/** Removes the byte order mark and `\r` that a shell leaves around a value read from a Windows file. */
export function argumentOf(text: string): string {
  return text.replace(/^\ufeff|\r$/g, '')
}

function decoded(decoder: TextDecoder, chunk?: Buffer): Buffer {
  try {
    return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
  } catch (cause) {
    const sentence = `the input begins as ${decoder.encoding.toUpperCase()} but is not valid in that encoding: save it as UTF-8, or send its bytes as they are with --codec bytes`
    throw new GrapevineError('CodecFailed', sentence, { codec: 'text' }, cause)
  }
}
