/**
 * Small settings of users, namespaces and the cluster. Each is the registry entry `parameter/KIND/NAMES`, so changes of
 * different parameters never undo each other.
 */
import { z } from 'zod'
import { limits } from '../base/limits.ts'
import { getOrAdd } from '../base/wire/maps.ts'
import { NamePattern } from '../base/wire/name-pattern.ts'
import type { Entry } from '../cluster/registry/entry.ts'
import { type EntryKind, parseValue } from '../cluster/registry/kind.ts'
import type { Registry } from '../cluster/registry/registry.ts'
import type { View } from '../cluster/registry/view.ts'
import type { Accounts } from './accounts.ts'
import type { User } from './permissions.ts'
import { entryNameOf, namesIn } from './user-entries.ts'

const prefix = 'parameter/'

/** A removal is never forgotten, so a peer that was long away cannot bring back a user's tags. */
export const parameterKind: EntryKind = { prefix }

/** The names of a kind that begins with `user` begin with the user's name. Such a parameter ends with its user. */
const shapes = {
  /** User, namespace and topic exchange: the routing keys with which the user may publish and bind. */
  userRoutes: z.object({ write: z.string(), read: z.string() }),
  userTags: z.array(z.string()),
  /** User, and `max-connections` or `max-channels`. */
  userLimit: z.int().min(0),
  /** Namespace, and a field of RabbitMQ's metadata of a vhost. */
  vhost: z.unknown(),
  global: z.unknown(),
  /** Namespace, and the name of a config. */
  kafkaBroker: z.string(),
  /** Namespace, group, and the name of a config. */
  kafkaGroup: z.string(),
}
export type ParameterKind = keyof typeof shapes
export const parameterKinds = Object.keys(shapes) as ParameterKind[]
export type Parameter<Kind extends ParameterKind> = z.infer<(typeof shapes)[Kind]>

export function isParameter(kind: ParameterKind, value: unknown): boolean {
  return shapes[kind].safeParse(value).success
}

type Routing = [user: User, namespace: string, exchange: string]

export class Parameters {
  readonly #registry: Registry
  readonly #accounts: Accounts
  readonly #view: View
  readonly #parsed = new WeakMap<Entry, unknown>()
  readonly #patterns = { write: new WeakMap<object, NamePattern>(), read: new WeakMap<object, NamePattern>() }

  constructor(registry: Registry, accounts: Accounts, view: View) {
    this.#registry = registry
    this.#accounts = accounts
    this.#view = view
  }

  get<Kind extends ParameterKind>(kind: Kind, ...names: string[]): Parameter<Kind> | undefined {
    const since = this.#sinceOf(kind, names)
    const entry = since === undefined ? undefined : this.#registry.live(entryNameOf(prefix, kind, ...names))
    if (!entry?.value || entry.time <= (since ?? 0)) return undefined
    return getOrAdd(this.#parsed, entry, () => parseValue<unknown>(shapes[kind], entry.value)) as Parameter<Kind>
  }

  /** Lists the parameters whose names begin with `first`. */
  list<Kind extends ParameterKind>(kind: Kind, ...first: string[]): { names: string[]; value: Parameter<Kind> }[] {
    return [...this.#registry.names(prefix)].sort().flatMap((entry) => {
      const [its, ...names] = namesIn(entry.slice(prefix.length))
      const value = its === kind && first.every((name, at) => names[at] === name) ? this.get(kind, ...names) : undefined
      return value === undefined ? [] : [{ names, value }]
    })
  }

  /** Removes the parameter if `value` is undefined. Rejects with `RegistryFull`. */
  async set<Kind extends ParameterKind>(kind: Kind, names: string[], value?: Parameter<Kind>): Promise<void> {
    const name = entryNameOf(prefix, kind, ...names)
    await this.#view.current()
    if (value === undefined && !this.#registry.get(name)?.value) return
    const [text, after] = [JSON.stringify(value) ?? '', this.#sinceOf(kind, names)]
    await this.#view.write(await this.#registry.put(name, text, after, { mayOverfill: value === undefined }))
  }

  /**
   * Whether the user may use a routing key of a topic exchange. As in RabbitMQ, a user without a topic permission for
   * the exchange may use every key, and a token without a scope for routing keys may use none.
   */
  mayRoute(right: 'write' | 'read', routing: Routing, route: string): boolean {
    return this.#allows(right, routing, route) ?? routing[0].mayRoute === undefined
  }

  /** Whether the user has limits on routing keys that exclude `route`. Without `route`, any limit counts. */
  excludesRoute(right: 'write' | 'read', routing: Routing, route: string | undefined): boolean {
    return this.#allows(right, routing, route) === false
  }

  #allows(
    right: 'write' | 'read',
    [user, namespace, exchange]: Routing,
    route: string | undefined,
  ): boolean | undefined {
    if (user.mayRoute !== undefined) return user.mayRoute(right, namespace, exchange, route)
    const routes = this.get('userRoutes', user.name, namespace, exchange)
    if (routes === undefined) return undefined
    if (route === undefined) return /^\^?\.\*\$?$/.test(routes[right])
    const pattern = getOrAdd(this.#patterns[right], routes, () => routePatternOf(routes[right], user.name, namespace))
    return pattern.matches(route)
  }

  #sinceOf(kind: ParameterKind, [user = '']: string[]): number | undefined {
    return kind.startsWith('user') ? this.#accounts.find(user)?.since : 0
  }
}

/** Expands RabbitMQ's variables `{username}` and `{vhost}`. Throws `SyntaxError`. */
export function routePatternOf(text: string, user: string, namespace: string): NamePattern {
  const literalOf = (_: string, name: string) =>
    (name === 'vhost' ? namespace : user).replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
  return new NamePattern(text.replace(/\{(username|vhost)\}/g, literalOf), limits.permissionCharsMax)
}
