/** `grapevine queue create`, `set`, `pause`, `resume`, `migrate` and `delete`. */

import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, reportDeleted, requireSameSettings } from '../noun/existing.ts'
import { countOf, note, table, write, writeJson } from '../output.ts'
import {
  type ByteQueue,
  openQueue,
  optionsOf,
  type QueueCommandOptions,
  unsetSettings,
  withExistingQueue,
  withQueue,
} from './open.ts'
import { changeRules, type RuleOptions, rulesChangeOf } from './rules.ts'
import { settingRows } from './settings.ts'

type DeleteOptions = PlaceOptions & { yes?: boolean }

export async function create(name: string, options: QueueCommandOptions & RuleOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const asked = optionsOf(options)
    const isNew = !(await peer.queues()).some((queue) => queue.name === name)
    const settings = await applyRules(await openQueue(peer, name, isNew ? asked : {}), isNew ? options : {})
    const has = { engine: 'classic', ...unsetSettings, ...settings, fifo: settings.type === 'key-shared' }
    if (!isNew) requireSameSettings('queue', name, { ...asked, ...rulesChangeOf(options) }, has)
    if (options.json) await writeJson({ name, ...settings })
    else noteCreated('queue', name, isNew)
  })
}

export async function set(name: string, options: QueueCommandOptions & RuleOptions): Promise<void> {
  const settings = await withQueue(name, options, (queue) => applyRules(queue, options), { creates: true })
  await (options.json ? writeJson(settings) : write(table(['QUEUE', name], settingRows(settings))))
}

/** Resolves with the settings and the rules that the queue has afterwards. */
async function applyRules(queue: ByteQueue, options: RuleOptions) {
  const rules = await changeRules(queue, options)
  return { ...(await queue.stats()).settings, ...rules }
}

export function pause(name: string, options: PlaceOptions): Promise<void> {
  return setPaused(name, true, options)
}

export function resume(name: string, options: PlaceOptions): Promise<void> {
  return setPaused(name, false, options)
}

async function setPaused(name: string, paused: boolean, options: PlaceOptions): Promise<void> {
  await withExistingQueue(name, options, (queue) => queue.configure({ paused }))
  if (options.json) await writeJson({ name, paused })
  else note(`queue ${name} ${paused ? 'is paused' : 'delivers again'}`)
}

export function migrate(name: string, options: PlaceOptions): Promise<void> {
  return withExistingQueue(name, options, async (queue, _, stop) => {
    const onProgress = (moved: number) => {
      stop.throwIfAborted()
      if (!options.json) note(`the log of queue ${name} has ${countOf(moved, 'message')}`)
    }
    await queue.migrate({ onProgress })
    if (options.json) await writeJson({ name, engine: 'log' })
    else note(`queue ${name} is on a log`)
  })
}

export function deleteExisting(name: string, options: DeleteOptions): Promise<void> {
  return withExistingQueue(name, options, (queue, _, stop) => confirmAndDelete(queue, options, stop))
}

async function confirmAndDelete(queue: ByteQueue, options: DeleteOptions, stop: AbortSignal): Promise<void> {
  const { name } = queue
  const { records, inFlight } = await queue.stats()
  const reasons = records === 0 ? [] : [`queue ${name} has ${countOf(records, 'message')}, ${inFlight} in flight`]
  if (!(await mayDelete({ reasons, yes: options.yes, stop }))) return
  await queue.delete()
  await reportDeleted('queue', name, options.json)
}
