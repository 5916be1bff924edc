/**
 * Parses definitions exported by RabbitMQ, for all vhosts or for one. Entries of a single-vhost export omit the vhost.
 */
import { z } from 'zod'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { tagList } from '../amqp091/options.ts'
import { type DefinedPolicy, operatorComponent, policyBody } from './policies.ts'

/**
 * A table of arguments. `[]` is accepted as an empty table, because RabbitMQ is written in Erlang, which does not
 * distinguish an empty object from an empty array.
 */
export const table = z.preprocess(
  (value) => (value === null || (Array.isArray(value) && value.length === 0) ? {} : value),
  z.record(z.string(), z.json()).default({}),
)
const name = z
  .string()
  .refine((text) => text.isWellFormed() && Buffer.byteLength(text) <= limits.routeBytesMax, 'is too long')

const placed = z.object({ vhost: name.optional() })
const exchange = placed.extend({
  name,
  type: z.string(),
  durable: z.boolean().default(true),
  auto_delete: z.boolean().default(false),
  internal: z.boolean().default(false),
  arguments: table,
})
const queue = placed.extend({
  name,
  durable: z.boolean().default(true),
  exclusive: z.boolean().default(false),
  auto_delete: z.boolean().default(false),
  arguments: table,
})
const binding = placed.extend({
  source: name,
  destination: name,
  destination_type: z.enum(['queue', 'exchange']).default('queue'),
  routing_key: name.default(''),
  arguments: table,
})

const text = z
  .string()
  .nullish()
  .transform((value) => value ?? '')
export const user = z.object({
  name,
  password: text,
  password_hash: text,
  hashing_algorithm: z
    .string()
    .nullish()
    .transform((value) => value || 'rabbit_password_hashing_sha256'),
  tags: tagList.default([]),
  limits: table,
})
export const topicPermission = placed.extend({ user: name, exchange: name, write: text, read: text })
export const permission = placed.extend({ user: name, configure: text, write: text, read: text })

export const operatorPolicy = placed
  .extend({ component: z.literal(operatorComponent), name, value: policyBody })
  .transform(({ vhost, name, value }) => ({ ...value, vhost, name, isOperator: true }))

const shape = z.looseObject({
  original_vhost_name: name.optional(),
  exchanges: z.array(exchange).default([]),
  queues: z.array(queue).default([]),
  bindings: z.array(binding).default([]),
  users: z.array(user).default([]),
  permissions: z.array(permission).default([]),
  topic_permissions: z.array(topicPermission).default([]),
  policies: z.array(placed.extend({ name, ...policyBody.shape })).default([]),
})

type Placed<T> = Omit<T, 'vhost'> & { vhost: string }
export type DefinedExchange = Placed<z.output<typeof exchange>>
export type DefinedQueue = Placed<z.output<typeof queue>>
export type DefinedBinding = Placed<z.output<typeof binding>>
export type DefinedUser = z.output<typeof user>
export type DefinedPermission = Placed<z.output<typeof permission>>
export type DefinedTopicPermission = Placed<z.output<typeof topicPermission>>

export interface Definitions {
  readonly topicPermissions: readonly DefinedTopicPermission[]
  readonly exchanges: readonly DefinedExchange[]
  readonly queues: readonly DefinedQueue[]
  readonly bindings: readonly DefinedBinding[]
  readonly users: readonly DefinedUser[]
  readonly permissions: readonly DefinedPermission[]
  readonly policies: readonly DefinedPolicy[]
  /** The entries of all other lists in the file, such as `parameters`. */
  readonly others: readonly { list: string; entry: Readonly<Record<string, unknown>> }[]
}

const known = [
  'rabbit_version',
  'rabbitmq_version',
  'vhosts',
  'exchanges',
  'queues',
  'bindings',
  'users',
  'permissions',
  'topic_permissions',
  'policies',
]

/**
 * Parses the definitions. If an entry omits its vhost, the vhost of the export is filled in. Throws `InvalidOption` if
 * the definitions are invalid.
 */
export function readDefinitions(given: unknown): Definitions {
  const isObject = typeof given === 'object' && given !== null
  if (!isObject || !known.some((field) => field in given))
    throw invalid('have neither exchanges nor queues: export them with `rabbitmqctl export_definitions`')
  const { data, error } = shape.safeParse(Object.fromEntries(Object.entries(given).filter(([, list]) => list !== null)))
  if (data === undefined) throw invalid(`cannot be read: ${z.prettifyError(error)}`)
  const {
    original_vhost_name: only = '/',
    exchanges,
    queues,
    bindings,
    users,
    permissions,
    topic_permissions,
    policies,
    ...rest
  } = data
  const place = <T extends { vhost?: string | undefined }>(entries: T[]) =>
    entries.map((entry) => ({ ...entry, vhost: entry.vhost ?? only }))
  return {
    exchanges: place(exchanges),
    queues: place(queues),
    bindings: place(bindings),
    users,
    permissions: place(permissions),
    topicPermissions: place(topic_permissions),
    policies: place([
      ...policies,
      ...[rest.parameters].flat().flatMap((each) => operatorPolicy.safeParse(each).data ?? []),
    ]),
    others: Object.entries(rest).flatMap(([list, entries]) =>
      Array.isArray(entries) ? entries.map((entry) => ({ list, entry: Object(entry) })) : [],
    ),
  }
}

export function invalid(what: string, cause?: unknown): GrapevineError<'InvalidOption'> {
  return new GrapevineError('InvalidOption', `the definitions ${what}`, { option: 'definitions' }, cause)
}
