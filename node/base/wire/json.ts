import type { z } from 'zod'
import { buffer } from './bytes.ts'

/** Returns undefined unless `source` is JSON. With a `shape`, the value must also match that shape. */
export function jsonOf<T = unknown>(source: string | Uint8Array | undefined, shape?: z.ZodType<T>): T | undefined {
  if (source === undefined) return undefined
  try {
    const value = JSON.parse(typeof source === 'string' ? source : buffer(source).toString())
    return shape === undefined ? value : shape.safeParse(value).data
  } catch {
    // The text is not JSON, or is nested too deeply to check.
    return undefined
  }
}
