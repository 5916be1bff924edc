/**
 * Verifies the tokens of Pulsar's clients with `tokenKey`. The key decides which algorithms are accepted, so a token
 * cannot pass off a public key as a shared secret, or do without a signature.
 */
import { createPublicKey, createSecretKey, type KeyObject, verify } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { decodeProtectedHeader, errors, type JWTVerifyOptions, jwtVerify, UnsecuredJWT } from 'jose'
import { GrapevineError } from '../../base/errors.ts'
import { encodingOf } from '../../base/wire/file-text.ts'
import { claimsOr } from './claims.ts'

/** RFC 7518 requires a secret that is at least as long as the hash. */
const secretBytesMin = 32
const familyByKey: Readonly<Record<string, string>> = { secret: 'HS', rsa: 'RS', ec: 'ES' }
const algorithmByCurve: Readonly<Record<string, string>> = {
  prime256v1: 'ES256',
  secp384r1: 'ES384',
  secp521r1: 'ES512',
}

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
  // A public key in UTF-16 must not pass for a shared secret, with which anybody could then sign tokens.
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes)
  const isPem = text.includes('-----BEGIN')
  const key = publicKeyIn(isPem ? Buffer.from(text) : bytes)
  if (key !== undefined && familyByKey[key.asymmetricKeyType ?? ''] !== undefined) return key
  if (key !== undefined || isPem) throw refuse('the public key must be an RSA or ECDSA key')
  if (bytes.length < secretBytesMin) throw refuse(`a secret needs at least ${secretBytesMin} bytes`)
  return createSecretKey(bytes)
}

function publicKeyIn(key: Buffer): KeyObject | undefined {
  try {
    return createPublicKey(key.includes('-----BEGIN') ? key : { key, format: 'der', type: 'spki' })
  } catch {
    // The bytes are not a public key, so the caller takes them for a secret or refuses them.
    return undefined
  }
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
  const claims = await claimsOr(async () => verifyUnusual(text, key, options) ?? jwtVerify(text, key, options))
  if (typeof claims === 'string') return claims
  const { sub, exp = Number.POSITIVE_INFINITY } = claims
  return typeof sub === 'string' && sub !== ''
    ? { subject: sub, expiresAt: exp * 1_000 }
    : 'the token has no valid claim `sub`'
}

/**
 * Released versions accepted short RSA keys, and any curve with any hash, which `jose` refuses. Returns undefined for
 * all other keys.
 */
function verifyUnusual(text: string, key: KeyObject, options: JWTVerifyOptions & { algorithms: string[] }) {
  const { modulusLength = 2_048, namedCurve } = key.asymmetricKeyDetails ?? {}
  if (modulusLength >= 2_048 && namedCurve === undefined) return undefined
  const { alg = '', crit } = decodeProtectedHeader(text)
  const isUsual = namedCurve !== undefined && algorithmByCurve[namedCurve] === alg
  if (isUsual || crit !== undefined || !options.algorithms.includes(alg)) return undefined
  const [head, body, signature = ''] = text.split('.')
  const [signed, signer] = [Buffer.from(`${head}.${body}`), { key, dsaEncoding: 'ieee-p1363' } as const]
  if (!verify(`sha${alg.slice(2)}`, signed, signer, Buffer.from(signature, 'base64url')))
    throw new errors.JWSSignatureVerificationFailed()
  return UnsecuredJWT.decode(`${Buffer.from('{"alg":"none"}').toString('base64url')}.${body}.`, options)
}
