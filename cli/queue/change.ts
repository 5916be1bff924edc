/** `grapevine queue create`, `set`, `pause`, `resume` and `delete`. */

import type { QueueRulesChange } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { mayDelete } from '../input/confirm.ts'
import { noteCreated, reportDeleted, requireSameSettings } from '../noun/existing.ts'
import { countOf, note, table, write, writeJson } from '../output.ts'
import { type ByteQueue, openQueue, type QueueCommandOptions, warnOfTopic, withExistingQueue } from './open.ts'
import { settingRows, settingsIn, settingsOf } from './settings.ts'

type DeleteOptions = PlaceOptions & { yes?: boolean }

/** A call without a change only reads. This change asks for nothing but a default, and so only creates the queue. */
const creation: QueueRulesChange = { paused: null }

/** The defaults that a queue does not report. */
const unset = { maxLength: 0, maxBytes: 0, overflow: 'drop-head' }

export async function create(name: string, options: QueueCommandOptions): Promise<void> {
  await withPeer(options, async ({ peer }) => {
    const asked = settingsIn(options)
    const isNew = !(await peer.queues()).some((queue) => queue.name === name)
    const queue = await openQueue(peer, name)
    if (isNew) await warnOfTopic(peer, name)
    if (isNew) await queue.configure({ ...creation, ...asked })
    const settings = await settingsOf(queue)
    if (!isNew) requireSameSettings('queue', name, asked, { ...unset, ...settings })
    if (options.json) await writeJson({ name, ...settings })
    else noteCreated('queue', name, isNew)
  })
}

export async function set(name: string, options: QueueCommandOptions): Promise<void> {
  const settings = await withPeer(options, async ({ peer }) => {
    const queue = await openQueue(peer, name)
    const asked = settingsIn(options)
    if (Object.keys(asked).length > 0) await queue.configure(asked)
    else if (!(await queue.configure()).paused) await queue.configure(creation)
    return settingsOf(queue)
  })
  await (options.json ? writeJson(settings) : write(table(['QUEUE', name], settingRows(settings))))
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
