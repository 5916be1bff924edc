/** `grapevine exchange list` and `grapevine exchange show`. */
import type { ExchangeBinding, ExchangeSummary, Peer } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { notFound } from '../noun/existing.ts'
import { table, write, writeJson } from '../output.ts'

export async function list(options: PlaceOptions): Promise<void> {
  const exchanges = await withPeer(options, ({ peer }) => peer.exchanges())
  if (options.json) return writeJson(exchanges)
  const rows = exchanges.flatMap(({ name, type, alternate, bindings }) => {
    const kind = alternate === undefined ? type : `${type}, else ${alternate}`
    const bound = bindings.map((binding) => [
      name,
      kind,
      binding.to === 'queue' ? binding.name : `exchange ${binding.name}`,
      matchText(binding),
    ])
    return bound.length > 0 ? bound : [[name, kind, '-', '']]
  })
  await write(table(['EXCHANGE', 'TYPE', 'SENDS TO', 'WHAT MATCHES'], rows))
}

export async function show(name: string, options: PlaceOptions): Promise<void> {
  const exchange = await withPeer(options, ({ peer }) => findExchange(peer, name))
  if (exchange === undefined) throw notFound('exchange', name)
  if (options.json) return writeJson(exchange)
  const rows = [
    ['type', exchange.type],
    ['alternate', exchange.alternate ?? '-'],
    ...exchange.bindings.map((binding) => [`binding to ${binding.to} ${binding.name}`, matchText(binding) || '-']),
  ]
  await write(table(['EXCHANGE', name], rows))
}

export async function findExchange(peer: Peer, name: string): Promise<ExchangeSummary | undefined> {
  return (await peer.exchanges()).find((exchange) => exchange.name === name)
}

/** Returns the routing key of a binding, or the headers that it matches. */
export function matchText({ route, headers, match = 'all' }: Omit<ExchangeBinding, 'to' | 'name'>): string {
  if (headers === undefined) return route
  return `${match} ${Object.entries(headers).map(([header, value]) => `${header}=${value}`)}`
}
