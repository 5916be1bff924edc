/** What callers and responders tell each other. */

import { z } from 'zod'
import type { Headers } from '../../base/types/common.ts'
import { isTopicName } from '../../base/wire/topic.ts'
import type { Subject } from '../../cluster/members/calls.ts'
import type { EntryKind } from '../../cluster/registry/kind.ts'

const bytes = z.custom<Uint8Array>((data) => data instanceof Uint8Array).optional()

const errorCode = z.union([z.string().max(256), z.number()])

const call = z.object({
  id: z.string().max(64),
  topic: z.string().refine((name): boolean => isTopicName(name)),
  from: z.string().max(128),
  time: z.number(),
  attempt: z.int().min(1),
  /** How much longer the caller waits. */
  leftMs: z.number(),
  /** These two are left out when the caller only asks again for the reply. */
  headers: z.custom<Headers>((headers) => z.record(z.string(), z.string()).safeParse(headers).success).optional(),
  data: bytes,
})

/** After `running`, the caller asks again. After the last three, it tries another responder. */
const reply = z.object({
  outcome: z.enum(['answered', 'failed', 'running', 'declined', 'busy', 'abandoned']),
  reason: z.string().optional(),
  code: errorCode.optional(),
  data: bytes,
})

export type Call = z.infer<typeof call>
export type Reply = z.infer<typeof reply>

/** Returns the `code` of a handler's error, if it has one that a caller can get. */
export function codeOf(error: unknown): Reply['code'] {
  try {
    return errorCode.safeParse(Object(error).code).data
  } catch {
    // A handler can throw anything, even an object whose properties cannot be read.
    return undefined
  }
}

export const requestCalls: Subject<Call, Reply> = { name: 'request', request: call, answer: reply, isSlow: true }

/** The entry `responder/TOPIC/PEER` announces that the peer answers requests. It applies while that peer is present. */
export const responderKind: EntryKind = {
  prefix: 'responder/',
  needsNoMajority: true,
  isRemoval: (value) => value === '',
  isTemporary: () => true,
}
