/** The options for logins with tokens. The code that verifies tokens is loaded only if an option asks for it. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { checkObject, checkOptions } from '../../base/validate.ts'
import type { Broker } from '../contract.ts'
import { isLoopback } from '../http/guard.ts'
import type { Provider } from './provider.ts'
import type { Token } from './static-key.ts'

/** An OpenID Connect provider whose access tokens count as passwords. */
export interface OidcOptions {
  /** The provider's URL, exactly as in the claim `iss`. It needs https, except on loopback. */
  issuer: string
  /** The name that the claim `aud` must have. */
  audience: string
  /** Only the scopes with this prefix count. Default: the audience and a dot. */
  scopePrefix?: string | undefined
  /** The claims that have scopes besides `scope` and `scp`, such as `realm_access.roles`. */
  scopeClaims?: readonly string[] | undefined
}

export interface TokenOptions {
  oidc?: OidcOptions | undefined
  /**
   * For Pulsar: the key that verifies JSON Web Tokens whose claim `sub` names a user, as the path of a file or as bytes.
   * The key is a public key (PEM or DER) or a shared secret.
   */
  tokenKey?: string | Uint8Array | undefined
  /** The claims `iss` and `aud` that the tokens of `tokenKey` must have. Default: any. */
  tokenIssuer?: string | undefined
  tokenAudience?: string | undefined
}

/** @internal */
export interface Verifiers {
  provider?: Provider | undefined
  /** Resolves with the token, or with a text that says why it is refused. */
  verifyByKey?: ((token: string) => Promise<Token | string>) | undefined
}

export function isSecure(text: string): boolean {
  const url = URL.parse(text)
  return url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopback(url.hostname.replace(/^\[|\]$/g, '')))
}

const oidcOptions = z.strictObject({
  issuer: z.string().refine(isSecure).describe('takes an https URL, or an http URL on loopback'),
  audience: z.string().min(1).describe('takes a name'),
  scopePrefix: z.string().optional().describe('takes a text'),
  scopeClaims: z.array(z.string().min(1)).optional().describe('takes a list of names'),
})

/** @internal Rejects with `InvalidOption`. */
export async function verifiersOf(options: TokenOptions, broker: Broker): Promise<Verifiers> {
  const { oidc, tokenKey, tokenIssuer: issuer, tokenAudience: audience } = options
  const verifiers: Verifiers = {}
  if (issuer === '' || audience === '') throw optionError('tokenKey', 'the issuer and the audience cannot be empty')
  if (tokenKey !== undefined) {
    const { tokenKeyOf, verifyToken } = await import('./static-key.ts')
    const key = await tokenKeyOf(tokenKey)
    verifiers.verifyByKey = (token) => verifyToken(token, key, broker.clock.now(), { issuer, audience })
  }
  if (oidc === undefined) return verifiers
  checkObject('oidc', oidc)
  const { Provider } = await import('./provider.ts')
  return { ...verifiers, provider: new Provider(checkOptions(oidcOptions, oidc), broker) }
}
