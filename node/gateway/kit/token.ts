/**
 * Verifies JSON Web Tokens (RFC 7519), with which Pulsar's clients log in. The key decides which algorithms are
 * accepted, so a token cannot pass off a public key as a shared secret, or do without a signature.
 */
import { createHmac, createPublicKey, createSecretKey, type KeyObject, timingSafeEqual, verify } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { encodingOf } from '../../base/wire/file-text.ts'
import { jsonOf } from '../../base/wire/json.ts'

/** RFC 7518 requires a secret that is at least as long as the hash. */
const secretBytesMin = 32
const familyByKey: Readonly<Record<string, string>> = { secret: 'HS', rsa: 'RS', ec: 'ES' }
const header = z.object({ alg: z.string().regex(/^(HS|RS|ES)(256|384|512)$/), crit: z.undefined().optional() })
const claims = z.object({ sub: z.string().min(1), exp: z.number().optional(), nbf: z.number().optional() })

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

/** Returns the token, or a text that says why the token is refused. */
export function verifyToken(text: string, key: KeyObject, now: number): Token | string {
  const [, head = '', body = '', signature = ''] = /^([\w-]+)\.([\w-]+)\.([\w-]+)$/.exec(text) ?? []
  const algorithm = decode(header, head)?.alg
  if (algorithm === undefined) return 'the token is not a signed JSON Web Token'
  if (algorithm.slice(0, 2) !== familyByKey[key.asymmetricKeyType ?? key.type])
    return `the key does not fit the token's algorithm ${algorithm}`
  const signed = Buffer.from(`${head}.${body}`)
  if (!isSigned(`sha${algorithm.slice(2)}`, signed, Buffer.from(signature, 'base64url'), key))
    return 'the signature of the token is wrong'
  const { sub, exp = Number.POSITIVE_INFINITY, nbf = 0 } = decode(claims, body) ?? {}
  if (sub === undefined) return 'the token has no valid claim `sub`'
  if (now < nbf * 1_000) return 'the token is not valid yet'
  return now < exp * 1_000 ? { subject: sub, expiresAt: exp * 1_000 } : 'the token has expired'
}

function isSigned(hash: string, data: Buffer, signature: Buffer, key: KeyObject): boolean {
  try {
    return key.type === 'secret'
      ? timingSafeEqual(createHmac(hash, key).update(data).digest(), signature)
      : verify(hash, data, { key, dsaEncoding: 'ieee-p1363' }, signature)
  } catch {
    // The signature has the wrong length.
    return false
  }
}

function decode<T>(shape: z.ZodType<T>, part: string): T | undefined {
  return jsonOf(Buffer.from(part, 'base64url'), shape)
}
