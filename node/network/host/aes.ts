/**
 * Hardware-accelerated AES-256-GCM, which is ten times as fast as ChaCha20-Poly1305. This file calls OpenSSL directly,
 * because `node:crypto` allocates memory for each result, and the allocations cost more time than AES saves.
 *
 * A fan-out of 64 KiB records is 1.5 times as fast as with `node:crypto`.
 */
import { createRequire } from 'node:module'
import { type Cipher, chacha, type Secret, tagBytes } from './cipher.ts'

const rounds = 7

let found: Cipher | 'none' | undefined

/**
 * Returns the AES cipher. Returns undefined if OpenSSL cannot be called, or if AES is slower than ChaCha20 on this
 * machine because the CPU has no AES instructions.
 */
export function fastAes(now: () => number): Cipher | undefined {
  if (found === undefined) {
    const aes = openAes()
    found = aes !== undefined && isFaster(aes, chacha, now) ? aes : 'none'
  }
  return found === 'none' ? undefined : found
}

/**
 * The ciphers take turns, so that a slow moment of the machine affects both. They encrypt a full frame, because the
 * cost of the calls hides much of their difference in a small one.
 */
export function isFaster(cipher: Cipher, other: Cipher, now: () => number): boolean {
  const text = new Uint8Array(65_536)
  const sealed = new Uint8Array(text.length + tagBytes)
  const secret = { key: new Uint8Array(32), nonce: new Uint8Array(12), ad: new Uint8Array(0) }
  const msOf = (each: Cipher) => {
    const from = now()
    each.seal([text], sealed, secret)
    return now() - from
  }
  const wins = Array.from({ length: rounds }, () => msOf(cipher) < msOf(other))
  return wins.filter(Boolean).length > rounds / 2
}

/**
 * Returns undefined if the FFI library koffi has no build for this platform, or if the runtime does not export
 * OpenSSL's functions. Only Node itself exports them.
 */
function openAes(): Cipher | undefined {
  try {
    return new OpensslAes()
  } catch {
    // Without this cipher, connections use ChaCha20.
    return undefined
  }
}

/** Control codes for the GCM authentication tag, from openssl/evp.h. */
const [getTag, setTag] = [0x10, 0x11]

/** Binds the functions of openssl/evp.h and err.h. The functions that return an int return 1 on success. */
function openssl() {
  const koffi = createRequire(import.meta.url)('koffi') as typeof import('koffi').default
  const library = koffi.load(null)
  return {
    create: library.func('void *EVP_CIPHER_CTX_new()'),
    aes256gcm: library.func('void *EVP_aes_256_gcm()'),
    begin: library.func('int EVP_CipherInit_ex(void *state, void *cipher, void *, void *key, void *nonce, int)'),
    update: library.func('int EVP_CipherUpdate(void *state, void *to, void *written, void *from, int bytes)'),
    finish: library.func('int EVP_CipherFinal_ex(void *state, void *to, void *written)'),
    control: library.func('int EVP_CIPHER_CTX_ctrl(void *state, int what, int bytes, void *tag)'),
    forgetErrors: library.func('void ERR_clear_error()'),
  }
}

class OpensslAes implements Cipher {
  readonly protocol = '/grapevine/noise-aes/1'
  readonly #openssl = openssl()
  readonly #state = this.#openssl.create()
  readonly #written = new Int32Array(1)
  readonly #tag = new Uint8Array(tagBytes)

  constructor() {
    this.#check(this.#openssl.begin(this.#state, this.#openssl.aes256gcm(), null, null, null, 1))
  }

  seal(text: Iterable<Uint8Array>, sealed: Uint8Array, secret: Secret): void {
    this.#begin(1, secret)
    let at = 0
    for (const piece of text) {
      this.#update(sealed.subarray(at), piece, piece.length)
      at += piece.length
    }
    this.#check(this.#openssl.finish(this.#state, this.#tag, this.#written))
    this.#check(this.#openssl.control(this.#state, getTag, tagBytes, this.#tag))
    sealed.set(this.#tag, at)
  }

  open(sealed: Iterable<Uint8Array>, text: Uint8Array, secret: Secret): void {
    this.#begin(0, secret)
    const end = text.length - tagBytes
    let at = 0
    for (const piece of sealed) {
      const bytes = Math.max(0, Math.min(piece.length, end - at))
      if (bytes > 0) this.#update(text.subarray(at), piece, bytes)
      if (bytes < piece.length) this.#tag.set(piece.subarray(bytes), at + bytes - end)
      at += piece.length
    }
    this.#check(this.#openssl.control(this.#state, setTag, tagBytes, this.#tag))
    this.#check(this.#openssl.finish(this.#state, this.#tag, this.#written))
  }

  #begin(isSealing: 0 | 1, { key, nonce, ad }: Secret): void {
    this.#check(this.#openssl.begin(this.#state, null, null, key, nonce, isSealing))
    if (ad.length > 0) this.#update(null, ad, ad.length)
  }

  #update(to: Uint8Array | null, from: Uint8Array, bytes: number): void {
    this.#check(this.#openssl.update(this.#state, to, this.#written, from, bytes))
  }

  #check(result: number): void {
    if (result === 1) return
    // Clear OpenSSL's error queue. Otherwise Node would later report this error for an unrelated call.
    this.#openssl.forgetErrors()
    throw new Error('not sealed with this key')
  }
}
