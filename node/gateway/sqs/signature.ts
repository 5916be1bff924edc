/**
 * Verifies AWS Signature Version 4, in request headers or in a presigned URL. The access key is the user's name, and
 * the secret key is the password, which is never sent. The server reads a request's body only after the request has
 * passed all checks that do not need the body.
 */
import { createHmac, createSecretKey, hash, type KeyObject, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { SqsError } from './error.ts'
import { splitUrl } from './name.ts'

type Signed = Pick<IncomingMessage, 'headersDistinct' | 'method' | 'url'>

/** The allowed clock skew, as in AWS. A captured request can be replayed for this long. */
const skewMs = 15 * 60_000
/** A presigned URL is valid for at most a week. */
const expiresSecondsMax = 604_800
const signatureParameter = 'X-Amz-Signature'
/**
 * These headers determine what a request does. They must be signed, so that an attacker cannot change or add them in
 * transit.
 */
const alwaysSigned = ['host', 'x-amz-date', 'x-amz-target']

/** The signature parameters that the client sent, which are not verified yet. */
export interface Claim {
  user: string
  /** The credential scope, as `YYYYMMDD/REGION/SERVICE/aws4_request`. */
  scope: string
  /** The signing time, as `YYYYMMDDTHHMMSSZ`. */
  time: string
  /** The names of the signed headers, separated by semicolons. */
  headers: string
}

export interface Signature {
  readonly user: string
  /** Verifies the signature against the request's body. Throws `SqsError` if the signature does not match. */
  check(body: Uint8Array): void
}

export class SignatureReader {
  readonly #passwordOf: (user: string) => string | undefined
  /** Caches each user's last signing key, because deriving a key takes longer than the rest of the verification. */
  readonly #keys = new Map<string, { password: string; scope: string; key: KeyObject }>()

  constructor(passwordOf: (user: string) => string | undefined) {
    this.#passwordOf = passwordOf
  }

  /** Runs all checks that do not depend on the body. Throws `SqsError` if one fails. */
  read(request: Signed, now: number): Signature {
    const { signature, validMs, ...claim } = claimIn(request)
    const { user, scope } = claim
    const password = this.#passwordOf(user)
    if (password === undefined)
      throw new SqsError(
        'UnrecognizedClientException',
        `The security token included in the request is invalid: there is no user with the access key ${user}.`,
      )
    checkTime(claim.time, validMs, now)
    const check = (body: Uint8Array) => {
      const expected = sign(request, claim, this.#keyOf(user, password, scope), body)
      if (!timingSafeEqual(expected, Buffer.from(signature, 'hex')))
        throw mismatch(
          'The request signature we calculated does not match the signature you provided. Check your AWS Secret Access Key and signing method.',
        )
    }
    return { user, check }
  }

  #keyOf(user: string, password: string, scope: string): KeyObject {
    const last = this.#keys.get(user)
    if (last?.password === password && last.scope === scope) return last.key
    const key = signingKeyOf(password, scope)
    this.#keys.set(user, { password, scope, key })
    return key
  }
}

/** The parts of a signature, taken from the headers or from a presigned URL. */
interface Fields {
  algorithm: string
  credential: string
  headers: string
  signature: string
  time: string
  /** How long after `time` the request remains valid. */
  validMs: number
}

function fieldsIn({ headersDistinct: headers, url = '/' }: Signed): Fields {
  const [authorization] = headers.authorization ?? []
  if (authorization === undefined) return presignedFieldsIn(new URLSearchParams(splitUrl(url)[1]))
  const field = (name: string) => new RegExp(`[ ,]${name}=([^\\s,]+)`).exec(authorization)?.[1] ?? ''
  return {
    algorithm: authorization.split(' ', 1)[0] ?? '',
    credential: field('Credential'),
    headers: field('SignedHeaders'),
    signature: field('Signature'),
    time: headers['x-amz-date']?.[0] ?? '',
    validMs: skewMs,
  }
}

function presignedFieldsIn(search: URLSearchParams): Fields {
  if (!search.has(signatureParameter))
    throw new SqsError('MissingAuthenticationTokenException', 'Request is missing Authentication Token.')
  const field = (name: string) => search.get(`X-Amz-${name}`) ?? ''
  const seconds = search.get('X-Amz-Expires') ?? String(skewMs / 1_000)
  if (!/^\d{1,6}$/.test(seconds) || Number(seconds) > expiresSecondsMax)
    throw incomplete(`X-Amz-Expires has to be a number of seconds up to ${expiresSecondsMax}.`)
  return {
    algorithm: field('Algorithm'),
    credential: field('Credential'),
    headers: field('SignedHeaders'),
    signature: field('Signature'),
    time: field('Date'),
    validMs: 1_000 * Number(seconds),
  }
}

function claimIn(request: Signed): Claim & Pick<Fields, 'signature' | 'validMs'> {
  const { algorithm, credential, headers, signature, time, validMs } = fieldsIn(request)
  const [, user, scope, date, service] = /^([^/]+)\/((\d{8})\/[\w-]+\/([\w-]+)\/aws4_request)$/.exec(credential) ?? []
  if (algorithm !== 'AWS4-HMAC-SHA256' || !user || !scope || !/^[0-9a-f]{64}$/.test(signature))
    throw incomplete(
      'The Authorization header has to be: AWS4-HMAC-SHA256 Credential=KEY/DATE/REGION/sqs/aws4_request, SignedHeaders=…, Signature=…. A presigned URL has the same in X-Amz- parameters.',
    )
  if (!/^\d{8}T\d{6}Z$/.test(time)) throw incomplete('The request needs a header X-Amz-Date such as 20150830T123600Z.')
  const names = headers.split(';')
  const unsigned = alwaysSigned.find((name) => request.headersDistinct[name] !== undefined && !names.includes(name))
  if (unsigned !== undefined) throw incomplete(`'${unsigned}' must be a 'SignedHeader' in the AWS Authorization.`)
  if (!['sqs', 'sns', 'sts'].includes(service as string))
    throw mismatch("Credential should be scoped to correct service: 'sqs'.")
  if (!time.startsWith(`${date}T`)) throw mismatch(`The date in Credential is not that of X-Amz-Date, ${time}.`)
  return { user, scope, time, headers, signature, validMs }
}

function checkTime(time: string, validMs: number, now: number): void {
  const iso = time.replace(/^(....)(..)(..T..)(..)(..Z)$/, '$1-$2-$3:$4:$5')
  const [here, then] = [new Date(now).toISOString().replace(/[-:]|\.\d+/g, ''), Date.parse(iso)]
  const valid = validMs === skewMs ? '15 minutes' : `${validMs / 1_000} seconds`
  if (then < now - validMs) throw mismatch(`Signature expired: ${time} is more than ${valid} before ${here}.`)
  // The negated comparison also rejects an invalid date, which parses as NaN.
  if (!(then <= now + skewMs))
    throw mismatch(`Signature not yet current: ${time} is more than 15 minutes after ${here}.`)
}

/** Returns the AWS region that the request's signature names. This function does not verify the signature. */
export function regionOf({ headers, url = '/' }: Pick<IncomingMessage, 'headers' | 'url'>): string {
  const credential = headers.authorization ?? new URLSearchParams(splitUrl(url)[1]).get('X-Amz-Credential') ?? ''
  return /\/\d{8}\/([\w-]+)\//.exec(credential)?.[1] ?? 'us-east-1'
}

/** Computes the expected signature of a request. */
export function sign(request: Signed, { scope, time, headers }: Claim, key: KeyObject, body: Uint8Array): Buffer {
  const { headersDistinct, method, url = '/' } = request
  const valuesOf = (name: string) => (Object.hasOwn(headersDistinct, name) ? headersDistinct[name] : undefined) ?? []
  const lines = headers.split(';').map((name) => `${name}:${valuesOf(name).map(trimmed).join(',')}\n`)
  const [path, search] = splitUrl(url)
  // Encode the already encoded path a second time, as all AWS services except S3 require.
  const place = path.split('/').map(encoded).join('/')
  const canonical = [method, place, canonicalSearch(search), lines.join(''), headers, hash('sha256', body)]
  const text = ['AWS4-HMAC-SHA256', time, scope, hash('sha256', canonical.join('\n'))].join('\n')
  return createHmac('sha256', key).update(text).digest()
}

/** Derives the signing key for one day, region and service. */
export function signingKeyOf(password: string, scope: string): KeyObject {
  const hmac = (key: Buffer, text: string) => createHmac('sha256', key).update(text).digest()
  return createSecretKey(scope.split('/').reduce(hmac, Buffer.from(`AWS4${password}`)))
}

function canonicalSearch(search: string): string {
  const signed = [...new URLSearchParams(search)].filter(([name]) => name !== signatureParameter)
  // Separate name and value with a space while sorting. Unlike `=`, a space sorts before every URL-encoded character,
  // so `Name.1` comes before `Name.10`.
  const fields = signed.map(([name, value]) => `${encoded(name)} ${encoded(value)}`)
  return fields.sort().join('&').replaceAll(' ', '=')
}

function encoded(text: string): string {
  const hex = (character: string) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`
  return encodeURIComponent(text).replace(/[!'()*]/g, hex)
}

const trimmed = (value: string) => value.trim().replace(/ +/g, ' ')
const incomplete = (why: string) => new SqsError('IncompleteSignatureException', why)
const mismatch = (why: string) => new SqsError('InvalidSignatureException', why)
