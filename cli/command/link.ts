import type { Command } from 'commander'
import { durationText, problemOf, totalsOf } from '../../node/base/diagnosis/diagnosis.ts'
import { GrapevineError, type LinkSettings, type LinkSummary, type Peer } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { reportDeleted } from '../noun/existing.ts'
import type { Noun } from '../noun/noun.ts'
import { each, period, size } from '../options/argument.ts'
import { closeOutputFile, countOf, note, table, write, writeJson } from '../output.ts'

interface LinkOptions extends Omit<PlaceOptions, 'namespace'> {
  in?: string[] | false
  out?: string[] | false
  hubNamespace?: string
  maxRate?: number | 'none'
}

const flow = 'queue:NAME, topic:NAME, log:NAME or subject:FILTER, in which {link} stands for the name of the link'

export const link: Noun = {
  name: 'link',
  description:
    'Manage links between clusters. A site is a cluster of its own that works offline, dials a hub, and gets only the flows of its link.',
  verbs: {
    invite: {
      description:
        'Create or change a link on the hub, and print an invite that admits one site, which takes it in GRAPEVINE_LINK. Missing queues and logs are created.',
      define: (command) =>
        withSettings(command)
          .option(
            '--expires <duration>',
            'how long the invite can be used for the first connection (default: 7d)',
            period,
          )
          .action(invite),
    },
    list: { description: 'List the links with their states and backlogs.', define: (command) => command.action(list) },
    show: {
      description: 'Show the flows of a link, and why any of them waits.',
      define: (command) => command.argument('<link>').action(show),
    },
    set: {
      description:
        'Change a link on the hub. The given flows replace those of their direction. A wider flow needs `link accept` on the site.',
      define: (command) =>
        withSettings(command)
          .option('--no-in', 'remove all flows to the hub')
          .option('--no-out', 'remove all flows to the site')
          .action(set),
    },
    accept: {
      description: 'Consent, on a site, to the flows that its hub asks for now, or in advance to the given flows.',
      define: (command) =>
        withFlows(command)
          .option('--all', 'also consent to every flow that the hub adds later')
          .option('--no-all', 'withdraw --all')
          .action(accept),
    },
    delete: {
      description:
        'Delete a link. On the hub, this locks the site out. Queues keep their messages, but the link forgets its place in topics, logs and subjects.',
      define: (command) => command.argument('<link>').option('--yes', 'do not ask for confirmation').action(remove),
    },
  },
}

function withFlows(command: Command): Command {
  const add = (text: string, before?: string[] | false) => each(text, before || [])
  return command
    .argument('<link>', 'the name of the link')
    .option('--in <flow>', `a flow from the site to the hub: ${flow} (repeatable)`, add)
    .option('--out <flow>', 'a flow from the hub to the site (repeatable)', add)
}

function withSettings(command: Command): Command {
  return withFlows(command)
    .option('--hub-namespace <name>', "the hub's namespace for the flows of a new link (default: /)")
    .option('--max-rate <size>', 'the most compressed bytes per second in each direction, or `none`', (text) =>
      text === 'none' ? text : size(text),
    )
}

function flowsIn(options: LinkOptions): Pick<LinkSettings, 'in' | 'out'> {
  return { in: options.in === false ? [] : options.in, out: options.out === false ? [] : options.out }
}

function settingsIn(options: LinkOptions): LinkSettings {
  const { hubNamespace: namespace, maxRate } = options
  return { ...flowsIn(options), namespace, bytesPerSecond: maxRate === 'none' ? null : maxRate }
}

async function invite(name: string, options: LinkOptions & { expires?: number }): Promise<void> {
  const asked = { ...settingsIn(options), expiresMs: options.expires }
  const created = await withPeer(options, ({ peer }) => peer.links.invite(name, asked))
  closeOutputFile()
  if (options.json) return writeJson(created)
  await write(`${created.invite}\n`)
  note(`Start the site with this invite in GRAPEVINE_LINK before ${new Date(created.expiresAt).toISOString()}.`)
}

async function list(options: PlaceOptions): Promise<void> {
  const links = await withPeer(options, ({ peer }) => peer.links.list())
  if (options.json) return writeJson(links)
  const rows = links.map((link) => {
    const { backlog = '-', oldestAgeMs } = totalsOf(link.flows)
    const oldest = oldestAgeMs === undefined ? '-' : durationText(oldestAgeMs)
    return [link.name, link.role, stateText(link), String(backlog), oldest, problemOf(link) ?? '-']
  })
  await write(table(['LINK', 'ROLE', 'STATE', 'BACKLOG', 'OLDEST', 'PROBLEM'], rows))
}

async function show(name: string, options: PlaceOptions): Promise<void> {
  await print(await withPeer(options, ({ peer }) => find(peer, name)), options)
}

async function set(name: string, options: LinkOptions): Promise<void> {
  const change = async ({ peer }: { peer: Peer }) => {
    await find(peer, name)
    await peer.links.configure(name, settingsIn(options))
    return find(peer, name)
  }
  await print(await withPeer(options, change), options)
}

async function accept(name: string, options: LinkOptions & { all?: boolean }): Promise<void> {
  const change = async ({ peer }: { peer: Peer }) => {
    await peer.links.accept(name, { ...flowsIn(options), all: options.all })
    return find(peer, name)
  }
  await print(await withPeer(options, change), options)
}

async function remove(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const { flows, role } = await find(peer, name)
    const isLost = ({ flow, direction }: (typeof flows)[number]) =>
      role === 'site' && direction === 'in' && flow.startsWith('subject:')
    const { backlog = 0 } = flows.find(isLost) ?? {}
    const reasons = backlog === 0 ? [] : [`${countOf(backlog, 'message')} of subjects have not reached the hub`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    await peer.links.delete(name)
    await reportDeleted('link', name, options.json)
  })
}

async function find(peer: Peer, name: string): Promise<LinkSummary> {
  const found = (await peer.links.list()).find((its) => its.name === name)
  if (found !== undefined) return found
  throw new GrapevineError('InvalidOption', `there is no link ${name}: see \`grapevine link list\``, { option: 'name' })
}

function stateText({ state, sinceMs, isShared }: Pick<LinkSummary, 'state' | 'sinceMs' | 'isShared'>): string {
  return `${state}${isShared ? ' twice' : ''}${sinceMs === undefined ? '' : ` for ${durationText(sinceMs)}`}`
}

async function print(summary: LinkSummary, { json }: PlaceOptions): Promise<void> {
  if (json) return writeJson(summary)
  const { name, role, namespace, address, bytesPerSecond, problem, flows } = summary
  const about = { role, state: stateText(summary), namespace, address, 'bytes per second': bytesPerSecond, problem }
  const known = Object.entries(about).flatMap(([field, value]) => (value === undefined ? [] : [[field, String(value)]]))
  const rows = flows.map(({ flow, direction, backlog, oldestAgeMs, missed, problem }) =>
    [direction, flow, backlog, oldestAgeMs === undefined ? '-' : durationText(oldestAgeMs), missed, problem].map(
      (cell) => String(cell ?? '-'),
    ),
  )
  await write(
    `${table(['LINK', name], known)}\n${table(['WAY', 'FLOW', 'BACKLOG', 'OLDEST', 'MISSED', 'PROBLEM'], rows)}`,
  )
}
