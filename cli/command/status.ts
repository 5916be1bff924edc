import type { Command } from 'commander'
import type { ServedProtocol } from '../../node/index.ts'
import { defaultFolder } from '../connect/folder.ts'
import { openPeer, type PlaceOptions } from '../connect/open.ts'
import { knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { agoText, byteText, note, table, write, writeJson } from '../output.ts'
import { stopSignal } from '../process/stop.ts'

export function addStatus(program: Command): void {
  addPlaceOptions(
    program.command('status').description('Show the id, addresses, state and clients of the peer.'),
    knownFolder,
  ).action(status)
}

async function status(options: PlaceOptions): Promise<void> {
  const { peer, kind, end } = await openPeer(options, stopSignal())
  if (kind !== 'running') {
    const folder = options.data ?? defaultFolder()
    note(
      `no peer runs in ${folder}: start one with \`grapevine up\`. The output below describes this command's temporary peer`,
    )
  }
  try {
    const state = await peer.status()
    if (options.json) return await writeJson(state)
    const { bytes, addresses, linkAddresses = [] } = state
    const rows = [
      ['id', state.id],
      ...(state.name === undefined ? [] : [['name', state.name]]),
      ['version', state.version],
      ...addresses.map((address) => ['address', address]),
      ...linkAddresses.map((address) => ['accepts links', address]),
      ['data', state.data ?? 'in memory only'],
      ['mesh', state.mesh],
      ['state', state.state],
      ['running for', agoText(state.since)],
      ['peers known', String(state.peersKnown)],
      ['friends', String(state.friends)],
      ['topics', String(state.topics)],
      ['sent', byteText(bytes.sent)],
      ['received', byteText(bytes.received)],
      ['stored', byteText(bytes.stored)],
      ...state.troubles.flatMap((trouble) =>
        trouble.type === 'limit-reached' ? [['limit reached', trouble.reason]] : [],
      ),
    ]
    await write(table(['PEER', ''], rows))
    if (state.serves !== undefined) await write(servedText(state.serves))
  } finally {
    await end()
  }
}

function servedText(serves: readonly ServedProtocol[]): string {
  const served = serves.map(({ protocol, endpoint, connections }) => [protocol, endpoint, String(connections)])
  const clients = serves.flatMap(({ protocol, clients }) =>
    clients.map((client) => [
      client.name,
      client.address,
      client.user ?? '-',
      protocol,
      String(client.connections),
      agoText(client.since),
      client.requestsPerSecond.toFixed(1),
      `${client.lastAction}, ${agoText(client.lastAt)} ago`,
      String(client.waiting),
      String(client.inFlight),
    ]),
  )
  const heads = [
    'CLIENT',
    'ADDRESS',
    'USER',
    'USES',
    'CONNECTIONS',
    'SINCE',
    'REQUESTS/S',
    'LAST',
    'WAITING',
    'IN FLIGHT',
  ]
  const list = clients.length === 0 ? '' : `\n${table(heads, clients)}`
  return `\n${table(['SERVES', 'AT', 'CONNECTIONS'], served)}${list}`
}
