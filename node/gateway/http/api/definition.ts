/** The definition of a route. The server's checks, the OpenAPI description and the client's types derive from it. */
import { z } from 'zod'
import type { Need, Permit, Rule } from './need.ts'

export interface Definition {
  summary: string
  needs: Need
  /** Set for a POST request that only reads or settles. A POST without this or `publishes` is logged as a change. */
  isRoutine?: boolean
  /** Set for a POST request that repairs or exports a cluster, and so must work without a majority. */
  needsNoMajority?: boolean
  /** Set for a request that must wait while the peer is short of memory. */
  publishes?: boolean
  /** Set for a POST request that answers with messages. Like a GET request, it is checked again before its answer. */
  delivers?: boolean
  /** Reduces the answer for a user who sees only some namespaces. */
  shows?(answer: never, permit: Permit): unknown
  query?: z.ZodType
  body?: z.ZodType
  /** Without this field, the response is `{}`. */
  answers?: Answers<unknown>
  /** Content type. Default: JSON. */
  type?: string
}

export interface SocketDefinition {
  summary: string
  /** A rule applies to the first message, and again whenever the user's permissions change. */
  needs: Need
  /** Applies to the header of each binary message, merged into the first message. Without it, they are refused. */
  records?: Rule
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
