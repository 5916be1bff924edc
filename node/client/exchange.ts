/** Implements an exchange over the local API. */

import type { BindOptions, Exchange, ExchangeBinding, ExchangeOptions, RouteOptions } from '../base/types.ts'
import { parseTopic } from '../base/wire/topic.ts'
import { codecOf } from '../messaging/topic/codec.ts'
import type { RemoteOwner } from './owner.ts'

export async function remoteExchange<T>(
  owner: RemoteOwner,
  text: string,
  options: ExchangeOptions = {},
): Promise<Exchange<T>> {
  const name = parseTopic(text)
  const codec = codecOf(options.codec)
  await owner.askOpen('POST /v1/exchange/declare', { exchange: name, options })
  const itself = { to: 'exchange', name } as const
  return {
    name,
    publish: async (value: T, asked: RouteOptions = {}) => {
      const base64 = Buffer.from(codec.encode(value)).toString('base64')
      return owner.askOpen('POST /v1/exchange/publish', {
        exchange: name,
        value: base64,
        encoding: 'base64',
        options: asked,
      })
    },
    bind: (source, asked) => bind(owner, 'bind', itself, source, asked),
    unbind: (source, asked) => bind(owner, 'unbind', itself, source, asked),
    configure: (change = {}) => owner.askOpen('POST /v1/exchange/configure', { exchange: name, settings: change }),
    delete: async () => {
      await owner.askOpen('POST /v1/exchange/delete', { exchange: name })
    },
  }
}

export async function bind(
  owner: RemoteOwner,
  act: 'bind' | 'unbind',
  destination: Pick<ExchangeBinding, 'to' | 'name'>,
  source: string,
  options: BindOptions = {},
): Promise<void> {
  await owner.askOpen(`POST /v1/exchange/${act}`, { exchange: parseTopic(source), ...destination, options })
}
