/** `grapevine queue browse`, `purge` and `redrive`. */
import { type BrowseOptions, GrapevineError, type Peer } from '../../node/index.ts'
import { withPeer } from '../connect/open.ts'
import { reportRedriven } from '../group/records.ts'
import { canAsk, mayLose } from '../input/confirm.ts'
import { discover, notFound } from '../noun/existing.ts'
import { commandText, countOf, newline, note, write, writeJson } from '../output.ts'
import { jsonLine } from '../print/json-line.ts'
import type { PrintOptions } from '../sub/options.ts'
import { type ByteQueue, isQueue, openQueue, type QueueCommandOptions, withQueue } from './open.ts'

export async function browse(name: string, options: QueueCommandOptions & BrowseOptions & PrintOptions): Promise<void> {
  await withQueue(name, options, async (queue) => {
    const { max, where, json, format } = options
    for (const message of await queue.browse({ max, where }))
      await write(json ? jsonLine(message) : (format?.(message) ?? Buffer.concat([message.value, newline])))
  })
}

export async function purge(
  name: string,
  options: QueueCommandOptions & { keepInFlight?: boolean; yes?: boolean },
): Promise<void> {
  const { keepInFlight, yes } = options
  const question = { verb: 'purge', object: 'the queue', declined: 'nothing was removed' }
  await withPeer(options, async ({ peer }, stop) => {
    // Check before opening the queue, because opening turns a topic into a queue.
    if (!(await discover(async () => (await isQueue(peer, name)) || undefined, stop))) {
      if (!(await peer.topics()).some((topic) => topic.name === name)) throw notFound('queue', name)
      const sentence = `${name} is a topic, not a queue, so nothing was removed. To use it as a queue, run ${commandText('queue create', [name])} first`
      throw new GrapevineError('InvalidOption', sentence, { option: 'queue' })
    }
    const queue = await openQueue(peer, name, {})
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

export async function redrive(
  name: string,
  options: QueueCommandOptions & { max?: number; to?: string },
): Promise<void> {
  const { max, to, json } = options
  const act = (queue: ByteQueue) => queue.redrive({ max, to })
  await reportRedriven(await withQueue(name, options, act, { check: refuseGroups }), json)
}

/** Opening a topic with groups as a queue would create that queue, and would not find the groups' dead letters. */
async function refuseGroups(peer: Peer, name: string): Promise<void> {
  const queues = await peer.queues()
  if (queues.some((queue) => queue.name === name)) return
  const [group] = await peer.groups(name)
  if (group === undefined) return
  const sentence = `${name} is a topic with groups, not a queue: use ${commandText('group redrive', [name, group.name])} to resend a group's dead letters`
  throw new GrapevineError('InvalidOption', sentence, { option: 'queue' })
}
