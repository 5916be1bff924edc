import { sodium } from '../../base/wire/sodium.ts'

export interface Cipher {
  protocol: string
  /** Encrypts `text` into `sealed`, which must be large enough for the text and the authentication tag. */
  seal(text: Iterable<Uint8Array>, sealed: Uint8Array, secret: Secret): void
  /**
   * Decrypts `sealed` into `text`. `text` must be `tagBytes` longer than the plaintext, and those extra bytes are
   * undefined afterwards. Throws if the data was encrypted with a different secret.
   */
  open(sealed: Iterable<Uint8Array>, text: Uint8Array, secret: Secret): void
}

export interface Secret {
  key: Uint8Array
  /** 12 bytes. Each message needs a different nonce. */
  nonce: Uint8Array
  /** Associated data. It is not transmitted, and decryption fails unless both sides use the same bytes. */
  ad: Uint8Array
}

export const tagBytes = 16

const { crypto_aead_chacha20poly1305_ietf_encrypt: encrypt, crypto_aead_chacha20poly1305_ietf_decrypt: decrypt } =
  sodium()

export const chacha: Cipher = {
  protocol: '/noise',
  seal(text, sealed, { ad, nonce, key }) {
    gather(text, sealed)
    encrypt(sealed, sealed.subarray(0, -tagBytes), ad, null, nonce, key)
  },
  open(sealed, text, { ad, nonce, key }) {
    gather(sealed, text)
    decrypt(text.subarray(0, -tagBytes), null, text, ad, nonce, key)
  },
}

function gather(pieces: Iterable<Uint8Array>, to: Uint8Array): void {
  let at = 0
  for (const piece of pieces) {
    to.set(piece, at)
    at += piece.length
  }
}
