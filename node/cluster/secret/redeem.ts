/** Exchanges the ticket of an invite for the cluster's keyring, before the new peer starts. */
import { GrapevineError } from '../../base/errors.ts'
import type { Ports } from '../../base/ports.ts'
import { createHost } from '../../network/host/host.ts'
import { presentTicket } from './admission.ts'
import type { Invitation } from './credentials.ts'
import { withAdmission } from './encrypters.ts'
import type { Keyring } from './keyring.ts'
import type { TicketRefusal } from './tickets.ts'

const refusals: Record<TicketRefusal, string> = {
  unknown: 'the invite has expired, or a rotation of the cluster secret has cancelled it',
  expired: 'the invite has expired',
  used: 'another peer has already used the invite',
}

/** Uses a temporary host, because the peer's own host needs the secret at its start. Rejects with `InviteRefused`. */
export async function redeem(invitation: Invitation, seed: Uint8Array, ports: Ports): Promise<Keyring> {
  const { ticket, issuer, addresses } = invitation
  let answer: Keyring | TicketRefusal | undefined
  const presenting = withAdmission(ports, {
    async admit(channel, peer) {
      if (peer !== issuer) throw new Error('the peer did not issue the invite')
      answer = await presentTicket(channel, ticket)
    },
    onStart: (dropOriginals) => dropOriginals(),
  })
  const host = await createHost({ seed, listen: [], mesh: ticket, ports: presenting, onRefused: () => undefined })
  const failure = await host.dial(issuer, addresses).catch((error: unknown) => error)
  await host.stop()
  if (typeof answer === 'object') return answer
  if (answer !== undefined)
    throw new GrapevineError('InviteRefused', `${refusals[answer]}: ask for a new invite`, { reason: answer })
  const cause = failure instanceof Error ? ` (${failure.message})` : ''
  const message = `the peer that issued the invite cannot be reached at ${addresses.join(', ')}${cause}: start that peer and try again, or ask for a new invite`
  throw new GrapevineError('InviteRefused', message, { reason: 'unreachable' }, failure)
}
