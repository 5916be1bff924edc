/** Checks the options for tokens. The code that verifies tokens is loaded only if an option asks for it. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import { isScope } from '../../broker/token-user.ts'
import type { Broker } from '../contract.ts'
import { isSecure, type OidcOptions, type TokenOptions } from './options.ts'
import type { Provider } from './provider.ts'
import { scopePrefixOf, withoutPrefix } from './scopes.ts'
import type { Token } from './static-key.ts'

export interface Verifiers {
  provider?: Provider | undefined
  /** Resolves with the token, or with a text that says why it is refused. */
  verifyByKey?: ((token: string) => Promise<Token | string>) | undefined
}

const oidcOptions = z.strictObject({
  issuer: z.string().refine(isSecure, 'give an https URL, or an http URL on loopback'),
  audience: z.string().min(1),
  clientIds: z.array(z.string().min(1)).optional(),
  scopePrefix: z.string().optional(),
  scopeClaims: z.array(z.string().min(1)).optional(),
  roles: z.record(z.string().min(1), z.array(z.string()).min(1)).optional(),
})

/** Rejects with `InvalidOption`. */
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
  const [issue] = oidcOptions.safeParse(oidc).error?.issues ?? []
  if (issue !== undefined) throw optionError('oidc', `${['oidc', ...issue.path].join('.')}: ${issue.message}`)
  checkRoles(oidc)
  const { Provider } = await import('./provider.ts')
  return { ...verifiers, provider: new Provider(oidc, broker) }
}

function checkRoles(oidc: OidcOptions): void {
  for (const [role, scopes] of Object.entries(oidc.roles ?? {})) {
    const isList = (scope: string): boolean => /,[^:/]*(configure|write|read|tag):/.test(scope)
    const wrong = scopes.find((scope) => isList(scope) || !isScope(withoutPrefix(scope, scopePrefixOf(oidc))))
    if (wrong === undefined) continue
    const forms = 'give configure, write or read as in `read:NAMESPACE/NAME`, or `tag:ROLE`, with spaces between scopes'
    throw optionError('oidc', `the role ${role} has \`${wrong}\`, which is not a scope: ${forms}`)
  }
}
