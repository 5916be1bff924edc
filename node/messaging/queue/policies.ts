/**
 * A policy provides default rules for queues. It applies within one namespace, to each queue whose name matches the
 * policy's pattern. If several policies match a queue, only the policy with the highest priority applies. Policies are
 * stored in the registry.
 */
import { z } from 'zod'
import { sha256 } from '../../base/wire/bytes.ts'
import { NamePattern } from '../../base/wire/name-pattern.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import type { Entry } from '../../cluster/registry/entry.ts'
import { type EntryKind, invalidValue, parseValue } from '../../cluster/registry/kind.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import { deadLetterRouteOf, type Rules, storedRules } from '../lending/rules.ts'

export const policyTargets = ['all', 'queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges'] as const
export type PolicyTarget = 'classic_queues' | 'quorum_queues' | 'streams' | 'exchanges'

export const storedPolicy = z.object({
  namespace: z.string(),
  name: z.string(),
  /** A regular expression. The policy applies to the queues whose names match it. */
  pattern: z.string().refine((text) => new NamePattern(text) !== undefined),
  priority: z.int(),
  /** Default: `queues`. */
  target: z.enum(policyTargets).optional(),
  /** An operator's policy applies in addition to the other policy, and has names of its own. */
  isOperator: z.boolean().optional(),
  /** The stored name of the alternate exchange for the exchanges that have none. */
  alternate: z.string().optional(),
  rules: storedRules
    .pick({
      expiresMs: true,
      maxLength: true,
      maxBytes: true,
      overflow: true,
      maxReceives: true,
      deadLetter: true,
      unusedMs: true,
      keepsDeadLetters: true,
    })
    .extend({
      /** The age at which a stream's messages are removed. `expiresMs` applies only to other queues. */
      maxAgeMs: z.int().positive().optional(),
    }),
  /** The original definition of the policy, in the format of the protocol that created it. */
  source: z.record(z.string(), z.json()),
})
export type Policy = z.infer<typeof storedPolicy>

/** A policy for all kinds of queues has the first prefix, and any other policy has the second. */
const prefixes = ['policy/', 'special-policy/']

export const policyKinds: EntryKind[] = prefixes.map((prefix) => ({
  prefix,
  isRouting: true,
  isRemoval: (value) => value === '',
  problemOf: (_, value) => (value === '' || parseValue(storedPolicy, value) !== undefined ? undefined : invalidValue),
}))

type PolicyId = Pick<Policy, 'namespace' | 'name' | 'isOperator'>

interface Compiled {
  readonly policy: Policy
  readonly pattern: NamePattern
}

export class Policies {
  readonly #registry: Registry
  readonly #tell: (entry: Entry) => Promise<void>
  readonly #isQuorum: (queue: string) => boolean
  /** A cache of all policies, highest priority first. It is cleared when a policy changes, and rebuilt on demand. */
  #all: Compiled[] | undefined
  #merged = new WeakMap<Rules, { queue: string; rules: Rules }>()

  /** `tell` sends a registry entry to the friends of this peer, and resolves when they have it. */
  constructor(registry: Registry, tell: (entry: Entry) => Promise<void>, isQuorum: (queue: string) => boolean) {
    this.#isQuorum = isQuorum
    this.#registry = registry
    this.#tell = tell
  }

  list(): Policy[] {
    return this.#compiled().map(({ policy }) => policy)
  }

  /** Stores a policy, or removes it if `policy` is undefined. Rejects with `RegistryFull`. */
  async write({ namespace, name, isOperator }: PolicyId, policy: Policy | undefined): Promise<void> {
    const names = isOperator ? [namespace, name, 'operator'] : [namespace, name]
    const id = Buffer.from(sha256(Buffer.from(JSON.stringify(names)))).toString('hex', 0, 16)
    const isPlain = !isOperator && ['all', 'queues', undefined].includes(policy?.target)
    for (const [at, prefix] of (isPlain ? prefixes : prefixes.toReversed()).entries()) {
      const value = policy === undefined || at > 0 ? '' : JSON.stringify(policy)
      if ((this.#registry.get(`${prefix}${id}`)?.value ?? '') !== value)
        await this.#tell(await this.#registry.put(`${prefix}${id}`, value))
    }
  }

  /** Returns the policy that applies to a queue or an exchange. As in RabbitMQ, an empty pattern matches every name. */
  find(namespace: string, name: string, kind: PolicyTarget, isOperator = false): Policy | undefined {
    return this.#compiled().find(({ policy, pattern }) => {
      const { target = 'queues' } = policy
      if (policy.namespace !== namespace || (policy.isOperator ?? false) !== isOperator) return false
      const isTarget = target === 'all' || kind.endsWith(target) || (kind === 'streams' && target === 'queues')
      return isTarget && (pattern.text === '' || pattern.matches(name))
    })?.policy
  }

