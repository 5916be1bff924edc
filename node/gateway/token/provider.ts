/** Turns the access tokens of an OpenID Connect provider into users. See docs/operate/tokens.md. */
import { errors, type JWTPayload, type JWTVerifyGetKey, type JWTVerifyOptions, jwtVerify } from 'jose'
import { limits } from '../../base/limits.ts'
import { TokenUser, tokenUserPrefix } from '../../broker/token-user.ts'
import { claimsOr, issuerIn } from './claims.ts'
import { KeySet, type KeySetParts } from './key-set.ts'
import type { OidcOptions } from './options.ts'
import { ScopeFinder } from './scopes.ts'

/** A shared secret is no choice, because the provider's keys are public. */
const algorithms = ['RS', 'PS', 'ES'].flatMap((family) => [256, 384, 512].map((bits) => family + bits))
algorithms.push('EdDSA', 'Ed25519')

export class Provider {
  readonly scopes: ScopeFinder
  readonly #options: OidcOptions
  readonly #clock: KeySetParts['clock']
  readonly #keys: KeySet

  /** Begins to fetch the keys, so that a wrong issuer is reported before the first login. */
  constructor(options: OidcOptions, parts: KeySetParts) {
    this.scopes = new ScopeFinder(options)
    this.#options = options
    this.#clock = parts.clock
    this.#keys = KeySet.of(options.issuer, parts)
    parts.clock.tasks.run('fetch the keys', this.#keys.current())
  }

  /** Whether the token names this provider. */
  isNamedIn(token: string): boolean {
    return issuerIn(token) === this.#options.issuer
  }

  /** Resolves with the token's user, or with a text that says why the token is refused. */
  async userOf(token: string): Promise<TokenUser | string> {
    if (!this.isNamedIn(token)) return `the token has another issuer than ${this.#options.issuer}`
    const claims = await claimsOr(() => this.#verify(token))
    if (typeof claims === 'string') return claims
    const whyForeign = this.#whyForeign(claims)
    if (whyForeign !== undefined) return whyForeign
    // RabbitMQ too accepts a token that names nobody. Such tokens share one user.
    const { sub: subject = claims.client_id ?? '', exp = 0 } = claims
    const charsMax = limits.userNameCharsMax - tokenUserPrefix.length
    if (typeof subject !== 'string' || !/^\P{C}*$/u.test(subject) || subject.length > charsMax)
      return `the claim \`sub\` must have at most ${charsMax} printable characters`
    const scopes = this.scopes.scopesIn(claims)
    const user = new TokenUser({ subject, expiresAt: exp * 1_000, scopes, claims }, this.#clock)
    return user.isRemoved ? 'the token has expired' : user
  }

  async #verify(token: string): Promise<{ payload: JWTPayload }> {
    const { issuer } = this.#options
    const attempt = async () => {
      const keys = await this.#keys.current()
      if (keys === undefined) throw new Error('the keys of the provider are unknown')
      const times = { currentDate: new Date(this.#clock.now()), clockTolerance: limits.tokenEarlyMs / 1_000 }
      return verifyWithAny(token, keys, { issuer, algorithms, requiredClaims: ['exp'], ...times })
    }
    return attempt().catch(async (error) => {
      // A new key can have the id of the old one, or none.
      if (!(error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWSSignatureVerificationFailed))
        throw error
      await this.#keys.refresh()
      return attempt()
    })
  }

  /** Returns why the token is not meant for this cluster. A client id never stands in for a wrong audience. */
  #whyForeign({ aud, ...claims }: JWTPayload): string | undefined {
    const { audience, clientIds = [] } = this.#options
    if (aud !== undefined)
      return [aud].flat().includes(audience) ? undefined : `the token has another audience than ${audience}`
    const clientId = claims.client_id ?? claims.azp
    if (typeof clientId !== 'string') return 'the token has no audience (`aud`) and no client id (`client_id` or `azp`)'
    if (clientIds.includes(clientId)) return undefined
    return `the token has no audience (\`aud\`), and --oidc-client-id does not name its client ${clientId}`
  }
}

/** A token without a key id can match several keys. */
async function verifyWithAny(token: string, keys: JWTVerifyGetKey, options: JWTVerifyOptions) {
  try {
    return await jwtVerify(token, keys, options)
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error
    for await (const key of error)
      try {
        return await jwtVerify(token, key, options)
      } catch (refusal) {
        // A TypeError means a key that cannot be used, such as a short one.
        if (!(refusal instanceof errors.JWSSignatureVerificationFailed || refusal instanceof TypeError)) throw refusal
      }
    throw new errors.JWSSignatureVerificationFailed()
  }
}
