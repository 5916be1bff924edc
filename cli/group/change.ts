/** `grapevine group create`, `set` and `delete`. */
import { setTimeout as sleep } from 'node:timers/promises'
import { GrapevineError, type GroupOptions, type GroupPosition, limits, type Peer } from '../../node/index.ts'
import { withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, requireSameSettings } from '../noun/existing.ts'
import { countOf, note, table, write, writeJson } from '../output.ts'
import {
  findGroup,
  type GroupArguments,
  groupOptionsOf,
  isKafkaGroup,
  logGroupNames,
  stoppedConsumers,
  withGroup,
} from './find.ts'
import { settingRows } from './show.ts'

export async function create(source: string, name: string, options: GroupArguments & GroupOptions): Promise<void> {
  const { from, ...settings } = groupOptionsOf(options)
  await withPeer(options, async ({ peer }, stop) => {
    const isLog = async () => (await peer.logs()).some((log) => log.name === source)
    const kind = options.kind ?? ((await isLog()) ? 'log' : 'topic')
    if (kind === 'log' && Object.keys(settings).length > 0) throw noSharedSettings(source)
    const found = await findGroup(peer, source, name, kind)
    if (found?.kind === 'topic') requireSameSettings('group', `${name} on ${source}`, settings, found.summary.settings)
    if (found === undefined && kind === 'log') await createOnLog(peer, source, name, from, stop)
    // Opening a group writes its settings and start position for all peers, and delivers nothing.
    if (found === undefined && kind === 'topic') await peer.topic(source).group(name, groupOptionsOf(options)).status()
    if (options.json) await writeJson({ kind, [kind]: source, name })
    else noteCreated('group', `${name} on ${source}`, found === undefined)
  })
}

/**
 * A log lists a group once a member has joined it. So this function joins at the end of the log, leaves without
 * taking a record, and then moves the group to `from`.
 */
async function createOnLog(
  peer: Peer,
  log: string,
  name: string,
  from: GroupPosition | undefined,
  stop: AbortSignal,
): Promise<void> {
  const group = peer.log<Uint8Array>(log, { codec: 'bytes' }).group(name)
  // Rejects with `NoLog` or `NoMajority`, which a consumer only reports when it is asked for a record.
  const { partitions } = await group.status()
  if (isKafkaGroup(name)) {
    // Only Kafka clients can join this group, so create it by giving it offsets. The group may already have offsets,
    // because the status of a log omits Kafka's groups while their coordinator is slow to respond.
    if (partitions.every(({ next }) => next === undefined)) await group.seek(from ?? 'latest')
    return
  }
  const consumer = group.consume()[Symbol.asyncIterator]()
  try {
    const end = Date.now() + limits.confirmTimeoutMs
    while (!(await logGroupNames(peer, log)).includes(name)) {
      if (Date.now() > end) throw new Error(`the leader of log ${log} did not confirm the group ${name}: try again`)
      await sleep(50, undefined, { signal: stop })
    }
  } finally {
    await consumer.return?.()
    await group.drain()
  }
  if (from !== undefined && from !== 'latest') await group.seek(from)
}

export async function set(source: string, name: string, options: GroupArguments & GroupOptions): Promise<void> {
  const change = groupOptionsOf(options)
  const settings = await withGroup(source, name, options, async (group) => {
    if (group.kind === 'log') throw noSharedSettings(source)
    const { maxReceives, deadLetter, leaseMs } = group.summary.settings
    // A peer ignores a request that repeats its previous one. Requesting the current values first avoids that.
    const current = Object.entries({ maxReceives, deadLetter, leaseMs }).filter(([setting]) => setting in change)
    await group.open(Object.fromEntries(current)).status()
    return (await group.open(change).status()).settings
  })
  await (options.json ? writeJson(settings) : write(table(['GROUP', name], settingRows(settings))))
}

function noSharedSettings(log: string): GrapevineError<'InvalidOption'> {
  const sentence = `${log} is a log, and a group on a log has no shared settings: give --max-receives, --dead-letter and --lease-ms to each \`grapevine log consume\``
  return new GrapevineError('InvalidOption', sentence, { option: 'group' })
}

export async function remove(source: string, name: string, options: GroupArguments & { yes?: boolean }): Promise<void> {
  await withGroup(source, name, options, async (found, _, stop) => {
    const { members } = found.kind === 'topic' ? found.summary : await found.open().status()
    const stopped = stoppedConsumers(name, members)
    const reasons = stopped === 0 ? [] : [`group ${name} on ${source} has ${countOf(stopped, 'consumer')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    await found.open().delete()
    if (options.json) await writeJson({ [found.kind]: source, deleted: name })
    else note(`deleted group ${name} on ${source}`)
  })
}
