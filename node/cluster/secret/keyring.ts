/**
 * A keyring holds the cluster's secrets, and lists the peers that may exchange an older secret for the current secret.
 * The functions in this file are pure. See docs/internals/mesh.md.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { PeerId } from '../../base/types.ts'

export interface Secret {
  /** 0 for the founding secret, and one more for each rotation. */
  readonly generation: number
  /** 32 bytes in base64url. */
  readonly key: string
}

export interface Keyring {
  /** The founding secret, which the cluster was started with. It names the cluster even after a rotation. */
  readonly mesh: string
  /** Never empty. The last secret is the current one. */
  readonly secrets: readonly Secret[]
  /** The peers that the last rotation kept, each with the oldest generation that the peer may present. */
  readonly kept: Readonly<Record<string, number>>
  /** The members that a rotation left out by name. Later rotations leave them out too. */
  readonly excluded: readonly string[]
}

export const keyShape: z.ZodString = z.string().regex(/^[\w-]{43}$/)
const generation = z.int().min(0)

export const keyringShape: z.ZodType<Keyring> = z.object({
  mesh: z.string().min(1),
  secrets: z
    .array(z.object({ generation, key: keyShape }))
    .min(1)
    .max(limits.secretsMax),
  kept: z.record(z.string(), generation),
  excluded: z.array(z.string()),
})

export function foundingSecretOf(mesh: string): Secret {
  return { generation: 0, key: createHmac('sha256', mesh).update('grapevine founding secret 1').digest('base64url') }
}

/** Returns the keyring of a peer that was given one secret and has met no other peer yet. */
export function keyringOf(mesh: string, secret: Secret = foundingSecretOf(mesh)): Keyring {
  return { mesh, secrets: [secret], kept: {}, excluded: [] }
}

export function currentOf({ secrets }: Keyring): Secret {
  return secrets.at(-1) as Secret
}

export function hasSecret({ secrets }: Keyring, { generation, key }: Secret): boolean {
  return secrets.some((secret) => secret.generation === generation && isSameKey(secret.key, key))
}

/** Whether the keyring has a rotated secret, but lacks the earlier secrets and the list of kept peers. */
export function isPartial(keyring: Keyring): boolean {
  return keyring.secrets.length === 1 && currentOf(keyring).generation > 0
}

/** Whether `next` continues the history of `keyring`, or completes a partial `keyring`. */
export function succeeds(next: Keyring, keyring: Keyring): boolean {
  const current = currentOf(keyring)
  if (next.mesh !== keyring.mesh || !hasSecret(next, current)) return false
  return currentOf(next).generation > current.generation || (isPartial(keyring) && !isPartial(next))
}

/** Whether a peer that has proved the older secret `proved` is entitled to the current secret. */
export function isKept(keyring: Keyring, peer: PeerId, proved: Secret): boolean {
  return hasSecret(keyring, proved) && proved.generation >= (keyring.kept[peer] ?? Number.POSITIVE_INFINITY)
}

/**
 * Returns the keyring after a rotation. A peer that no earlier rotation kept must present the secret that is current
 * now, because the holder of an older secret can have registered that peer through a member that was out of date.
 */
export function rotated(keyring: Keyring, change: { key: string; kept: PeerId[]; excluded: PeerId[] }): Keyring {
  const { generation } = currentOf(keyring)
  return {
    mesh: keyring.mesh,
    secrets: [...keyring.secrets, { generation: generation + 1, key: change.key }].slice(-limits.secretsMax),
    kept: Object.fromEntries(change.kept.map((peer) => [peer, keyring.kept[peer] ?? generation])),
    excluded: change.excluded,
  }
}

/** Proves that `from` knows the secret. No other peer can reuse the proof, because Noise authenticates both ids. */
export function proofOf({ key }: Secret, from: PeerId, to: PeerId): string {
  return createHmac('sha256', key).update(`grapevine admission 1\n${from}\n${to}`).digest('base64url')
}

/** Compares two values of `keyShape` in constant time. */
export function isSameKey(one: string, other: string): boolean {
  return one.length === other.length && timingSafeEqual(Buffer.from(one), Buffer.from(other))
}
