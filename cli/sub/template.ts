/** Templates for `--format`, which use the placeholders of kcat's `-f`. */
import { InvalidArgumentError, Option } from 'commander'
import type { PlainMessage } from '../../node/index.ts'

type Shown = Pick<PlainMessage<Uint8Array>, 'topic' | 'key' | 'value' | 'offset' | 'time' | 'headers'> & {
  partition?: number
}
type Part = (message: Shown) => string | Uint8Array

/** Formats a record. Nothing is added to the template, not even a line break. */
export type Template = (message: Shown) => Uint8Array

const fields: Readonly<Record<string, Part>> = {
  t: ({ topic }) => topic,
  k: ({ key = '' }) => key,
  K: ({ key }) => String(key === undefined ? -1 : Buffer.byteLength(key)),
  s: ({ value }) => value,
  S: ({ value }) => String(value.length),
  R: ({ value }) => {
    const length = Buffer.alloc(4)
    length.writeInt32BE(value.length)
    return length
  },
  p: ({ partition = 0 }) => String(partition),
  o: ({ offset }) => String(offset),
  T: ({ time }) => String(time),
  h: ({ headers }) =>
    Object.entries(headers)
      .map(([name, value]) => `${name}=${value}`)
      .join(','),
  '%': () => '%',
}

const characters: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

/** Throws `InvalidArgumentError` for an unknown placeholder or escape sequence. */
export function template(text: string, hasPartitions = false): Template {
  const parts = [...text.matchAll(/%(.?)|\\(x[\da-f]{1,2}|0[0-7]{0,3}|.?)|[^%\\]+/gsu)].map(([found, field, code]) => {
    if (field === 'p' && !hasPartitions)
      throw new InvalidArgumentError('%p is not supported, because topics and queues have no partitions.')
    if (field !== undefined) return fieldOf(field)
    const bytes = code === undefined ? Buffer.from(found) : bytesOf(code)
    return () => bytes
  })
  return (message) =>
    Buffer.concat(
      parts.map((part) => {
        const shown = part(message)
        return typeof shown === 'string' ? Buffer.from(shown) : shown
      }),
    )
}

function fieldOf(letter: string): Part {
  const part = Object.hasOwn(fields, letter) ? fields[letter] : undefined
  if (part !== undefined) return part
  const what = letter === '' ? 'A % at the end' : `%${letter}`
  throw new InvalidArgumentError(
    `${what} is not a placeholder. Use %t topic, %k key, %s value, %p partition, %o offset, %T time, %h headers, %S and %K lengths, %R length in 4 bytes, and %%.`,
  )
}

/** Decodes an escape sequence. `\x1b` and `\033` give one byte, and an escaped punctuation mark stands for itself. */
function bytesOf(code: string): Buffer {
  if (/^x./.test(code)) return Buffer.of(Number.parseInt(code.slice(1), 16))
  if (/^0/.test(code)) return Buffer.of(Number.parseInt(code, 8) & 0xff)
  if (/^[^a-z\d]$/iu.test(code)) return Buffer.from(code)
  const character = characters[code]
  if (character !== undefined) return Buffer.from(character)
  throw new InvalidArgumentError(`\\${code} is not an escape sequence. Use \\n, \\r, \\t, \\xNN, \\0NN and \\\\.`)
}

export function formatOption(hasPartitions = false): Option {
  return new Option(
    '--format <template>',
    'print each record with this template: %t topic, %k key, %s value, %p partition of a log, %o offset, %T time in ms, %h headers, %S and %K lengths of value and key, %R length of the value as 4 bytes, and the escapes `\\n \\t \\r \\xNN`',
  )
    .argParser((text) => template(text, hasPartitions))
    .conflicts('json')
}
