/** The verbs of `grapevine log` that act on a consumer group. */
import type { LogGroupStatus, Peer, StartPosition } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { stoppedConsumers } from '../group/find.ts'
import { reportRedriven } from '../group/records.ts'
import { mayDelete } from '../input/confirm.ts'
import { notFound } from '../noun/existing.ts'
import { countOf, newline, note, table, write, writeJson } from '../output.ts'
import { jsonLine } from '../print/json-line.ts'

export async function seek(
  log: string,
  group: string,
  to: StartPosition,
  options: PlaceOptions & { partition?: number },
): Promise<void> {
  const { partition, json } = options
  await withPeer(options, ({ peer }) => peer.log(log).group(group).seek(to, { partition }))
  if (json) await writeJson({ log, group, to, partition })
  else note(`group ${group} on log ${log} continues from ${to instanceof Date ? to.toISOString() : to}`)
}

export interface DeadOptions extends PlaceOptions {
  max?: number
  deadLetter?: string
}

export async function dead(log: string, name: string, options: DeadOptions): Promise<void> {
  const { max, json } = options
  await withPeer(options, async ({ peer }) => {
    const letters = await (await knownGroup(peer, log, name, options)).deadLetters({ max })
    for (const letter of letters) await write(json ? jsonLine(letter) : Buffer.concat([letter.value, newline]))
    if (letters.length === 0) note(`group ${name} on log ${log} has no dead letters`)
  })
}

export async function redrive(log: string, name: string, options: DeadOptions): Promise<void> {
  const { max, json } = options
  const redriven = await withPeer(options, async ({ peer }) =>
    (await knownGroup(peer, log, name, options)).redrive({ max }),
  )
  await reportRedriven(redriven, json)
}

/** Throws `InvalidOption` if there is no group of this name. */
async function knownGroup(peer: Peer, log: string, name: string, { deadLetter }: DeadOptions) {
  const handle = peer.log<Uint8Array>(log, { codec: 'bytes' })
  if ((await handle.status()).groups.includes(name)) return handle.group(name, { deadLetter })
  throw notFound('group', `${name} on log ${log}`)
}

export async function removeGroup(log: string, name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  const isDeleted = await withPeer(options, async ({ peer }, stop) => {
    const group = peer.log(log).group(name)
    const stopped = stoppedConsumers(name, (await group.status()).members)
    const reasons = stopped === 0 ? [] : [`group ${name} has ${countOf(stopped, 'consumer')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return false
    await group.delete()
    return true
  })
  if (!isDeleted) return
  if (options.json) await writeJson({ log, deleted: name })
  else note(`deleted group ${name} on log ${log}`)
}

export function partitionTable({ partitions }: LogGroupStatus, nameOf: (id: string) => string): string {
  const rows = partitions.map(({ partition, holder, next, end, lag, missed, hasNoCommit }) => [
    String(partition),
    holder === undefined ? '-' : nameOf(holder),
    hasNoCommit ? 'no commit' : String(next ?? '-'),
    String(end),
    String(lag),
    String(missed),
  ])
  return table(['PARTITION', 'HOLDER', 'NEXT', 'RECORDS', 'LAG', 'MISSED'], rows)
}
