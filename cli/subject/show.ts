/** The verbs of `grapevine subject` that print something. */
import type { SubjectValue } from '../../node/index.ts'
import { type PlaceOptions, withPeer } from '../connect/open.ts'
import { argumentOf } from '../input/text.ts'
import { escaped, newline, note, table, tellIfUnexpected, write, writeJson } from '../output.ts'
import { jsonValue } from '../print/json-line.ts'
import { stopSignal } from '../process/stop.ts'

function print(
  { subject, value, headers, time }: SubjectValue<Uint8Array>,
  { json }: PlaceOptions,
  more = {},
): Promise<void> {
  if (!json) return write(Buffer.concat([Buffer.from(`${escaped(subject)} `), value, newline]))
  return write(`${JSON.stringify({ subject, time, headers, ...more }).slice(0, -1)},"value":${jsonValue(value)}}\n`)
}

export async function subscribe(
  filter: string,
  options: PlaceOptions & { name?: string; retained?: boolean; where?: string; count?: number },
): Promise<void> {
  const { name, retained, where, count = Number.POSITIVE_INFINITY } = options
  const read: Parameters<typeof withPeer<void>>[1] = async ({ peer }, signal) => {
    const subjects = peer.subjects<Uint8Array>({ codec: 'bytes' })
    const subscription = subjects.subscribe(argumentOf(filter), { name, retained, where, signal })
    await subscription.ready
    note(`subscribed to ${filter}`)
    let printed = 0
    for await (const message of subscription) {
      await print(message, options, { isRetained: message.isRetained })
      const acked = message.ack()
      // An acknowledgement that fails only causes a redelivery, so the next message need not wait for it.
      if (++printed < count) acked.catch(tellIfUnexpected)
      else return await acked
    }
  }
  await withPeer(options, read, stopSignal(), true)
}

export async function retained(filter: string, options: PlaceOptions & { max?: number }): Promise<void> {
  const { max } = options
  const values = await withPeer(options, ({ peer }) =>
    peer.subjects<Uint8Array>({ codec: 'bytes' }).retained(argumentOf(filter), { max }),
  )
  for (const value of values) await print(value, options)
}

export async function subscribers(options: PlaceOptions): Promise<void> {
  const all = await withPeer(options, ({ peer }) => peer.subjects().subscribers())
  if (options.json) return writeJson(all)
  const rows = all.map(({ name, peer, inFlight, filters }) => [
    name,
    peer ?? 'offline',
    String(inFlight),
    filters.join(' '),
  ])
  await write(table(['SUBSCRIBER', 'PEER', 'IN FLIGHT', 'FILTERS'], rows))
}

export async function bindings(options: PlaceOptions): Promise<void> {
  const [toQueues, toLogs] = await withPeer(options, ({ peer }) =>
    Promise.all([peer.subjects().bindings(), peer.subjects().logBindings()]),
  )
  if (options.json) return writeJson([...toQueues, ...toLogs])
  const rows = toQueues.map(({ filter, queue, where }) => [filter, queue, where ?? '-'])
  const logRows = toLogs.map(({ filter, log, where }) => [filter, log, where ?? '-'])
  if (rows.length > 0 || logRows.length === 0) await write(table(['FILTER', 'QUEUE', 'WHERE'], rows))
  if (logRows.length > 0) await write(table(['FILTER', 'LOG', 'WHERE'], logRows))
}
