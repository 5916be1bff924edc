/** Logs a client in with the SASL mechanisms PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628). */
import { createHash, createHmac, timingSafeEqual } from 'node:crypto'
import { type ScramHash, type ScramKeys, scramHashes } from '../../broker/passwords.ts'
import { type Login, type Logins, plainCredentialsIn } from '../kit/login.ts'

/** The result of one message from the client. Without a `login`, the client must send another message. */
export interface Step {
  readonly reply: Buffer
  readonly login?: Login
}

/** Resolves with undefined if the login has failed. */
export type Mechanism = (message: Buffer) => Promise<Step | undefined>

export interface SaslParts {
  readonly logins: Logins
  readonly address: string
  /** Returns random text for a nonce. */
  nonce(): string
}

/** SCRAM proves to the client that the server knows the password, so a port that accepts anybody cannot offer it. */
export function mechanismNames(logins: Logins): string[] {
  return ['PLAIN', ...(logins.isOpen ? [] : scramHashes.map(nameOf)), ...(logins.hasProvider ? ['OAUTHBEARER'] : [])]
}

export function mechanismOf(name: string, parts: SaslParts): Mechanism | undefined {
  if (!mechanismNames(parts.logins).includes(name)) return undefined
  const hash = scramHashes.find((each) => nameOf(each) === name)
  if (hash !== undefined) return scram(hash, parts)
  return async (message) => {
    const { logins, address } = parts
    const login = await (name === 'PLAIN'
      ? logins.logIn(plainCredentialsIn(message), address)
      : logins.logInWithToken(bearerIn(message), address))
    return login && { login, reply: Buffer.alloc(0) }
  }
}

function bearerIn(message: Buffer): string {
  const pairs = message.toString().split('\x01')
  return pairs.flatMap((pair) => /^auth=Bearer +([\w.-]+)$/i.exec(pair)?.[1] ?? [])[0] ?? ''
}

function nameOf(hash: ScramHash): string {
  return `SCRAM-SHA-${hash.slice('sha'.length)}`
}

function scram(hash: ScramHash, { logins, address, nonce }: SaslParts): Mechanism {
  let begun: { name: string; nonce: string; messages: string; keys: ScramKeys } | undefined
  return async (message) => {
    const text = message.toString()
    if (begun === undefined) {
      const [, bare, encoded = '', theirs] = /^[ny],(?:a=[^,]*)?,(n=([^,]*),r=([^,]+)(?:,.*)?)$/s.exec(text) ?? []
      if (bare === undefined) return undefined
      const name = encoded.replaceAll('=2C', ',').replaceAll('=3D', '=')
      const keys = logins.scramKeysOf(name, hash, address)
      if (keys === undefined) return undefined
      const both = `${theirs}${nonce()}`
      const reply = `r=${both},s=${keys.salt},i=${keys.iterations}`
      begun = { name, nonce: both, messages: `${bare},${reply}`, keys }
      return { reply: Buffer.from(reply) }
    }
    const [, withoutProof, echoed = '', proofText = ''] = /^(c=[^,]*,r=([^,]*).*),p=([^,]*)$/s.exec(text) ?? []
    const { name, keys, messages } = begun
    const sign = (key: string) =>
      createHmac(hash, Buffer.from(key, 'base64')).update(`${messages},${withoutProof}`).digest()
    const proof = Buffer.from(proofText, 'base64')
    const clientKey = sign(keys.storedKey).map((byte, at) => byte ^ (proof[at] ?? 0))
    const isProven = timingSafeEqual(createHash(hash).update(clientKey).digest(), Buffer.from(keys.storedKey, 'base64'))
    // Older versions of librdkafka repeat their own nonce in front of the combined nonce.
    if (!isProven || !echoed.endsWith(begun.nonce)) {
      logins.reportRefusal(name, address, 'the password is wrong')
      return undefined
    }
    const login = await logins.logIn({ name, password: undefined }, address)
    return login && { login, reply: Buffer.from(`v=${sign(keys.serverKey).toString('base64')}`) }
  }
}
