/** Gives applications and gateways the schemas of a namespace. The module `schema/` is loaded on first use. */

import { sleep } from '../base/async.ts'
import type { Schemas, TopicName } from '../base/types.ts'
import { checkNames, checkNamespace, invalidArgument } from '../base/validate.ts'
import { defaultNamespace, namespaceOf, storedNameOf } from '../base/wire/namespace.ts'
import { isTopicName, schemaLogPrefix } from '../base/wire/topic.ts'
import type { Logs } from '../messaging/log-api/logs.ts'
import type { NamespaceSchemas } from '../messaging/schema/schema.ts'
import type { SchemaGate } from '../messaging/topic/schema-gate.ts'
import type { Guard } from './guard.ts'
import type { Content } from './namespace-contents.ts'
import type { ScopeSchemas } from './scope-schemas.ts'
import type { UnmetOptions } from './unmet-options.ts'

export interface MeshSchemasParts {
  readonly logs: Logs
  readonly gate: SchemaGate
  readonly unmet: UnmetOptions
  refreshRegistry(): Promise<void> | undefined
}

export class MeshSchemas {
  readonly gate: SchemaGate
  readonly unmet: UnmetOptions
  readonly #parts: MeshSchemasParts
  readonly #open = new Map<string, NamespaceSchemas>()

  constructor(parts: MeshSchemasParts) {
    this.gate = parts.gate
    this.unmet = parts.unmet
    this.#parts = parts
  }

  /** Rejects with `InvalidOption` if the name of the namespace is too long. */
  async in(namespace: string): Promise<NamespaceSchemas> {
    const log = logOf(namespace)
    if (log === undefined) throw invalidArgument('namespace', namespace, 'shorter to have schemas')
    const { NamespaceSchemas } = await import('../messaging/schema/schema.ts')
    const { logs } = this.#parts
    const isRequired = (subject: string) => this.requiredIn(namespace).some(([, each]) => each === subject)
    const toleratesJson = () => this.unmet.tolerate('Avro or Protobuf', 'JSON', jsonWarning)
    const pause = () => sleep(logs.clock, 0)
    const schemas =
      this.#open.get(namespace) ??
      new NamespaceSchemas(log, { ...this.#parts, isRequired, toleratesJson, pause, now: () => logs.clock.now() })
    // A client can name any number of namespaces, so those without schemas are dropped.
    if (!this.#open.has(namespace) && this.#open.size >= idleMax)
      for (const [name, { journal }] of this.#open) if (!journal.exists) this.#open.delete(name)
    this.#open.set(namespace, schemas)
    return schemas
  }

  /** Returns the namespace's schemas only if they have been used on this peer. */
  loaded(namespace: string): NamespaceSchemas | undefined {
    return this.#open.get(namespace)
  }

  /** Whether the namespace has a schema log, as far as this peer knows. */
  isUsed(namespace: string): boolean {
    return this.#parts.logs.entries.find(logOf(namespace) ?? '') !== undefined
  }

  /** Returns the stored names that require a schema, with their subjects. */
  requiredIn(namespace: string): [name: string, subject: string][] {
    return [...this.gate.required].filter(([name]) => namespaceOf(name) === namespace)
  }

  async scoped(guard: Guard): Promise<ScopeSchemas> {
    const { ScopeSchemas } = await import('./scope-schemas.ts')
    return new ScopeSchemas(await this.in(guard.namespace), this, guard, this.#parts.logs)
  }

  /** Lists the subjects that have a version, sorted. */
  async subjectsIn(namespace: string): Promise<string[]> {
    if (!this.isUsed(namespace)) return []
    const catalog = await (await this.in(namespace)).current()
    return [...catalog.subjects.keys()].filter((subject) => catalog.versionsOf(subject).length > 0).sort()
  }

  /** Returns one item for each namespace that has a schema log. */
  contents(): Content[] {
    const { logs } = this.#parts
    return logs.entries.all().flatMap((entry) => {
      if (!entry.name.startsWith(schemaLogPrefix)) return []
      const namespace = namespaceOf(entry.name.slice(schemaLogPrefix.length))
      const remove = async () => {
        await Promise.all(this.requiredIn(namespace).map(([name]) => this.gate.require(name as TopicName, '')))
        await logs.delete(entry)
      }
      return { kind: 'schemas', namespace, name: entry.name, delete: remove }
    })
  }
}

const idleMax = 1_000
const jsonWarning =
  'A required schema has admitted a value in JSON, which consumers of its format cannot decode. Choose with `grapevine schema require NAME --json-values accept` or `refuse`.'

function logOf(namespace: string): TopicName | undefined {
  const stored = storedNameOf(namespace, 'log')
  const name = `${schemaLogPrefix}${stored}`
  return stored !== undefined && isTopicName(name) ? name : undefined
}

/** Implements `peer.schemas()`. `open` returns an implementation for each call. Throws `InvalidOption`. */
export function lazySchemas(
  options: { namespace?: string | undefined },
  open: (name: string) => Promise<Schemas>,
): Schemas {
  checkNames('schemas', options)
  const { namespace = defaultNamespace } = options
  checkNamespace(namespace)
  return {
    register: async (...given) => (await open(namespace)).register(...given),
    check: async (...given) => (await open(namespace)).check(...given),
    get: async (...given) => (await open(namespace)).get(...given),
    byId: async (...given) => (await open(namespace)).byId(...given),
    list: async () => (await open(namespace)).list(),
    delete: async (...given) => (await open(namespace)).delete(...given),
    setCompatibility: async (...given) => (await open(namespace)).setCompatibility(...given),
    setRequired: async (...given) => (await open(namespace)).setRequired(...given),
    decode: async (...given) => (await open(namespace)).decode(...given),
  }
}
