/** The definitions of exchanges, and of the bindings from exchanges and subjects. */
import { z } from 'zod'
import { optionError } from '../../base/errors.ts'
import type { TypedBindOptions } from '../../base/message/properties.ts'
import { parseSelector } from '../../base/message/selector/selector.ts'
import type { ExchangeType } from '../../base/types.ts'
import { nameOf, namespaceOf } from '../../base/wire/namespace.ts'
import { isSubjectFilter } from '../../base/wire/subject.ts'
import { type Destination, exchangeTypes, storedBinding } from '../../messaging/routing/entries.ts'
import { checkBinding } from '../../messaging/routing/settings.ts'
import { filterOf } from '../../messaging/subject/bindings.ts'
import {
  type DefinitionParts,
  flag,
  inNamespace,
  type Kind,
  kindOf,
  type Lookup,
  requireDefined,
  storedOf,
  text,
  withoutUndefined,
} from './kind.ts'

const flags = z.object({
  durable: flag,
  internal: flag,
  autoDelete: flag,
  delayed: flag,
  hashHeader: text.optional(),
  hashProperty: text.optional(),
  about: z.string().optional(),
})
const exchange = z.strictObject({
  ...inNamespace,
  name: text,
  type: z.enum(exchangeTypes),
  alternate: text.optional(),
  ...flags.shape,
})

export const target = { queue: text.optional(), exchange: text.optional() }
interface Target {
  namespace: string
  queue?: string | undefined
  exchange?: string | undefined
}

const binding = z.strictObject({
  ...inNamespace,
  source: text,
  ...target,
  ...storedBinding.shape,
  route: storedBinding.shape.route.default(''),
  headers: z.record(z.string(), z.union([z.string(), z.literal(true)], 'give a text in quotes, or true')).optional(),
})
const subjectBinding = z.strictObject({
  ...inNamespace,
  filter: text.refine(isSubjectFilter, 'it is not a filter of subjects'),
  queue: text,
  selector: text.optional(),
  notFrom: text.optional(),
  user: text.optional(),
})

export function routingKinds(parts: DefinitionParts): Record<string, Kind> {
  const { routing, subjects, queues } = parts
  const { catalog } = queues.rules
  return {
    exchanges: kindOf(exchange, {
      id: ['namespace', 'name'],
      // An exchange without flags takes those of the first declaration that has any.
      fixed: ({ durable }) => (durable === undefined ? ['type'] : ['type', ...flags.keyof().options]),
      list: async () =>
        (await routing.exchanges()).map(({ name, type, alternate }) => {
          const {
            name: _,
            isDurable: durable,
            isInternal,
            isAutoDelete,
            isDelayed,
            ...rest
          } = routing.flags(name) ?? {}
          return {
            ...{ namespace: namespaceOf(name), name: routing.nameOf(name), type },
            alternate: alternate && routing.nameOf(alternate),
            ...{ durable, internal: isInternal || undefined, autoDelete: isAutoDelete || undefined },
            ...{ delayed: isDelayed || undefined, ...rest },
          }
        }),
      check({ namespace, name, alternate = name }) {
        storedOf(namespace, name)
        storedOf(namespace, alternate, 'alternate')
      },
      async put({ namespace, name, type, alternate: given, ...rest }) {
        const [stored, alternate] = [storedOf(namespace, name), given && storedOf(namespace, given)]
        const own = withoutUndefined({ ...rest, name: nameOf(stored) === name ? undefined : name })
        const { durable = true, internal = false, autoDelete = false, delayed: isDelayed, ...others } = own
        const all = { ...others, isDurable: durable, isInternal: internal, isAutoDelete: autoDelete, isDelayed }
        if (routing.settings(stored) !== undefined) await (await routing.exchange(stored)).configure({ alternate })
        await routing.declare(stored, { type, alternate }, Object.keys(own).length > 0 ? all : undefined)
      },
    }),
    bindings: kindOf(binding, {
      id: ['namespace', 'source', 'queue', 'exchange', 'route', 'headers', 'match', 'types', 'label'],
      defaults: { route: '' },
      list: async () =>
        (await routing.exchanges()).flatMap(({ name: source, bindings }) =>
          bindings
            .filter(({ to, name }) => to === 'exchange' || catalog.has(name))
            .map(({ to, name, ...options }) => ({
              ...{ namespace: namespaceOf(source), source: routing.nameOf(source) },
              ...targetOf(parts, { to, name }),
              ...options,
            })),
        ),
      check({ namespace, source, queue, exchange, ...options }, _, lookup) {
        const { type } = requireDefined(lookup, 'exchanges', { namespace, name: source }, 'source')
        checkTarget({ namespace, queue, exchange }, lookup)
        checkBinding(type as ExchangeType, options as TypedBindOptions)
      },
      put({ namespace, source, queue, exchange, ...options }) {
        const { to, name } = destinationOf({ namespace, queue, exchange })
        const bindings = to === 'queue' ? routing.queues : routing.links
        return bindings.bind(name, storedOf(namespace, source), options as TypedBindOptions)
      },
    }),
    subjectBindings: kindOf(subjectBinding, {
      id: ['namespace', 'filter', 'queue', 'selector', 'notFrom', 'user'],
      list: () => subjects.bindings.list().map((each) => ({ ...each, queue: catalog.nameOf(each.queue) })),
      check({ namespace, queue, selector }, _, lookup) {
        checkTarget({ namespace, queue }, lookup)
        if (selector !== undefined) parseSelector(selector)
      },
      put: ({ namespace, queue, ...filter }) =>
        subjects.bindings.change('bind', namespace, storedOf(namespace, queue), filterOf(filter)),
    }),
  }
}

export function checkTarget({ namespace, queue, exchange }: Target, lookup: Lookup): void {
  if ((queue === undefined) === (exchange === undefined))
    throw optionError('', 'give either a `queue` or an `exchange`')
  if (queue !== undefined) requireDefined(lookup, 'queues', { namespace, name: queue }, 'queue')
  else requireDefined(lookup, 'exchanges', { namespace, name: exchange }, 'exchange')
}

export function destinationOf({ namespace, queue, exchange = '' }: Target): Destination {
  return { to: queue === undefined ? 'exchange' : 'queue', name: storedOf(namespace, queue ?? exchange) }
}

export function targetOf({ queues, routing }: DefinitionParts, { to, name }: Destination): Omit<Target, 'namespace'> {
  return to === 'queue' ? { queue: queues.rules.catalog.nameOf(name) } : { exchange: routing.nameOf(name) }
}
