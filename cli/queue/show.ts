/** `grapevine queue list` and `grapevine queue show`. */
import type { Peer, QueueSummary } from '../../node/index.ts'
import { matchText } from '../exchange/show.ts'
import { type PlaceOptions, withPeer } from '../open.ts'
import { table, write, writeJson } from '../output.ts'
import { withExistingQueue } from './open.ts'
import { changeRules } from './rules.ts'
import { orderOf, settingRows } from './settings.ts'

export async function list(options: PlaceOptions): Promise<void> {
  const queues = await withPeer(options, ({ peer }) => peer.queues())
  await (options.json ? writeJson(queues) : write(queueTable(queues)))
}

export function queueTable(queues: readonly Omit<QueueSummary, 'members'>[]): string {
  const rows = queues.map(({ name, ready = '-', inFlight, delayed, dead = '-', settings }) =>
    [name, ready, inFlight, delayed, dead, orderOf(settings), `${settings.visibilityMs / 1_000} s`].map(String),
  )
  return table(['QUEUE', 'READY', 'IN FLIGHT', 'DELAYED', 'DEAD', 'ORDER', 'VISIBILITY'], rows)
}

export async function show(name: string, options: PlaceOptions): Promise<void> {
  await withExistingQueue(name, options, async (queue, { peer }) => {
    const [stats, rules, bindings] = [await queue.stats(), await changeRules(queue, {}), await bindingsOf(peer, name)]
    if (options.json) return writeJson({ ...stats, rules, bindings })
    const rows = [
      ['ready', String(stats.ready)],
      ['in flight', String(stats.inFlight)],
      ['delayed', String(stats.delayed)],
      ['dead', String(stats.dead)],
      ...settingRows({ ...stats.settings, ...rules }),
      ...bindings.map((binding) => [`bound to ${binding.exchange}`, matchText(binding) || '-']),
    ]
    await write(table(['QUEUE', name], rows))
  })
}

async function bindingsOf(peer: Peer, queue: string) {
  return (await peer.exchanges()).flatMap(({ name: exchange, bindings }) =>
    bindings.flatMap(({ to, name, ...binding }) => (to === 'queue' && name === queue ? { exchange, ...binding } : [])),
  )
}
