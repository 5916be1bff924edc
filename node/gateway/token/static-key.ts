/**
 * Verifies the tokens of Pulsar's clients with `tokenKey`. The key decides which algorithms are accepted, so a token
 * cannot pass off a public key as a shared secret, or do without a signature.
 */
import { createPublicKey, createSecretKey, type KeyObject } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { jwtVerify } from 'jose'
import { GrapevineError } from '../../base/errors.ts'
import { textOf } from '../../base/wire/file-text.ts'
import { claimsOr } from './claims.ts'

/** RFC 7518 requires a secret that is at least as long as the hash. */
const secretBytesMin = 32
const derSequence = 0x30
const rsaBitsMin = 2_048
const familyByKey: Readonly<Record<string, string>> = { secret: 'HS', rsa: 'RS', ec: 'ES' }
const curves = ['prime256v1', 'secp384r1', 'secp521r1']
/** PEM, OpenSSH, PuTTY, JWK, XML, and a reference to a key as Pulsar's configuration has it. */
const keyText = /BEGIN ?[A-Z\d ]*(KEY|CERT)|ssh-(rsa|ed25519|dss)|ecdsa-sha2-|["']kty["']|\bkty: |KeyValue>|^\s*file:\//
/** In DER: the identifiers of RSA, ECDSA and EdDSA, and the beginning of a bare RSA key. */
const keyBytes = /06092a864886f70d0101|06072a8648ce3d0201|300506032b657[01]|^30(81..|82....)02(818[01]|820[1-4]0[01])/

export interface Token {
  readonly subject: string
  /** In ms since the epoch. Infinite if the token does not expire. */
  readonly expiresAt: number
}

/** Reads a public key (PEM or DER) or a shared secret, from a path or from its bytes. Throws `InvalidOption`. */
export async function tokenKeyOf(source: string | Uint8Array): Promise<KeyObject> {
  const refuse = (why: string) => new GrapevineError('InvalidOption', `tokenKey: ${why}`, { option: 'tokenKey' })
  const bytes =
    typeof source === 'string'
      ? await readFile(source).catch((error) => Promise.reject(refuse(`cannot read ${source}: ${error.code}`)))
      : Buffer.from(source)
  const key = publicKeyIn(bytes)
  if (key !== undefined) {
    const { modulusLength = 0, namedCurve = '' } = key.asymmetricKeyDetails ?? {}
    if (key.asymmetricKeyType === 'rsa' ? modulusLength >= rsaBitsMin : curves.includes(namedCurve)) return key
    throw refuse(
      `the public key must be an RSA key of at least ${rsaBitsMin} bits, or ECDSA with P-256, P-384 or P-521`,
    )
  }
  if (hasKey(bytes)) throw refuse('this is a damaged key, or a key in another format: give a public key as PEM or DER')
  if (bytes.length < secretBytesMin) throw refuse(`a secret needs at least ${secretBytesMin} bytes`)
  if (/^[\0\s]*$/.test(bytes.toString('latin1'))) throw refuse('the secret is blank')
  return createSecretKey(bytes)
}

function publicKeyIn(bytes: Buffer): KeyObject | undefined {
  try {
    return createPublicKey(bytes[0] === derSequence ? { key: bytes, format: 'der', type: 'spki' } : textOf(bytes))
  } catch {
    // The bytes are not a public key, so the caller takes them for a secret or refuses them.
    return undefined
  }
}

/**
 * Whether the bytes show a key in any usual encoding, even within base64 or hex. Such bytes must not pass for a shared
 * secret, because everybody who knows the public key could then sign tokens.
 */
function hasKey(bytes: Buffer, depth = 3): boolean {
  // Without its zero bytes, ASCII in UTF-16 or UTF-32 is ASCII.
  const text = bytes.toString('latin1').replaceAll('\0', '')
  if (keyText.test(text) || keyBytes.test(bytes.toString('hex'))) return true
  const digits = text.replace(/^.*base64,|\\[rn]|0x/gs, '').replace(/[^\w+/-]/g, '')
  if (depth === 0 || digits === '') return false
  // A prefix, such as the name of a setting, shifts the groups of digits.
  const inner = [0, 1, 2, 3].map((skipped) => Buffer.from(digits.slice(skipped), 'base64'))
  return [Buffer.from(digits, 'hex'), ...inner].some((each) => hasKey(each, depth - 1))
}

/** Resolves with the token, or with a text that says why the token is refused. */
export async function verifyToken(
  text: string,
  key: KeyObject,
  now: number,
  expected: { issuer?: string | undefined; audience?: string | undefined } = {},
): Promise<Token | string> {
  const algorithms = [256, 384, 512].map((bits) => `${familyByKey[key.asymmetricKeyType ?? key.type]}${bits}`)
  const { issuer, audience } = expected
  const options = { algorithms, currentDate: new Date(now), ...(issuer && { issuer }), ...(audience && { audience }) }
  const claims = await claimsOr(() => jwtVerify(text, key, options))
  if (typeof claims === 'string') return claims
  const { sub, exp = Number.POSITIVE_INFINITY } = claims
  return typeof sub === 'string' && sub !== ''
    ? { subject: sub, expiresAt: exp * 1_000 }
    : 'the token has no valid claim `sub`'
}
