/**
 * The bearer of an identity provider's access token. The token's scopes are its permissions, in RabbitMQ's notation.
 * See docs/operate/tokens.md.
 */
import type { Clock } from '../base/ports.ts'
import type { Right, User } from './permissions.ts'

/** Begins the name of each token's user, so that a subject never stands for a user of the cluster. */
export const tokenUserPrefix = 'oidc:'

export interface Grants {
  readonly subject: string
  /** In ms since the epoch. */
  readonly expiresAt: number
  /** Without the prefix that names this cluster. */
  readonly scopes: readonly string[]
  /** The values of the variables in the scopes. */
  readonly claims: Readonly<Record<string, unknown>>
}

/** The literal texts between the wildcards of a pattern. */
type Pattern = readonly string[]

interface Scope {
  readonly right: string
  readonly namespace: Pattern
  /** These two can name the namespace as a variable. */
  nameIn(namespace: string): Pattern
  /** Undefined for a scope of two parts, which gives no routing keys. */
  routeIn: ((namespace: string) => Pattern) | undefined
}

const tagScope = /^tag:(.+)$/

/** Whether the text, which has no prefix, gives a permission or a role. */
export function isScope(text: string): boolean {
  return !/\s/.test(text) && (tagScope.test(text) || scopeOf(text, {}) !== undefined)
}

export class TokenUser implements User {
  readonly name: string
  readonly subject: string
  readonly #clock: Pick<Clock, 'now'>
  expiresAt: number
  tags: readonly string[]
  #scopes: readonly Scope[]
  #written: string

  constructor({ subject, expiresAt, scopes, claims }: Grants, clock: Pick<Clock, 'now'>) {
    this.name = tokenUserPrefix + subject
    this.subject = subject
    this.#clock = clock
    this.expiresAt = expiresAt
    this.tags = scopes.flatMap((text) => tagScope.exec(text)?.[1] ?? [])
    this.#scopes = scopes.flatMap((text) => scopeOf(text, claims) ?? [])
    this.#written = JSON.stringify([
      this.tags,
      this.#scopes.map((s) => [s.right, s.namespace, s.nameIn(''), s.routeIn?.('')]),
    ])
  }

  /** Takes the permissions of a newer token, and returns whether they differ. Open consumers keep this object. */
  adopt(newer: TokenUser): boolean {
    const differs = newer.#written !== this.#written
    ;[this.tags, this.#scopes, this.#written] = [newer.tags, newer.#scopes, newer.#written]
    return differs
  }

  get hasScopes(): boolean {
    return this.tags.length + this.#scopes.length > 0
  }

  get isAdministrator(): boolean {
    return this.tags.includes('administrator')
  }

  get isReadOnly(): boolean {
    return this.tags.includes('read-only')
  }

  /** Only the HTTP API asks this. The protocols have their own rules for an expired token. */
  get isRemoved(): boolean {
    return this.#clock.now() >= this.expiresAt
  }

  get password(): undefined {
    return undefined
  }

  get namespaces(): string[] {
    return [...new Set(this.#scopes.flatMap(({ namespace }) => (namespace.length === 1 ? namespace : [])))].sort()
  }

  mayEnter(namespace: string): boolean {
    return this.#scopes.some((scope) => matches(scope.namespace, namespace))
  }

  may(right: Right, namespace: string, name: string): boolean {
    return this.#scopes.some((scope) => covers(scope, right, namespace, name))
  }

  mayRoute(right: Right, namespace: string, exchange: string, route: string | undefined): boolean | undefined {
    let isAllowed: boolean | undefined
    for (const scope of this.#scopes) {
      if (scope.routeIn === undefined || !covers(scope, right, namespace, exchange)) continue
      const pattern = scope.routeIn(namespace)
      isAllowed ||= route === undefined ? pattern.length > 1 && pattern.join('') === '' : matches(pattern, route)
    }
    return isAllowed
  }

  readPattern(namespace: string): string {
    const reading = this.#scopes.filter((scope) => scope.right === 'read' && matches(scope.namespace, namespace))
    const quote = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
    const patterns = reading.map((scope) => `^${scope.nameIn(namespace).map(quote).join('.*')}$`)
    return patterns.includes('^.*$') ? '.*' : patterns.join('|')
  }
}

function covers(scope: Scope, right: Right, namespace: string, name: string): boolean {
  return scope.right === right && matches(scope.namespace, namespace) && matches(scope.nameIn(namespace), name)
}

function matches(pattern: Pattern, text: string): boolean {
  const [first, last] = [pattern[0] as string, pattern[pattern.length - 1] as string]
  if (pattern.length === 1) return text === first
  let from = first.length
  for (let at = 1; at < pattern.length - 1; at++) {
    const found = text.indexOf(pattern[at] as string, from)
    if (found < 0) return false
    from = found + (pattern[at] as string).length
  }
  return from <= text.length - last.length && text.startsWith(first) && text.endsWith(last)
}

/** Returns undefined unless the text is `RIGHT:NAMESPACE/NAME` or `RIGHT:NAMESPACE/NAME/ROUTE`. */
function scopeOf(text: string, claims: Grants['claims']): Scope | undefined {
  const [, right, namespace = '', name = '', route] =
    /^(configure|write|read):([^/]*)\/([^/]*)(?:\/([^/]*))?$/.exec(text) ?? []
  if (right === undefined) return undefined
  // A variable is filled in after the split, so that a claim with `*` adds no wildcard.
  const patternOf = (encoded: string, vhost?: string) => {
    const fill = (literal: string, at: number) => {
      const value = at % 2 === 0 ? undefined : literal === '{vhost}' ? vhost : claims[literal.slice(1, -1)]
      return typeof value === 'string' ? value : decoded(literal)
    }
    return encoded.split('*').map((part) =>
      part
        .split(/(\{\w+\})/)
        .map(fill)
        .join(''),
    )
  }
  const patternIn = (encoded: string) => {
    const fixed = encoded.includes('{vhost}') ? undefined : patternOf(encoded)
    return (vhost: string) => fixed ?? patternOf(encoded, vhost)
  }
  return {
    right,
    namespace: patternOf(namespace),
    nameIn: patternIn(name),
    routeIn: route === undefined ? undefined : patternIn(route),
  }
}

function decoded(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (bytes) => Buffer.from(bytes.replaceAll('%', ''), 'hex').toString())
}