  /** Handles a changed registry entry. If the entry is a policy, clears the caches and returns true. */
  onEntry({ name }: Entry): boolean {
    if (!prefixes.some((prefix) => name.startsWith(prefix))) return false
    this.#all = undefined
    this.#merged = new WeakMap()
    return true
  }

  /**
   * Returns the queue's own rules merged with the matching policy, or `own` itself if no policy matches. The result is
   * cached until a policy changes, so repeated calls return the same object.
   */
  applyTo(queue: string, own: Rules): Rules {
    const all = this.#compiled()
    if (all.length === 0) return own
    const known = this.#merged.get(own)
    if (known?.queue === queue) return known.rules
    const isQuorum = own.hasTwoPriorities || this.#isQuorum(queue)
    const kind = own.isStream ? 'streams' : isQuorum ? 'quorum_queues' : 'classic_queues'
    const find = (isOperator: boolean) => this.find(namespaceOf(queue), own.name ?? nameOf(queue), kind, isOperator)
    const policies = [find(true), find(false)].flatMap((policy) => policy?.rules ?? [])
    const rules = own.isStream ? mergedForStream(own, policies) : policies.reduce(merged, own)
    this.#merged.set(own, { queue, rules })
    return rules
  }

  #compiled(): Compiled[] {
    this.#all ??= prefixes
      .flatMap((prefix) => [...this.#registry.names(prefix)])
      .flatMap((name) => parseValue(storedPolicy, this.#registry.get(name)?.value ?? '') ?? [])
      .sort((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1))
      .map((policy) => ({ policy, pattern: new NamePattern(policy.pattern) }))
    return this.#all
  }
}

/**
 * Merges a queue's own rules with those of its policy. As in RabbitMQ, if both set a limit, the lower limit applies.
 * For all other rules, the queue's own value wins.
 */
function merged(own: Rules, policy: Policy['rules']): Rules {
  return {
    ...own,
    expiresMs: lower(own.expiresMs, policy.expiresMs),
    ...(own.retention && { retention: { ...own.retention, policyMs: policy.expiresMs } }),
    maxLength: lower(own.maxLength, policy.maxLength),
    maxBytes: lower(own.maxBytes, policy.maxBytes),
    unusedMs: lower(own.unusedMs, policy.unusedMs),
    // A `maxReceives` of 0 means no limit, so leave 0 out when choosing the lower value.
    maxReceives: lower(own.maxReceives || undefined, policy.maxReceives || undefined) ?? own.maxReceives,
    ...(own.hasDefaultReceives &&
      policy.maxReceives !== undefined && { maxReceives: policy.maxReceives, hasDefaultReceives: false }),
    ...(policy.keepsDeadLetters && { keepsDeadLetters: own.keepsDeadLetters ?? true }),
    overflow: own.overflow ?? policy.overflow,
    deadLetter: deadLetterRouteOf(own) ?? policy.deadLetter ?? own.deadLetter,
  }
}

/** As in RabbitMQ, only the limits on age and size apply to a stream, and they replace the stream's own limits. */
function mergedForStream(own: Rules, policies: readonly Policy['rules'][]): Rules {
  if (policies.length === 0) return own
  const lowest = (name: 'maxAgeMs' | 'maxBytes') =>
    policies.map((policy) => policy[name] || undefined).reduce(lower, undefined)
  return { ...own, expiresMs: lowest('maxAgeMs') ?? own.expiresMs, maxBytes: lowest('maxBytes') ?? own.maxBytes }
}

function lower(a: number | undefined, b: number | undefined): number | undefined {
  return a === undefined ? b : Math.min(a, b ?? a)
}
