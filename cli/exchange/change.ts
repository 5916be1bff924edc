/** The verbs of `grapevine exchange` that change an exchange or its bindings. */
import type { BindOptions, ExchangeSettings, Headers, Peer } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, reportDeleted } from '../noun/existing.ts'
import { countOf, note, table, write, writeJson } from '../output.ts'
import { findExchange } from './show.ts'

interface BindingOptions extends PlaceOptions {
  route?: string
  header?: Headers
  match?: BindOptions['match']
  exchange?: boolean
}

export async function create(name: string, options: PlaceOptions & ExchangeSettings): Promise<void> {
  const { type, alternate } = options
  await withPeer(options, async ({ peer }) => {
    const isNew = (await findExchange(peer, name)) === undefined
    await peer.exchange(name, { type, ...(alternate && { alternate }) })
    if (options.json) await writeJson({ exchange: name, type, alternate })
    else noteCreated('exchange', name, isNew)
  })
}

export async function set(name: string, options: PlaceOptions & { alternate?: string | false }): Promise<void> {
  const change = { alternate: options.alternate === false ? null : options.alternate }
  const { type, alternate } = await withPeer(options, async ({ peer }) => (await peer.exchange(name)).configure(change))
  if (options.json) return writeJson({ exchange: name, type, alternate })
  const rows = [
    ['type', type],
    ['alternate', alternate ?? '-'],
  ]
  await write(table(['EXCHANGE', name], rows))
}

export async function remove(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const exchange = await peer.exchange(name)
    const { bindings = [] } = (await findExchange(peer, name)) ?? {}
    const reasons = bindings.length === 0 ? [] : [`exchange ${name} has ${countOf(bindings.length, 'binding')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    await exchange.delete()
    await reportDeleted('exchange', name, options.json)
  })
}

export async function changeBinding(
  change: 'bind' | 'unbind',
  from: string,
  to: string,
  options: BindingOptions,
): Promise<void> {
  const { route, header: headers, match } = options
  const binding = { ...(route && { route }), ...(headers && { headers }), ...(match && { match }) }
  const destinationIn = (peer: Peer) => (options.exchange ? peer.exchange(to) : peer.queue(to))
  await withPeer(options, async ({ peer }) => (await destinationIn(peer))[change](from, binding))
  if (options.json) await writeJson({ exchange: from, to, ...binding })
  else note(change === 'bind' ? `bound ${to} to exchange ${from}` : `unbound ${to} from exchange ${from}`)
}
