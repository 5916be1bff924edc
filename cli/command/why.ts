import type { Command } from 'commander'
import { GrapevineError, parseRecordId, type RecordSight } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { knownFolder } from '../options/argument.ts'
import { addPlaceOptions } from '../options/shared-options.ts'
import { paint, peerText, table, write, writeJson } from '../output.ts'
import { spreadText } from '../print/spread.ts'

export function addWhy(program: Command): void {
  addPlaceOptions(
    program
      .command('why')
      .description('Trace a record. Shows the tree along which it spread, and its state in each consumer group.'),
    knownFolder,
  )
    .argument('<id>', 'the id of the record, as `sub --json` prints it: FEED/INDEX')
    .action(why)
}

async function why(id: string, options: PlaceOptions): Promise<void> {
  // Fails on a malformed id before it looks for peers.
  parseRecordId(id)
  await withPeer(options, async ({ peer }) => {
    if (options.json) return writeJson(await peer.why(id))
    // The members include absent peers, and the mesh includes guests.
    const [sights, members, mesh] = await Promise.all([peer.why(id), peer.peers(), peer.mesh()])
    if (!isAny(sights)) {
      const message = `none of the reachable peers knows the record ${id}`
      throw new GrapevineError('ApiFailed', message, { status: 404 })
    }
    const names = new Map<string, string>([...members, ...mesh].map((each) => [each.id, peerText(each)]))
    await write(textOf(id, sights, (each) => names.get(each) ?? peerText({ id: each })))
  })
}

function textOf(
  id: string,
  sights: readonly [RecordSight, ...RecordSight[]],
  nameOf: (peer: string) => string,
): string {
  const [{ topic, publisher }] = sights
  const published = sights.find(({ time }) => time !== undefined)?.time
  const head = `${paint('bold', id)} on ${topic}, published by ${nameOf(publisher)}${published === undefined ? '' : ` at ${new Date(published).toISOString()}`}`
  // Peers may have different views of a group. The most advanced view of each group is shown.
  const groups = new Map<string, RecordSight['groups'][number]>()
  for (const { groups: some } of sights)
    for (const standing of some) {
      const known = groups.get(standing.group)
      if (known === undefined || (!known.done && (standing.done || standing.attempts > known.attempts)))
        groups.set(standing.group, standing)
    }
  const work = [...groups.values()].map(({ group, holder, attempts, done }) => [
    group === '_queue' ? 'the queue' : group,
    holder === undefined ? '-' : nameOf(holder),
    done ? 'acknowledged' : attempts === 0 ? 'not delivered yet' : `delivery ${attempts} is not acknowledged`,
  ])
  const parts = [`${head}\n`, spreadText(sights, nameOf)]
  if (work.length > 0) parts.push(table(['GROUP', 'HOLDER', 'WORK'], work))
  return parts.join('\n')
}

function isAny<T>(list: readonly T[]): list is readonly [T, ...T[]] {
  return list.length > 0
}
