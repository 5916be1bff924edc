/** Handles the routes for exchanges. */
import { parseTopic } from '../../../base/wire/topic.ts'
import { applyDefinitions, definitionsOf } from '../../definitions.ts'
import type { exchangeApi } from '../api/exchange.ts'
import type { ApiBroker } from '../broker.ts'
import type { Body, Handlers } from '../route.ts'
import { valueBytes } from '../value.ts'

export function exchangeHandlers({ peer, bindings, exchangeBindings }: ApiBroker): Handlers<typeof exchangeApi> {
  const exchangeOf = (name: string) => peer.exchange<Uint8Array>(name, { codec: 'bytes' })
  const bindingsOf = async ({ to, name }: Body<'POST /v1/exchange/bind'>): Promise<ApiBroker['bindings']> => {
    if (to === 'queue') return bindings
    // Rejects with `NoExchange`.
    await exchangeOf(name)
    return exchangeBindings
  }
  return {
    'GET /v1/exchanges': () => peer.exchanges(),
    'POST /v1/exchange/declare': async ({ body }) => void (await peer.exchange(body.exchange, body.options)),
    'POST /v1/exchange/configure': async ({ body }) => (await exchangeOf(body.exchange)).configure(body.settings),
    'POST /v1/exchange/publish': async ({ body }) => {
      const { exchange, value, encoding, options } = body
      return (await exchangeOf(exchange)).publish(valueBytes(value, encoding), options)
    },
    'POST /v1/exchange/bind': async ({ body }) =>
      (await bindingsOf(body)).bind(parseTopic(body.name), body.exchange, body.options),
    'POST /v1/exchange/unbind': async ({ body }) => ({
      isRemoved: await (await bindingsOf(body)).unbind(parseTopic(body.name), body.exchange, body.options),
    }),
    'POST /v1/exchange/delete': async ({ body }) => (await exchangeOf(body.exchange)).delete(),
    'POST /v1/exchanges/import': async ({ body }) => {
      const { importDefinitions } = await import('../../rabbitmq/import.ts')
      return importDefinitions({ peer, definitions: body })
    },
    'POST /v1/definitions/apply': ({ body }) => applyDefinitions({ peer, ...body }),
    'POST /v1/definitions/export': () => definitionsOf(peer),
    'POST /v1/exchanges/export': async () => {
      const { exportDefinitions } = await import('../../rabbitmq/export.ts')
      return exportDefinitions({ peer })
    },
  }
}
