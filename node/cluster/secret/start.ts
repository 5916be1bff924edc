/** Chooses the keyring that a peer starts with, from its options and its data directory. */
import type { Ports, StateDb } from '../../base/ports.ts'
import { invalidOption } from '../../base/validate.ts'
import type { Credentials, Invitation } from './credentials.ts'
import { Gate } from './gate.ts'
import { hasSecret, keyringOf } from './keyring.ts'
import { redeem } from './redeem.ts'
import { Tickets } from './tickets.ts'
import { type Saved, Vault } from './vault.ts'

export interface StartOptions {
  readonly credentials: Credentials
  readonly ports: Ports
  readonly state: StateDb
  readonly seed: Uint8Array
  /** Called with the founding secret that an invitation has led to. Rejects if the peer may not join that cluster. */
  readonly onInvited: ((mesh: string) => Promise<void>) | undefined
}

/** Resolves with undefined if the cluster has no secret. Rejects with `InviteRefused` or `InvalidOption`. */
export async function createGate(options: StartOptions): Promise<Gate | undefined> {
  const { credentials, ports, state, seed, onInvited } = options
  const { mesh, invitation } = credentials
  if (mesh === '' && invitation === undefined) return undefined
  const vault = new Vault(state, seed, ports.random)
  const stored = await vault.load()
  const saved = invitation ? await fromInvitation(invitation, stored, options) : fromSecret(credentials, stored)
  if (mesh === '') await onInvited?.(saved.keyring.mesh)
  else if (mesh !== saved.keyring.mesh)
    throw invalidOption('join', 'has an invite to another cluster than `mesh`: use only one of them')
  if (saved !== stored && saved.given !== '') await vault.save(saved)
  const isDefault = saved.keyring.mesh === credentials.defaultSecret
  return new Gate({ ports, saved, vault, isDefault, tickets: await Tickets.open(state, ports) })
}

async function fromInvitation(
  invitation: Invitation,
  stored: Saved | undefined,
  options: StartOptions,
): Promise<Saved> {
  if (stored?.given === invitation.ticket) return stored
  return { keyring: await redeem(invitation, options.seed, options.ports), given: invitation.ticket }
}

/**
 * The stored keyring wins over the secrets that it has replaced, so that an old command line keeps working. Any other
 * rotated secret wins over the stored keyring, so that an operator can bring back a peer that was left behind.
 */
function fromSecret({ mesh, rotated }: Credentials, stored: Saved | undefined): Saved {
  const isKnown = ({ keyring, given }: Saved) => !rotated || rotated.key === given || hasSecret(keyring, rotated)
  if (stored?.keyring.mesh === mesh && isKnown(stored)) return stored
  return { keyring: keyringOf(mesh, rotated), given: rotated?.key ?? '' }
}
