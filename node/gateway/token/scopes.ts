/** Finds the scopes in the claims of an access token, where RabbitMQ finds them. See docs/operate/tokens.md. */
import type { OidcOptions } from './options.ts'

/** The last is the place of the permissions that Keycloak's authorization services give. */
const usualClaims = ['scope', 'scp', 'authorization.permissions.scopes']

export class ScopeFinder {
  readonly #audience: string
  readonly #prefix: string
  readonly #paths: readonly string[]
  /** A map, because a role may have a name such as `constructor`. */
  readonly #roles: ReadonlyMap<string, readonly string[]>

  constructor(options: OidcOptions) {
    const { audience, scopeClaims = [], roles = {} } = options
    this.#audience = audience
    this.#prefix = scopePrefixOf(options)
    this.#paths = [...new Set([...usualClaims, ...scopeClaims])]
    this.#roles = new Map(Object.entries(roles))
  }

  /** Tells an operator where a token's scopes must be. */
  get advice(): string {
    const form = `${this.#prefix}read:NAMESPACE/NAME`
    return `The peer reads scopes such as ${form} from the claims ${this.#paths.join(', ')}. Name another claim with --oidc-scope-claim, or give scopes to a role with --oidc-role`
  }

  /** Returns the scopes without their prefix, including the scopes of the token's roles. */
  scopesIn(claims: object): string[] {
    const entries = this.#paths.flatMap((path) => valuesAt(claims, path)).flatMap((value) => this.#entriesIn(value))
    // An item of a list is one role even if it has spaces, so the group `not admin` is not the role `admin`.
    const ofRoles = entries.flatMap((entry) => this.#roles.get(entry) ?? [])
    const own = entries.flatMap((entry) => entry.split(' ')).filter((word) => word.startsWith(this.#prefix))
    return [...new Set([...own, ...ofRoles].map((scope) => withoutPrefix(scope, this.#prefix)))]
  }

  /** A map has an entry for each audience, whose scopes need no prefix. */
  #entriesIn(value: unknown): string[] {
    if (!isMap(value)) return textsIn(value)
    return textsIn(value[this.#audience]).flatMap((entry) => [entry, this.#prefix + withoutPrefix(entry, this.#prefix)])
  }
}

export function scopePrefixOf({ audience, scopePrefix = `${audience}.` }: OidcOptions): string {
  return scopePrefix
}

export function withoutPrefix(scope: string, prefix: string): string {
  return scope.startsWith(prefix) ? scope.slice(prefix.length) : scope
}

/** A path continues in each map of a list. The name of a claim can have dots of its own, as a URL has. */
function valuesAt(within: unknown, path: string): unknown[] {
  const fields = [within].flat().flatMap((item) => (isMap(item) ? Object.entries(item) : []))
  return fields.flatMap(([name, value]) => {
    if (name === path) return [value]
    return path.startsWith(`${name}.`) ? valuesAt(value, path.slice(name.length + 1)) : []
  })
}

function textsIn(value: unknown): string[] {
  if (typeof value === 'string') return value.split(' ')
  return Array.isArray(value) ? value.filter((item) => typeof item === 'string') : []
}

function isMap(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
