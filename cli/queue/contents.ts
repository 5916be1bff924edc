/** `grapevine queue browse`, `purge` and `redrive`. */
import { type BrowseOptions, GrapevineError, type Peer } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { reportRedriven } from '../group/records.ts'
import { canAsk, mayLose } from '../input/confirm.ts'
import { notFound } from '../noun/existing.ts'
import { commandText, countOf, newline, note, write, writeJson } from '../output.ts'
import { jsonLine } from '../print/json-line.ts'
import type { PrintOptions } from '../sub/options.ts'
import { findsQueue, openQueue, withExistingQueue } from './open.ts'

export async function browse(name: string, options: PlaceOptions & BrowseOptions & PrintOptions): Promise<void> {
  await withExistingQueue(name, options, async (queue) => {
    const { max, where, json, format } = options
    for (const message of await queue.browse({ max, where }))
      await write(json ? jsonLine(message) : (format?.(message) ?? Buffer.concat([message.value, newline])))
  })
}

export async function purge(
  name: string,
  options: PlaceOptions & { keepInFlight?: boolean; yes?: boolean },
): Promise<void> {
  const { keepInFlight, yes } = options
  const question = { verb: 'purge', object: 'the queue', declined: 'nothing was removed' }
  await withPeer(options, async ({ peer }, stop) => {
    if (!(await findsQueue(peer, name, stop))) {
      if (!(await peer.topics()).some((topic) => topic.name === name)) throw notFound('queue', name)
      const sentence = `${name} is a topic, not a queue, so nothing was removed. To use it as a queue, run ${commandText('queue create', [name])} first`
      throw new GrapevineError('InvalidOption', sentence, { option: 'queue' })
    }
    const queue = await openQueue(peer, name)
    if (!yes && canAsk()) {
      const { records, inFlight } = await queue.stats()
      const count = keepInFlight ? records - inFlight : records
      const reasons = count === 0 ? [] : [`this removes ${countOf(count, 'message')} from queue ${name}`]
      if (!(await mayLose({ reasons, yes, stop }, question))) return
    }
    const removed = await queue.purge({ ...(keepInFlight && { keepInFlight }) })
    if (options.json) await writeJson({ removed })
    else note(`removed ${countOf(removed, 'message')}`)
  })
}

export async function redrive(name: string, options: PlaceOptions & { max?: number; to?: string }): Promise<void> {
  const { max, to, json } = options
  const redriven = await withPeer(options, async ({ peer }, stop) => {
    if (!(await findsQueue(peer, name, stop))) throw await nothingToRedrive(peer, name)
    return (await openQueue(peer, name)).redrive({ max, to })
  })
  await reportRedriven(redriven, json)
}

async function nothingToRedrive(peer: Peer, name: string): Promise<GrapevineError> {
  const [group] = await peer.groups(name)
  if (group === undefined) return notFound('queue', name)
  const sentence = `${name} is a topic with groups, not a queue: use ${commandText('group redrive', [name, group.name])} to resend a group's dead letters`
  return new GrapevineError('InvalidOption', sentence, { option: 'queue' })
}
