/**
 * Provides libsodium, or a fallback on node:crypto at half the speed. The fallback is used where the addon has no
 * build: musl (Alpine) and glibc before 2.33 (Debian 11, RHEL 8). Both accept the same signatures, except that Node
 * before June 2026 also accepts keys and signatures with a point of small order, which no honest signer produces.
 */
import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  hash,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto'
import { createRequire } from 'node:module'

const seedHead = Buffer.from('302e020100300506032b657004220420', 'hex')
/** Caches parsed keys by the secret key's buffer, because parsing a key takes longer than signing. */
const keys = new WeakMap<ArrayBufferLike, KeyObject>()
const [aead, tag] = ['chacha20-poly1305', { authTagLength: 16 }] as const

const ofNode = {
  crypto_hash_sha256(digest: Uint8Array, data: Uint8Array): void {
    digest.set(hash('sha256', data, 'buffer'))
  },
  crypto_sign_seed_keypair(publicKey: Uint8Array, secretKey: Uint8Array, seed: Uint8Array): void {
    const key = createPrivateKey({ key: Buffer.concat([seedHead, seed]), format: 'der', type: 'pkcs8' })
    publicKey.set(createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32))
    keys.set(secretKey.buffer, key)
  },
  crypto_sign_detached(signature: Uint8Array, data: Uint8Array, secretKey: Uint8Array): void {
    signature.set(sign(null, data, keys.get(secretKey.buffer) as KeyObject))
  },
  crypto_sign_verify_detached(signature: Uint8Array, data: Uint8Array, publicKey: Uint8Array): boolean {
    const x = Buffer.from(publicKey).toString('base64url')
    return verify(null, data, createPublicKey({ key: { kty: 'OKP', crv: 'Ed25519', x }, format: 'jwk' }), signature)
  },
  crypto_aead_chacha20poly1305_ietf_encrypt(
    sealed: Uint8Array,
    text: Uint8Array,
    ad: Uint8Array,
    _secretNonce: null,
    nonce: Uint8Array,
    key: Uint8Array,
  ): void {
    const cipher = createCipheriv(aead, key, nonce, tag)
    cipher.setAAD(ad, { plaintextLength: text.length })
    sealed.set(cipher.update(text))
    cipher.final()
    sealed.set(cipher.getAuthTag(), text.length)
  },
  crypto_aead_chacha20poly1305_ietf_decrypt(
    text: Uint8Array,
    _secretNonce: null,
    sealed: Uint8Array,
    ad: Uint8Array,
    nonce: Uint8Array,
    key: Uint8Array,
  ): void {
    const cipher = createDecipheriv(aead, key, nonce, tag)
    cipher.setAAD(ad, { plaintextLength: text.length })
    cipher.setAuthTag(sealed.subarray(text.length))
    const opened = cipher.update(sealed.subarray(0, text.length))
    cipher.final()
    text.set(opened)
  },
}

let loaded: typeof ofNode | undefined

/** Loads the library on first use, because most commands never need it. */
export function sodium(): typeof ofNode {
  loaded ??= load()
  return loaded
}

function load(): typeof ofNode {
  const require = createRequire(import.meta.url)
  try {
    return require('sodium-native')
  } catch {
    // Native code fails to load in many ways, and Node's functions give the same results.
    return ofNode
  }
}
