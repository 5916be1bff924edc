import type { Command } from 'commander'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { agoText, note, table, write, writeJson } from '../output.ts'

export function addFriends(program: Command): void {
  addPlaceOptions(
    program.command('friends').description('List the peers that this peer is directly connected to.'),
    knownFolder,
  ).action(friends)
}

async function friends(options: PlaceOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const list = await peer.friends()
    if (options.json) return writeJson(list)
    const rows = list.map(({ id, name, rttMs, since, sharedTopics, direction, addresses, relay }) => [
      id,
      rttMs === undefined ? '-' : `${rttMs.toFixed(1)} ms`,
      agoText(since),
      String(sharedTopics),
      direction,
      addresses[0] ?? '-',
      name ?? '-',
      relay === undefined ? 'direct' : 'relayed',
    ])
    await write(table(['FRIEND', 'RTT', 'FOR', 'SHARED TOPICS', 'DIRECTION', 'ADDRESS', 'NAME', 'ROUTE'], rows))
    const nameOf = (peer: string) => list.find(({ id }) => id === peer)?.name ?? peer
    for (const { id, relay, whyRelayed } of list)
      if (relay !== undefined) note(`The connection to ${nameOf(id)} is relayed by ${nameOf(relay)}: ${whyRelayed}.`)
    const { reachability, joins } = await peer.status()
    if (list.length === 0)
      for (const { address, failure } of joins) if (failure !== undefined) note(`Cannot join ${address}: ${failure}.`)
    for (const { id, name, reason } of reachability?.unreached ?? []) note(`Cannot reach ${name ?? id}: ${reason}.`)
  })
}
