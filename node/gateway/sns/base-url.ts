/** The base URL of the links in a subscription's messages. A sender's `Host` header has no part in it. */
import type { RequestPlace } from '../sqs/name.ts'

/** A scheme, the longest DNS name and a port. */
const baseCharsMax = 270

/** A subscriber that used just the peer's own address stores none, so that its links name a peer that still runs. */
export function baseToStore({ endpoint, local }: RequestPlace): string | undefined {
  return endpoint === local || endpoint.length > baseCharsMax ? undefined : endpoint
}

export function baseOf({ advertised, local }: RequestPlace, stored: string | undefined): string {
  return advertised ?? stored ?? local
}
