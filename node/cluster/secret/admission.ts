/**
 * The admission protocol, which runs on an encrypted channel between two authenticated peers. Each side proves its
 * current secret. If the secrets differ, the side with the newer secret either sends its keyring or refuses the other
 * side. See docs/internals/mesh.md, "Secrets".
 */
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'
import type { Channel } from './channel.ts'
import {
  currentOf,
  isKept,
  isPartial,
  isSameKey,
  type Keyring,
  keyringShape,
  keyShape,
  proofOf,
  type Secret,
} from './keyring.ts'
import type { TicketRefusal, Tickets } from './tickets.ts'

export interface AdmissionParts {
  readonly me: PeerId
  readonly tickets: Pick<Tickets, 'redeem'>
  keyring(): Keyring
  /** Replaces this peer's keyring if `next` succeeds it, and otherwise does nothing. */
  adopt(next: Keyring): Promise<void>
  isRemoved(peer: PeerId): boolean
}

const proofHello = z.object({ generation: z.int().min(0), proof: keyShape, isPartial: z.boolean() })
const helloShape = z.union([proofHello, z.object({ ticket: keyShape })])
const grantShape = z.object({ proof: keyShape })
const answerShape = z.object({ refusal: z.enum(['unknown', 'expired', 'used']).optional() })

/** Resolves with the newest secret that the other peer is known to have. Rejects if the other peer is refused. */
export async function admit(channel: Channel, peer: PeerId, parts: AdmissionParts): Promise<Secret> {
  const keyring = parts.keyring()
  const current = currentOf(keyring)
  const proof = proofOf(current, parts.me, peer)
  await channel.write({ generation: current.generation, proof, isPartial: isPartial(keyring) })
  const hello = await channel.read(helloShape)
  if ('ticket' in hello) return answerTicket(channel, peer, hello.ticket, parts)
  // The other side refuses by closing the connection, which would otherwise look like a timeout.
  if (hello.generation > current.generation)
    return receiveKeyring(channel, peer, current, parts).catch((cause) => {
      throw new Error('the peer has a newer secret', { cause })
    })

  const proved = keyring.secrets.find(({ generation }) => generation === hello.generation)
  if (proved === undefined || !isSameKey(hello.proof, proofOf(proved, peer, parts.me)))
    throw new Error('the peer has another secret')
  if (proved === current) {
    if (hello.isPartial === isPartial(keyring)) return current
    if (!hello.isPartial) return receiveKeyring(channel, peer, current, parts)
  } else if (!isKept(keyring, peer, proved) || parts.isRemoved(peer)) throw new Error('the peer has an old secret')
  await channel.write({ proof: proofOf(proved, parts.me, peer) })
  await channel.write(keyring)
  return current
}

/** The new peer's side of an admission with an invite. */
export async function presentTicket(channel: Channel, ticket: string): Promise<Keyring | TicketRefusal> {
  await channel.write({ ticket })
  await channel.read(proofHello)
  const { refusal } = await channel.read(answerShape)
  return refusal ?? channel.read(keyringShape, limits.keyringBytesMax)
}

async function receiveKeyring(channel: Channel, peer: PeerId, ours: Secret, parts: AdmissionParts): Promise<Secret> {
  const { proof } = await channel.read(grantShape)
  if (!isSameKey(proof, proofOf(ours, peer, parts.me))) throw new Error('the peer has another secret')
  const next = await channel.read(keyringShape, limits.keyringBytesMax)
  if (parts.isRemoved(peer)) throw new Error('a removed peer cannot change the secret')
  await parts.adopt(next)
  return currentOf(next)
}

async function answerTicket(channel: Channel, peer: PeerId, ticket: string, parts: AdmissionParts): Promise<Secret> {
  // The ticket is good only for this keyring, even if a rotation arrives while the use of the ticket is being saved.
  const keyring = parts.keyring()
  const refusal = parts.isRemoved(peer) ? 'unknown' : await parts.tickets.redeem(currentOf(keyring), ticket, peer)
  await channel.write({ refusal })
  if (refusal !== undefined) throw new Error(`the peer's invite is ${refusal}`)
  await channel.write(keyring)
  return currentOf(keyring)
}
