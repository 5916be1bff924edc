/** Defines the routes for exchanges. */
import { z } from 'zod'
import type {
  Applied,
  BindOptions,
  ExchangeOptions,
  ExchangeSettings,
  ExchangeSummary,
  Routed,
  RouteOptions,
} from '../../../base/types.ts'
import type { Imported } from '../../rabbitmq/import.ts'
import { publishedValue } from '../value.ts'
import { answer, type Definitions, given } from './definition.ts'
import { all, fieldsOf, isEmpty, on, type Rule, seenBy, sendsMessage } from './need.ts'

const exchangeRef = z.strictObject({ exchange: z.string() })
const declareBody = exchangeRef.extend({ options: given<ExchangeOptions>().default({}) })
const bindBody = exchangeRef.extend({
  to: z.enum(['queue', 'exchange']),
  name: z.string(),
  options: given<BindOptions>().default({}),
})
const publishBody = publishedValue(
  exchangeRef.extend({
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    options: given<RouteOptions>().default({}),
  }),
)

/** An alternate exchange gets messages as a binding does, so it needs the same permissions. */
function choosesAlternate(field: string): Rule {
  return (input, permit) => {
    const { alternate } = fieldsOf(input[field])
    if (alternate === undefined || alternate === null) return
    permit.require('read', input.exchange)
    permit.requireForwarding(alternate)
  }
}

/** Without options, the request only looks the exchange up. */
const declares = all(choosesAlternate('options'), ({ exchange, options }, permit) =>
  permit.require(isEmpty(options) ? 'see' : 'configure', exchange),
)
const binds = all(on('read', 'exchange'), on('write', 'name'), ({ exchange, options }, permit) =>
  permit.requireRoute('read', exchange, fieldsOf(options).route),
)

export const exchangeApi = {
  'GET /v1/exchanges': {
    summary: 'Lists all exchanges with their bindings.',
    needs: 'login',
    shows: seenBy('name'),
    answers: answer<ExchangeSummary[]>('ExchangeSummary[]'),
  },
  'POST /v1/exchange/declare': {
    summary:
      'Creates an exchange. Fails if the exchange exists with other settings, or if it does not exist and `type` is missing.',
    needs: declares,
    body: declareBody,
  },
  'POST /v1/exchange/configure': {
    summary: 'Changes the alternate exchange of an exchange. `null` removes the alternate exchange.',
    needs: all(on('configure', 'exchange'), choosesAlternate('settings')),
    body: exchangeRef.extend({ settings: z.strictObject({ alternate: z.string().nullish() }) }),
    answers: answer<ExchangeSettings>('ExchangeSettings'),
  },
  'POST /v1/exchange/publish': {
    summary: 'Publishes a message to all queues whose bindings match. The value is text or base64.',
    needs: ({ exchange, options }, permit) => sendsMessage({ exchange, route: fieldsOf(options).route }, permit),
    publishes: true,
    body: publishBody,
    answers: answer<Routed>('Routed'),
  },
  'POST /v1/exchange/bind': {
    summary: 'Binds the queue or exchange `name` to an exchange.',
    needs: all(binds, ({ to, name }, permit) => {
      if (to === 'queue') permit.requireTarget(name)
      else permit.requireForwarding(name)
    }),
    body: bindBody,
  },
  'POST /v1/exchange/unbind': {
    summary: 'Removes the binding with these options. `isRemoved` is false if there was none.',
    needs: binds,
    body: bindBody,
    answers: answer<{ isRemoved: boolean }>('{ isRemoved }'),
  },
  'POST /v1/exchange/delete': {
    summary:
      'Deletes an exchange and its bindings on all peers. A predeclared exchange, or the dead-letter exchange of a queue, is refused.',
    needs: on('configure', 'exchange'),
    body: exchangeRef,
  },
  'POST /v1/exchanges/import': {
    summary: 'Imports definitions that were exported from RabbitMQ.',
    needs: 'administrator',
    body: z.unknown(),
    answers: answer<Imported>('Imported'),
  },
  'POST /v1/exchanges/export': {
    summary: 'Exports the exchanges, queues, bindings, policies and users of all namespaces in the format of RabbitMQ.',
    needsNoMajority: true,
    needs: 'administrator',
    body: z.unknown(),
    answers: answer<object>('definitions'),
  },
  'POST /v1/definitions/apply': {
    summary: 'Creates or changes the objects that the definitions declare.',
    needs: 'administrator',
    body: z.strictObject({
      definitions: z.unknown(),
      dryRun: z.boolean().optional(),
      skipConflicts: z.boolean().optional(),
    }),
    answers: answer<Applied>('Applied'),
  },
  'POST /v1/definitions/export': {
    summary: 'Exports the definitions of all objects.',
    needsNoMajority: true,
    needs: 'administrator',
    body: z.unknown(),
    answers: answer<object>('definitions'),
  },
} satisfies Definitions
