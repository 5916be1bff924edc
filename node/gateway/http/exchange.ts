/** Defines the HTTP routes for exchanges. The routes leave the validation of options to the core. */
import { z } from 'zod'
import type { BindOptions, ExchangeOptions, RouteOptions } from '../../base/types.ts'
import { parseTopic } from '../../base/wire/topic.ts'
import type { ApiBroker } from './broker.ts'
import { type Route, route } from './route.ts'
import { publishedValue, valueBytes } from './value.ts'

const given = z.record(z.string(), z.unknown()).default({})
const exchangeRef = z.strictObject({ exchange: z.string() })
const declareBody = exchangeRef.extend({ options: given.transform((options) => options as ExchangeOptions) })
const bindBody = exchangeRef.extend({
  to: z.enum(['queue', 'exchange']),
  name: z.string(),
  options: given.transform((options) => options as BindOptions),
})
const publishBody = publishedValue(
  exchangeRef.extend({
    value: z.string(),
    encoding: z.enum(['text', 'base64']).default('text'),
    options: given.transform((options) => options as RouteOptions),
  }),
)

export function exchangeRoutes({ peer, bindings }: ApiBroker): Route[] {
  const exchangeOf = (name: string) => peer.exchange<Uint8Array>(name, { codec: 'bytes' })
  const change = async (act: 'bind' | 'unbind', { exchange, to, name, options }: z.output<typeof bindBody>) => {
    if (to === 'queue') await bindings[act](parseTopic(name), exchange, options)
    else await (await exchangeOf(name))[act](exchange, options)
    return {}
  }
  return [
    route({
      method: 'GET',
      path: '/v1/exchanges',
      summary: 'Lists all exchanges with their bindings.',
      answers: 'ExchangeSummary[]',
      handle: () => peer.exchanges(),
    }),
    route({
      method: 'POST',
      path: '/v1/exchange/declare',
      summary:
        'Creates an exchange. Fails if the exchange exists with other settings, or if it does not exist and `type` is missing.',
      answers: '{}',
      body: declareBody,
      async handle({ body }) {
        await peer.exchange(body.exchange, body.options)
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/exchange/configure',
      summary: 'Changes the alternate exchange of an exchange. `null` removes the alternate exchange.',
      answers: 'ExchangeSettings',
      body: exchangeRef.extend({ settings: z.strictObject({ alternate: z.string().nullish() }) }),
      handle: async ({ body }) => (await exchangeOf(body.exchange)).configure(body.settings),
    }),
    route({
      method: 'POST',
      path: '/v1/exchange/publish',
      summary: 'Publishes a message to all queues whose bindings match. The value is text or base64.',
      answers: 'Routed',
      body: publishBody,
      async handle({ body }) {
        const { exchange, value, encoding, options } = body
        return (await exchangeOf(exchange)).publish(valueBytes(value, encoding), options)
      },
    }),
    route({
      method: 'POST',
      path: '/v1/exchange/bind',
      summary: 'Binds the queue or exchange `name` to an exchange.',
      answers: '{}',
      body: bindBody,
      handle: ({ body }) => change('bind', body),
    }),
    route({
      method: 'POST',
      path: '/v1/exchange/unbind',
      summary: 'Removes the binding with these options, if there is one.',
      answers: '{}',
      body: bindBody,
      handle: ({ body }) => change('unbind', body),
    }),
    route({
      method: 'POST',
      path: '/v1/exchange/delete',
      summary: 'Deletes an exchange and its bindings on all peers.',
      answers: '{}',
      body: exchangeRef,
      async handle({ body }) {
        await (await exchangeOf(body.exchange)).delete()
        return {}
      },
    }),
    route({
      method: 'POST',
      path: '/v1/exchanges/import',
      summary: 'Imports definitions that were exported from RabbitMQ.',
      answers: 'Imported',
      body: z.unknown(),
      async handle({ body }) {
        const { importDefinitions } = await import('../rabbitmq/import.ts')
        return importDefinitions({ peer, definitions: body })
      },
    }),
    route({
      method: 'POST',
      path: '/v1/exchanges/export',
      summary:
        'Exports the exchanges, queues, bindings, policies and users of all namespaces in the format of RabbitMQ.',
      answers: 'definitions',
      body: z.unknown(),
      async handle() {
        const { exportDefinitions } = await import('../rabbitmq/export.ts')
        return exportDefinitions({ peer })
      },
    }),
  ]
}
