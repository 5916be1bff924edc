import { type Command, Option } from 'commander'
import type { BindOptions, ExchangeSettings, Headers, Peer } from '../../node/index.ts'
import { folder, header, knownFolder } from '../argument.ts'
import { mayDelete } from '../confirm.ts'
import { addPlaceOptions, confirmationsFor, type PlaceOptions, withPeer } from '../open.ts'
import { countOf, note, table, tell, write, writeJson } from '../output.ts'
import { argumentOf } from '../text.ts'
import { addImport } from './exchange-import.ts'

interface BindingOptions extends PlaceOptions {
  route?: string
  header?: Headers
  match?: BindOptions['match']
  exchange?: boolean
}

export function addExchange(program: Command): void {
  const exchange = program.command('exchange').description('Route messages to queues by their bindings.')
  const verb = (name: string, description: string, dir = knownFolder) =>
    addPlaceOptions(exchange.command(name).description(description).argument('<exchange>'), dir)
  const bindingVerb = (act: 'bind' | 'unbind', description: string) =>
    verb(act, description)
      .argument('<queue>')
      .option('--route <route>', 'the route or pattern that matches; for consistent-hash the weight', argumentOf)
      .option('--header <name=value>', 'for headers: a header that matches; may be repeated', header)
      .addOption(
        new Option('--match <how>', 'for headers: whether all must match (default: all)').choices([
          'all',
          'any',
          'all-with-x',
          'any-with-x',
        ]),
      )
      .option('--exchange', 'the second name is an exchange too')
      .action((from: string, to: string, options: BindingOptions) => change(act, from, to, options))

  verb('declare', 'Create an exchange, unless it exists.', folder)
    .addOption(
      new Option('--type <type>', 'which bindings match')
        .choices(['direct', 'fanout', 'topic', 'headers', 'consistent-hash'])
        .makeOptionMandatory(),
    )
    .option('--alternate <exchange>', 'the exchange that gets what matches no binding', argumentOf)
    .action(declare)
  bindingVerb('bind', 'Send what matches to a queue from now on.')
  bindingVerb('unbind', 'Remove the binding with these options.')
  verb('publish', 'Send values to the queues whose bindings match.')
    .argument('<values...>')
    .option('--route <route>', 'where they go, such as eu.created', argumentOf)
    .option('--key <key>', 'for consistent-hash: all with one key go to the same queue', argumentOf)
    .option('--header <name=value>', 'a header of every message; may be repeated', header)
    .option('--mandatory', 'fail if no queue gets it')
    .action(publish)
  verb('rm', 'Delete an exchange and its bindings on all peers. The queues stay.')
    .option('--yes', 'do not ask, even if something is bound to it')
    .action(remove)
  addImport(exchange)
  addPlaceOptions(exchange.command('list').description('List all exchanges and their bindings.'), knownFolder).action(
    list,
  )
}

async function declare(name: string, options: PlaceOptions & ExchangeSettings): Promise<void> {
  const { type, alternate } = options
  await withPeer(options, ({ peer }) => peer.exchange(name, { type, ...(alternate && { alternate }) }))
  if (options.json) await writeJson({ exchange: name, type, alternate })
  else note(`exchange ${name} is there`)
}

async function change(act: 'bind' | 'unbind', from: string, to: string, options: BindingOptions): Promise<void> {
  const { route, header: headers, match } = options
  const binding = { ...(route && { route }), ...(headers && { headers }), ...(match && { match }) }
  const destinationIn = (peer: Peer) => (options.exchange ? peer.exchange(to) : peer.queue(to))
  await withPeer(options, async ({ peer }) => (await destinationIn(peer))[act](from, binding))
  if (options.json) await writeJson({ exchange: from, to, ...binding })
  else note(act === 'bind' ? `${to} gets what matches in ${from}` : `${to} no longer gets it from ${from}`)
}

async function publish(
  name: string,
  values: string[],
  options: PlaceOptions & { route?: string; key?: string; header?: Headers; mandatory?: boolean },
): Promise<void> {
  const { route, key, header: headers, mandatory } = options
  const sent = await withPeer(options, async (opened, stop) => {
    const exchange = await opened.peer.exchange<string>(name, { codec: 'text' })
    const confirm = await confirmationsFor(opened, undefined, stop)
    const asked = { ...(route && { route }), ...(key && { key }), ...(headers && { headers }), mandatory, confirm }
    const queues: number[] = []
    try {
      for (const value of values) queues.push((await exchange.publish(argumentOf(value), asked)).queues)
    } catch (error) {
      if (queues.length > 0 && options.json) await writeJson({ queues })
      else if (queues.length > 0) tell(`sent ${queues.length} of ${countOf(values.length, 'value')}`)
      throw error
    }
    return queues
  })
  if (options.json) await writeJson({ queues: sent })
  else note(`sent to ${sent.map((queues) => countOf(queues, 'queue')).join(', ')}`)
}

async function remove(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  const isDeleted = await withPeer(options, async ({ peer }, stop) => {
    const exchange = await peer.exchange(name)
    const { bindings = [] } = (await peer.exchanges()).find((each) => each.name === name) ?? {}
    const reasons = bindings.length === 0 ? [] : [`exchange ${name} has ${countOf(bindings.length, 'binding')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return false
    await exchange.delete()
    return true
  })
  if (!isDeleted) return
  if (options.json) await writeJson({ deleted: name })
  else note(`deleted exchange ${name}`)
}

async function list(options: PlaceOptions): Promise<void> {
  const exchanges = await withPeer(options, ({ peer }) => peer.exchanges())
  if (options.json) return writeJson(exchanges)
  const rows = exchanges.flatMap(({ name, type, alternate, bindings }) => {
    const kind = alternate === undefined ? type : `${type}, else ${alternate}`
    const bound = bindings.map(({ to, name: destination, route, headers, match = 'all' }) => {
      const wanted = headers && `${match} ${Object.entries(headers).map(([header, value]) => `${header}=${value}`)}`
      return [name, kind, to === 'queue' ? destination : `exchange ${destination}`, wanted ?? route]
    })
    return bound.length > 0 ? bound : [[name, kind, '-', '']]
  })
  await write(table(['EXCHANGE', 'TYPE', 'SENDS TO', 'WHAT MATCHES'], rows))
}
