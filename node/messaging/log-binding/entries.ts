/** Stores the bindings from logs to queues and exchanges as registry entries, and validates their options. */

import { z } from 'zod'
import { limits } from '../../base/limits.ts'
import type { GroupPosition, LogBindOptions, LogTarget } from '../../base/types.ts'
import { checkObject, checkOptions, invalidOption } from '../../base/validate.ts'
import { isTopicName, parseTopic } from '../../base/wire/topic.ts'
import { type EntryKind, invalidName, invalidValue, parseValue } from '../../cluster/registry/kind.ts'
import { queueDeletionsOf } from '../../cluster/registry/topics.ts'
import type { LogEntry } from '../log/catalog/entries.ts'
import { type Destination, goneExchangeEntries } from '../routing/entries.ts'

/** The name of a binding's entry is `log-binding/LOG/ID/queue/NAME` or `log-binding/LOG/ID/exchange/NAME`. */
export const bindingEntries = 'log-binding/'

const route = z.string().refine((text) => text.isWellFormed() && Buffer.byteLength(text) <= limits.routeBytesMax)
export const storedBinding = z.object({ group: z.string().regex(/^binding-[0-9a-f]{16}$/), route: route.optional() })

export const logBindingKind: EntryKind = {
  prefix: bindingEntries,
  isRemoval: (value) => value === '',
  problemOf: (path, value) => {
    const [, log = '', name = ''] = /^([^/]+)\/[0-9a-f]{16}\/(?:queue|exchange)\/([^/]+)$/.exec(path) ?? []
    if (!isTopicName(log) || !isTopicName(name)) return invalidName
    return value === '' || parseValue(storedBinding, value) !== undefined ? undefined : invalidValue
  },
  deletionsOf: (path) => {
    const [log, id, to, name = ''] = path.split('/')
    return [`log/${log}/${id}`, ...(to === 'queue' ? queueDeletionsOf(name) : [`${goneExchangeEntries}${name}`])]
  },
}

export function bindingPrefixOf({ name, id }: Pick<LogEntry, 'name' | 'id'>): string {
  return `${bindingEntries}${name}/${id}/`
}

const targetOptions = z.strictObject({
  queue: z.string().optional().describe('takes the name of a queue'),
  exchange: z.string().optional().describe('takes the name of an exchange'),
})

const bindOptions = targetOptions.extend({
  route: route.optional().describe(`takes a routing key of at most ${limits.routeBytesMax} bytes`),
  from: z
    .union([z.enum(['earliest', 'latest']), z.date()])
    .default('latest')
    .describe("takes 'earliest', 'latest' or a Date"),
})

export interface CheckedBinding extends Destination {
  route: string | undefined
  from: GroupPosition
}

/** Throws `InvalidOption` or `InvalidTopic`. */
export function checkTarget(target: LogTarget): Destination {
  checkObject('options', target)
  const { queue, exchange } = checkOptions(targetOptions, target)
  if (queue !== undefined && exchange === undefined) return { to: 'queue', name: parseTopic(queue) }
  if (exchange !== undefined && queue === undefined) return { to: 'exchange', name: parseTopic(exchange) }
  throw invalidOption('queue', 'or `exchange` is required, but not both')
}

/** Throws `InvalidOption` or `InvalidTopic`. */
export function checkBindOptions(options: LogBindOptions): CheckedBinding {
  checkObject('options', options)
  const { route, from, ...target } = checkOptions(bindOptions, options)
  const destination = checkTarget(target as LogTarget)
  if (route !== undefined && destination.to === 'queue') throw invalidOption('route', 'applies only to an exchange')
  return { ...destination, route, from }
}
