/** Ed25519 keys and peer ids. All functions are synchronous, so that simulator runs are deterministic. */
import assert from 'node:assert/strict'
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { peerIdFromPublicKey, peerIdFromString } from '@libp2p/peer-id'
import { limits } from '../limits.ts'
import type { PeerId } from '../types.ts'
import { buffer } from './bytes.ts'
import { WireError } from './error.ts'
import { interned, setBounded } from './maps.ts'
import { sodium } from './sodium.ts'

export interface SigningKey {
  readonly publicKey: Uint8Array
  sign(data: Uint8Array): Uint8Array
}

export function signingKeyOf(seed: Uint8Array): SigningKey {
  assert.equal(seed.length, 32, 'the seed of a key has 32 bytes')
  const publicKey = new Uint8Array(32)
  const secretKey = new Uint8Array(64)
  const signature = new Uint8Array(64)
  sodium().crypto_sign_seed_keypair(buffer(publicKey), buffer(secretKey), buffer(seed))
  return {
    publicKey,
    sign(data) {
      sodium().crypto_sign_detached(signature, data, secretKey)
      return new Uint8Array(signature)
    },
  }
}

/** Whether the signature is valid. Returns false, without throwing, if the key or signature has a wrong length. */
export function verifySignature(publicKey: Uint8Array, data: Uint8Array, signature: Uint8Array): boolean {
  if (publicKey.length !== 32 || signature.length !== 64) return false
  return sodium().crypto_sign_verify_detached(buffer(signature), buffer(data), buffer(publicKey))
}

export function peerIdOf(publicKey: Uint8Array): PeerId {
  assert.equal(publicKey.length, 32, 'an Ed25519 public key has 32 bytes')
  const name = buffer(publicKey).toString('latin1')
  const known = peers.get(name)
  if (known !== undefined) return known
  const peer = interned(peerIdFromPublicKey(publicKeyFromRaw(new Uint8Array(publicKey))).toString() as PeerId)
  setBounded(peers, name, peer, limits.identitiesMax)
  return peer
}

/** A cache of peer ids by public key, because base58 encoding needs slow big-number division. */
const peers = new Map<string, PeerId>()

/** Extracts the public key from a peer id. Throws `WireError` if the text is not the peer id of an Ed25519 key. */
export function publicKeyOf(peer: PeerId): Uint8Array {
  // Base58 decoding takes quadratic time. The longest valid peer ids, CIDs of RSA keys, have 62 characters.
  if (peer.length > 64) throw new WireError('a peer id is too long')
  const known = publicKeys.get(peer)
  if (known !== undefined) return new Uint8Array(known)
  try {
    const id = peerIdFromString(peer)
    if (id.type === 'Ed25519' && id.toString() === peer) {
      setBounded(publicKeys, peer, id.publicKey.raw, limits.identitiesMax)
      return new Uint8Array(id.publicKey.raw)
    }
  } catch (cause) {
    throw new WireError('a peer id cannot be read', { cause })
  }
  throw new WireError('a peer id is not that of an Ed25519 key')
}

const publicKeys = new Map<PeerId, Uint8Array>()
