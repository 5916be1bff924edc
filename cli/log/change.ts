/** `grapevine log create`, `set`, `trim`, `terminate` and `delete`. */
import { GrapevineError, type LogSettings } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete, mayLose } from '../input/confirm.ts'
import { noteCreated, reportDeleted, requireSameSettings } from '../noun/existing.ts'
import { changeOf, type KeepingOptions, keepingRows } from '../options/keeping.ts'
import { countOf, note, table, write, writeJson } from '../output.ts'
import { type BacklogOptions, backlogChangeOf, backlogRows } from './backlog.ts'
import { removeGroup } from './group.ts'

type CreateOptions = PlaceOptions & KeepingOptions & BacklogOptions & Partial<LogSettings>

export async function create(name: string, options: CreateOptions): Promise<void> {
  const { partitions, replicas, keyHash } = options
  // Commander sets `keyIndex` to true unless --no-key-index is given. That default must not conflict with an
  // existing log.
  const keyIndex = options.keyIndex ? undefined : options.keyIndex
  await withPeer(options, async ({ peer, kind }) => {
    if (kind !== 'running') {
      const sentence = 'no peer runs here, and only a running peer can create a log: start one with `grapevine up`'
      throw new GrapevineError('ApiFailed', sentence, { status: 0 })
    }
    const find = async () => (await peer.logs()).find((log) => log.name === name)
    const isNew = (await find()) === undefined
    const log = peer.log(name, { partitions, replicas, keyHash, keyIndex })
    await log.create()
    const settings = await log.settings()
    const change = { ...changeOf(options), ...backlogChangeOf(options, settings) }
    const asked = flat(change)
    if (!isNew) requireSameSettings('log', name, asked, flat(settings))
    else if (Object.keys(asked).length > 0) await log.configure(change)
    if (options.json) await writeJson(await find())
    else noteCreated('log', name, isNew)
  })
}

/** Names each nested setting by its path. */
function flat(settings: object, prefix = ''): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(settings).flatMap(([name, value]) =>
      value instanceof Object ? Object.entries(flat(value, `${prefix}${name}.`)) : [[prefix + name, value]],
    ),
  )
}

export async function set(
  name: string,
  options: PlaceOptions & KeepingOptions & BacklogOptions & { partitions?: number },
): Promise<void> {
  const { partitions } = options
  const settings = await withPeer(options, async ({ peer }) => {
    const log = peer.log(name)
    // Partitions cannot be removed again, so add them only after the other settings were accepted.
    const changed = await log.configure({ ...changeOf(options), ...backlogChangeOf(options, await log.settings()) })
    if (partitions !== undefined) await log.grow(partitions)
    return changed
  })
  if (options.json) return writeJson({ ...settings, partitions })
  const grown = partitions === undefined ? [] : [['partitions', String(partitions)]]
  await write(table(['LOG', name], [...grown, ...keepingRows(settings), ...backlogRows(settings)]))
}

export async function terminate(name: string, options: PlaceOptions & { yes?: boolean }): Promise<void> {
  await withPeer(options, async ({ peer }, stop) => {
    const log = peer.log(name)
    await log.settings()
    const reasons = [`log ${name} will never accept a record again`]
    const question = { verb: 'terminate it', object: 'on all peers', declined: 'nothing was changed' }
    if (!(await mayLose({ reasons, yes: options.yes, stop }, question))) return
    const { ends } = await log.terminate()
    if (options.json) await writeJson({ log: name, ends })
    else note(`terminated log ${name}`)
  })
}

interface TrimOptions extends PlaceOptions {
  before: number
  partition?: number
  yes?: boolean
}

export async function trim(name: string, options: TrimOptions): Promise<void> {
  const { before, partition = 0 } = options
  await withPeer(options, async ({ peer }, stop) => {
    const log = peer.log(name)
    const { partitions } = await log.status()
    if (options.partition === undefined && partitions > 1) {
      const sentence = `log ${name} has ${partitions} partitions, each with its own offsets: choose one with --partition`
      throw new GrapevineError('InvalidOption', sentence, { option: 'partition' })
    }
    const records = `the records before offset ${before} in partition ${partition} of log ${name}`
    const reasons = before === 0 ? [] : [`${records} cannot be read again after they are removed`]
    const question = { verb: 'remove them', object: 'on all peers', declined: 'nothing was removed' }
    if (!(await mayLose({ reasons, yes: options.yes, stop }, question))) return
    await log.trim({ partition, before })
    if (options.json) await writeJson({ log: name, partition, before })
    else note(`removed ${records}`)
  })
}

export async function remove(name: string, options: PlaceOptions & { group?: string; yes?: boolean }): Promise<void> {
  if (options.group !== undefined) return removeGroup(name, options.group, options)
  await withPeer(options, async ({ peer }, stop) => {
    const log = peer.log(name)
    const records = (await log.status()).state.reduce((sum, { end }) => sum + end, 0)
    const reasons = records === 0 ? [] : [`log ${name} has ${countOf(records, 'record')}`]
    if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
    await log.delete()
    await reportDeleted('log', name, options.json)
  })
}
