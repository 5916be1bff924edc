/** The options for logins with tokens. */
import { isLoopback } from '../http/guard.ts'

/** An OpenID Connect provider whose access tokens count as passwords. */
export interface OidcOptions {
  /** The provider's URL, exactly as in the claim `iss`. It needs https, except on loopback. */
  issuer: string
  /** The name that the claim `aud` must have. */
  audience: string
  /** Also accepts a token without `aud` whose claim `client_id`, or else `azp`, is one of these. */
  clientIds?: readonly string[] | undefined
  /** Only the scopes with this prefix count. Default: the audience and a dot. */
  scopePrefix?: string | undefined
  /** The claims that have scopes or roles besides the usual ones, such as `realm_access.roles`. */
  scopeClaims?: readonly string[] | undefined
  /** The scopes of each role, such as `{ billing: ['read:shop/invoices'] }`. Their prefix is optional. */
  roles?: Readonly<Record<string, readonly string[]>> | undefined
}

export interface TokenOptions {
  oidc?: OidcOptions | undefined
  /**
   * For Pulsar: the key that verifies JSON Web Tokens whose claim `sub` names a user, as a path or as bytes. The
   * key is a public key (PEM or DER) or a shared secret.
   */
  tokenKey?: string | Uint8Array | undefined
  /** The claims `iss` and `aud` that the tokens of `tokenKey` must have. Default: any. */
  tokenIssuer?: string | undefined
  tokenAudience?: string | undefined
}

export function isSecure(text: string): boolean {
  const url = URL.parse(text)
  return url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopback(url.hostname.replace(/^\[|\]$/g, '')))
}
