/** Combines the option `mesh` and the invites in the option `join`. */

import type { PeerId } from '../../base/types.ts'
import { invalidOption } from '../../base/validate.ts'
import { addressOf, peerOf } from '../../network/host/address.ts'
import type { Invite } from '../invite.ts'
import type { Secret } from './keyring.ts'
import { decodeSecret } from './text.ts'

export interface Credentials {
  /** The founding secret. Empty if the cluster has no secret, or if the peer has only an `invitation`. */
  mesh: string
  /** The newest rotated secret among the options. */
  rotated?: Secret
  invitation?: Invitation
  /** The secret that the peer uses if it is given none: that of its data directory, or else that of its account. */
  defaultSecret?: string | undefined
}

export interface Invitation {
  readonly ticket: string
  readonly issuer: PeerId
  readonly addresses: readonly string[]
}

/** Throws `InvalidOption`. */
export function credentialsOf(mesh: string | undefined, invites: readonly Invite[]): Credentials {
  const given = [
    ...(mesh === undefined ? [] : [decodeSecret(mesh, 'mesh')]),
    ...invites.flatMap(({ secret }) => (secret === '' ? [] : [decodeSecret(secret, 'join')])),
  ]
  if (new Set(given.map((each) => each.mesh)).size > 1) {
    const sentence =
      'has an invite whose cluster secret differs from `mesh` or from another invite: use only one secret'
    throw invalidOption('join', sentence)
  }
  const newest = given.toSorted((a, b) => (a.rotated?.generation ?? 0) - (b.rotated?.generation ?? 0)).at(-1)
  const [invitation, ...more] = invites.flatMap(invitationIn)
  if (more.length > 0) throw invalidOption('join', 'has several invites that expire: use only one of them')
  return { mesh: '', ...newest, ...(invitation && { invitation }) }
}

function invitationIn({ ticket, addresses }: Invite): Invitation[] {
  if (ticket === undefined) return []
  const address = addressOf(addresses[0] ?? '')
  const issuer = address && peerOf(address)
  if (issuer === undefined) throw invalidOption('join', 'has an invite that names no peer: ask for a new invite')
  return [{ ticket, issuer, addresses }]
}
