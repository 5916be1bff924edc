/** Validates and decodes a record's value in a JSON request. The value is either plain text or base64. */
import { z } from 'zod'

export type ValueEncoding = 'text' | 'base64'

/**
 * Extends the schema of a request body, so that it rejects a `value` that cannot be converted to bytes without loss.
 */
export function publishedValue<T extends z.ZodType<{ value: string; encoding: ValueEncoding }>>(body: T): T {
  return body
    .refine(({ value, encoding }) => encoding === 'text' || z.base64().safeParse(value).success, {
      path: ['value'],
      error: 'is not base64',
    })
    .refine(({ value }) => value.isWellFormed(), {
      path: ['value'],
      error: 'has half of a surrogate pair, which UTF-8 cannot carry',
    })
}

export function valueBytes(value: string, encoding: ValueEncoding): Uint8Array {
  return Buffer.from(value, encoding === 'text' ? 'utf8' : 'base64')
}

export function base64Of(value: Uint8Array): string {
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')
}
