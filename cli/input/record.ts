/** Validates the input values and turns them into records. */
import { isUtf8 } from 'node:buffer'
import { type CodecName, GrapevineError, type Headers, isError, limits, type Outgoing } from '../../node/index.ts'
import { countOf } from '../output.ts'
import { isBlank, parseExactly } from './document.ts'
import { notUtf8 } from './text.ts'
import type { Values } from './values.ts'

export interface RecordRule {
  codec: CodecName | undefined
  key: string | undefined
  keyField: string | undefined
  headers?: Headers | undefined
}

interface Reports {
  /** `place` locates the value, as in `line 3`. */
  onInvalid(place: string, reason: string): void
  onWarning?(sentence: string): void
}

interface Keyed {
  value: Uint8Array
  key?: string
}

const invalidShownMax = 10

/**
 * Validates the whole input. Throws if it cannot be read to the end, or if a value is invalid and `skipsInvalid` is
 * false.
 */
export async function checkRecords(
  read: () => Promise<Values>,
  rule: RecordRule,
  skipsInvalid: boolean,
): Promise<void> {
  const shown: string[] = []
  let count = 0
  const onInvalid = (place: string, reason: string) => {
    if (count++ < invalidShownMax) shown.push(`\n  ${place} is invalid: ${reason}`)
  }
  try {
    for await (const _ of recordsOf(read, rule, { onInvalid }));
  } catch (error) {
    if (!isError(error)) throw error
    throw new GrapevineError(error.code, `nothing was sent: ${error.message}`, error.data, error)
  }
  if (count === 0 || skipsInvalid) return
  const more = count > shown.length ? `\n  and ${count - shown.length} more` : ''
  const sentence = `nothing was sent. Correct the input, or send the rest with --skip-invalid:${shown.join('')}${more}`
  throw new GrapevineError('CodecFailed', sentence, { codec: rule.codec ?? 'text' })
}

export async function* recordsOf(
  read: () => Promise<Values>,
  rule: RecordRule,
  { onInvalid, onWarning }: Reports,
): AsyncGenerator<Outgoing<Uint8Array>> {
  const { values, noun, isJson } = await read()
  let number = 0
  let blanks = 0
  let isList = false
  for await (const value of values) {
    number++
    const isBlankLine = noun === 'line' && rule.codec !== 'bytes' && isBlank(value)
    if (isBlankLine && isJson) continue
    if (isBlankLine) blanks++
    if (number === 1) isList = isJson === true && /^\s*\[\s*\{/.test(Buffer.from(value.subarray(0, 99)).toString())
    const record = recordOf(value, rule)
    if ('broken' in record) onInvalid(`${noun} ${number}`, record.broken)
    else yield rule.headers ? { ...record, headers: rule.headers } : record
  }
  if (blanks > 0) onWarning?.(`the input has ${countOf(blanks, 'blank line')}, and each was sent as a record`)
  // A single line with an array was sent as one record, because a streaming producer may intend that. It is more likely
  // an export, hence the warning.
  if (isList && number === 1)
    onWarning?.(
      "the input is one line with a JSON array, and was sent as one record: name a .json file with --file to send its elements, or use `jq -c '.[]'`",
    )
}

/** Returns the record with its bytes unchanged, or in `broken` the reason why the value is invalid. */
export function recordOf(value: Uint8Array, { codec, key, keyField }: RecordRule): Keyed | { broken: string } {
  if (value.length > limits.recordBytesMax) return { broken: `it has more than ${limits.recordBytesMax} bytes` }
  if ((codec !== 'bytes' || keyField !== undefined) && !isUtf8(value)) return { broken: notUtf8 }
  if (codec !== 'json' && keyField === undefined) return key === undefined ? { value } : { value, key }

  const text = Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString()
  let parsed: unknown
  try {
    parsed = keyField === undefined ? JSON.parse(text) : parseExactly(text)
  } catch (error) {
    return { broken: `it is not JSON: ${(error as Error).message}` }
  }
  if (keyField === undefined) return key === undefined ? { value } : { value, key }
  const found =
    typeof parsed === 'object' && parsed !== null && Object.hasOwn(parsed, keyField)
      ? (parsed as Record<string, unknown>)[keyField]
      : undefined
  const field = `its field ${JSON.stringify(keyField)}`
  if (typeof found === 'number' || typeof found === 'boolean') return { value, key: String(found) }
  if (typeof found !== 'string')
    return { broken: `${field} is missing, or is not a string, number or boolean that can serve as the key` }
  if (!found.isWellFormed()) return { broken: `${field} has half of a surrogate pair` }
  if (Buffer.byteLength(found) > limits.keyBytesMax)
    return { broken: `${field} is longer than the ${limits.keyBytesMax} bytes a key may have` }
  return { value, key: found }
}
