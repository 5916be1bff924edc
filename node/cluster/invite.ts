/**
 * An invite is one string: a prefix followed by JSON in base64url. With `gv1-`, it has a peer's addresses and the
 * cluster secret. With `gv2-`, it has a ticket instead of the secret.
 */
import { z } from 'zod'
import { GrapevineError } from '../base/errors.ts'
import { limits } from '../base/limits.ts'

export interface Invite {
  /** The multiaddrs to connect to. Each includes the peer id, if that is known. */
  addresses: string[]
  /** The cluster secret. Empty if the cluster has no secret, or if the invite has a ticket. */
  secret: string
  /** Set in an invite that expires. The peer at `addresses` exchanges the ticket for the secret. */
  ticket?: string
}

const prefix = 'gv1-'
const ticketPrefix = 'gv2-'
const addressList = z.array(z.string()).min(1).max(limits.addressesPerCardMax)
const shape = z.object({ a: addressList, s: z.string() })
const ticketShape = z.object({ a: addressList, t: z.string().regex(/^[\w-]{43}$/) })

/** Returns the text of an invite, which the option `join` accepts. */
export function encodeInvite({ addresses, secret, ticket }: Invite): string {
  const a = addresses.slice(0, limits.addressesPerCardMax)
  const json = JSON.stringify(ticket === undefined ? { a, s: secret } : { a, t: ticket })
  return (ticket === undefined ? prefix : ticketPrefix) + Buffer.from(json).toString('base64url')
}

/**
 * Parses an invite. Returns undefined if the text does not begin like an invite. Throws `InvalidOption` if it does, but
 * is incomplete.
 */
export function decodeInvite(text: string): Invite | undefined {
  if (!text.startsWith(prefix) && !text.startsWith(ticketPrefix)) return undefined
  try {
    const json: unknown = JSON.parse(Buffer.from(text.slice(prefix.length), 'base64url').toString())
    if (text.startsWith(ticketPrefix)) {
      const { a, t } = ticketShape.parse(json)
      return { addresses: a, secret: '', ticket: t }
    }
    const { a, s } = shape.parse(json)
    return { addresses: a, secret: s }
  } catch (error) {
    throw new GrapevineError(
      'InvalidOption',
      'option `join` has an invite that is incomplete: copy all of it',
      { option: 'join' },
      error,
    )
  }
}
