/** What `definitions.ts` needs to know about one kind of object. */

import { z } from 'zod'
import { GrapevineError, optionError } from '../../base/errors.ts'
import type { TopicName } from '../../base/types.ts'
import { defaultNamespace, nameOf, storedNameOf } from '../../base/wire/namespace.ts'
import type { Registry } from '../../cluster/registry/registry.ts'
import type { TopicRegistry } from '../../cluster/registry/topics.ts'
import type { ReplicaPlacement } from '../../messaging/topic/placement.ts'
import type { Application } from '../application.ts'
import type { MeshNamespaces } from '../namespaces.ts'
import type { BrokerParts } from '../parts.ts'
import type { Scheduler } from '../schedules.ts'

export interface DefinitionParts extends BrokerParts {
  readonly entries: Registry
  readonly registry: TopicRegistry
  readonly placement: ReplicaPlacement
  readonly namespaces: MeshNamespaces
  scheduling(): { readonly scheduler: Scheduler; readonly application: Application }
}

export type Defined = Record<string, unknown>

/** Looks up an object as it will be when the definitions above this one have been applied. */
export type Lookup = (section: string, id: Defined) => Defined | undefined

export interface Kind<D extends Defined = Defined> {
  readonly shape: z.ZodType<D>
  /** The fields that identify an object. */
  readonly id: readonly (keyof D & string)[]
  /** The values that an export leaves out. A flag that is not listed here is false by default. */
  readonly defaults?: Partial<D>
  /** The fields that matter only for a new object. */
  readonly initial?: readonly (keyof D & string)[]
  /** Returns the fields of an existing object that cannot be changed. */
  fixed?(current: D): readonly (keyof D & string)[]
  list(): Promise<D[]> | D[]
  /** Set if `list` needs the leaders of logs. Applying then uses only `find`. */
  readonly isRemote?: boolean
  /** Replaces the listed object with the one that the definition is compared to. */
  find?(given: D, listed: D | undefined): Promise<D | undefined>
  /** Throws unless `put` can succeed. Changes nothing. */
  check?(wanted: D, current: D | undefined, lookup: Lookup, changed: readonly string[]): Promise<void> | void
  /** Another peer may be doing the same at this moment. */
  put(wanted: D, current: D | undefined, changed: readonly string[]): Promise<unknown>
}

/** Infers the type of the definitions from `shape`, and then hides it. */
export function kindOf<D extends Defined>(shape: z.ZodType<D>, rest: Omit<Kind<NoInfer<D>>, 'shape'>): Kind {
  return { shape, ...rest } as unknown as Kind
}

export const text = z.string().min(1)
export const flag = z.boolean().optional()
export const start = z.enum(['earliest', 'latest']).optional()
export const inNamespace = { namespace: text.default(defaultNamespace) }

/** The definition is valid, but the object cannot be changed to match it. */
export class Conflict extends GrapevineError<'InvalidOption'> {}

export function conflict(field: string, sentence: string): Conflict {
  return new Conflict('InvalidOption', sentence, { option: field })
}

export function storedOf(namespace: string, name: string, field = 'name'): TopicName {
  const stored = storedNameOf(namespace, name)
  if (stored === undefined) throw optionError(field, 'the name, or that of its namespace, is too long')
  return stored
}

/** Topics and logs cannot be stored under a hash of their name. */
export function readableOf(namespace: string, name: string, field = 'name'): TopicName {
  const stored = storedOf(namespace, name, field)
  if (nameOf(stored) !== name) throw optionError(field, 'the name, or that of its namespace, is too long')
  return stored
}

export function requireDefined(lookup: Lookup, section: string, id: Defined, field: string): Defined {
  const found = lookup(section, id)
  if (found !== undefined) return found
  throw optionError(field, `${JSON.stringify(id.name)} is neither in \`${section}\` nor in the cluster`)
}

export function withoutUndefined<T extends object>(object: T): T {
  return Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)) as T
}
