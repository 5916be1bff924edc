/** Turns a job with children into the messages of one commit. See docs/internals/queues.md, "Flows". */
import { type AsChild, childHeadersOf, parentHeadersOf } from '../base/message/flow.ts'
import { sendHeaders } from '../base/message/headers.ts'
import type { Random } from '../base/ports.ts'
import type { AddressedMessage, Headers } from '../base/types.ts'
import { parseTopic } from '../base/wire/topic.ts'

interface Member {
  readonly message: AddressedMessage
  /** Undefined for a message that belongs to no flow. */
  readonly headers?: Headers
}

/** Returns the message and its descendants, each parent before its children. */
export function membersOf(message: AddressedMessage, random: Random, place?: AsChild): Member[] {
  const { children = [], onChildFailure = 'fail', jobId } = message
  if (children.length === 0 && place === undefined) return [{ message }]
  // A queue must not drop a child whose id it knows, or the parent would wait forever.
  const own = place === undefined ? message : { ...message, jobId: undefined }
  const asChild = place && { ...childHeadersOf(place), ...(jobId !== undefined && { [sendHeaders.job]: jobId }) }
  if (children.length === 0) return [{ message: own, headers: { ...asChild } }]
  const family = Buffer.from(random.bytes(16)).toString('hex')
  const queue = parseTopic(message.queue as string)
  const asParent = parentHeadersOf({ family, count: children.length, onChildFailure, isRetried: false })
  const descendants = children.flatMap((child, index) => membersOf(child, random, { family, index, queue }))
  return [{ message: own, headers: { ...asChild, ...asParent } }, ...descendants]
}
