/** The definition of a route. The server's checks, the OpenAPI description and the client's types derive from it. */
import { z } from 'zod'

export interface Definition {
  summary: string
  query?: z.ZodType
  body?: z.ZodType
  /** Without this field, the response is `{}`. */
  answers?: Answers<unknown>
  /** Content type. Default: JSON. */
  type?: string
  /** A public route needs no token. */
  isPublic?: boolean
}

export type Definitions = Record<`${'GET' | 'POST'} /${string}`, Definition>

export interface Answers<T> {
  readonly description: string
  /** Never set. It only carries the type. */
  readonly value?: T
}

export function answer<T>(description: string): Answers<T> {
  return { description }
}

export type Given<T> = z.ZodType<T, T>

/** Accepts any object, for options whose fields the core validates. */
export function given<T extends object>(): Given<T> {
  return z.record(z.string(), z.unknown()) as z.ZodType as Given<T>
}
