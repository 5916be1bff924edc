/**
 * Implements `peer.secret`. See docs/internals/mesh.md.
 *
 * - `keyring.ts` defines the secrets and who may have them, `vault.ts` stores them, and `text.ts` prints them.
 * - `start.ts` chooses the keyring at the peer's start, and `redeem.ts` fetches it with an invite.
 * - `gate.ts` guards the connections. `encrypters.ts` and `channel.ts` carry its protocol, `admission.ts`.
 * - `rotation.ts` creates a new secret, and `tickets.ts` tracks the invites that this peer has issued.
 */
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type {
  ClusterSecret,
  InviteOptions,
  IssuedInvite,
  RotateOptions,
  Rotation,
  SecretStatus,
} from '../../base/types.ts'
import { checkOptions } from '../../base/validate.ts'
import { isLoopback } from '../../network/host/address.ts'
import { encodeInvite } from '../invite.ts'
import type { Gate } from './gate.ts'
import { currentOf } from './keyring.ts'
import { Rotator, type RotatorOptions, refusal } from './rotation.ts'
import { encodeSecret } from './text.ts'

export interface SecretOptions extends RotatorOptions {
  /** Undefined if the cluster has no secret. */
  readonly gate: Gate | undefined
  /** The clock by which invites expire. */
  readonly wallClock: Clock
  addresses(): string[]
}

const rotateOptions = z.strictObject({
  without: z.array(z.string()).max(limits.cardsMax).default([]).describe('takes a list of the names or ids of peers'),
})
const inviteOptions = z.strictObject({
  expiresMs: z
    .number()
    .positive()
    .max(limits.timeMsMax)
    .default(limits.inviteMs)
    .describe('takes a time in ms above 0'),
  once: z.boolean().default(false).describe('takes true or false'),
})
const noSecret = 'the cluster has no secret. Restart its peers with a secret first'

export class MeshSecret implements ClusterSecret {
  readonly #options: SecretOptions
  readonly #rotator: Rotator | undefined

  constructor(options: SecretOptions) {
    this.#options = options
    this.#rotator = options.gate && new Rotator(options.gate, options)
  }

  async status(): Promise<SecretStatus> {
    const { gate } = this.#options
    if (gate === undefined) return { generation: 0 }
    const { generation } = currentOf(gate.keyring)
    if (generation > 0) return { generation, secret: encodeSecret(gate.keyring) }
    return gate.isDefault ? { generation, secret: gate.keyring.mesh } : { generation }
  }

  async rotate(options: RotateOptions = {}): Promise<Rotation> {
    const { without } = checkOptions(rotateOptions, options)
    if (this.#rotator === undefined) throw refusal('open', noSecret)
    return this.#rotator.rotate(without)
  }

  async invite(options: InviteOptions = {}): Promise<IssuedInvite> {
    const { expiresMs, once } = checkOptions(inviteOptions, options)
    const { gate, wallClock } = this.#options
    if (gate === undefined)
      throw new GrapevineError('InviteRefused', `an invite cannot expire, because ${noSecret}`, { reason: 'open' })
    const all = this.#options.addresses()
    const outside = all.filter((address) => !isLoopback(address))
    const addresses = (outside.length > 0 ? outside : all).slice(0, limits.addressesPerCardMax)
    if (addresses.length === 0) {
      const message = 'this peer does not listen on any address: create the invite on another peer'
      throw new GrapevineError('InviteRefused', message, { reason: 'unreachable' })
    }
    const expiresAt = Math.ceil(wallClock.now() + expiresMs)
    const ticket = await gate.tickets.issue(currentOf(gate.keyring), expiresAt, once)
    return { invite: encodeInvite({ addresses, secret: '', ticket }), addresses, expiresAt }
  }
}
