/** The flows that leave this cluster over one connection. Each channel has a forwarder. */
import { Serial, Wakeup } from '../../base/async.ts'
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import { Compressor } from '../../base/wire/compress.ts'
import { WireError } from '../../base/wire/error.ts'
import { preparing } from '../../messaging/forward/destination.ts'
import { type Destination, FlowBlocked, Forwarder, type Outcome } from '../../messaging/forward/forwarder.ts'
import { encodeParcels, type Parcel, sizeOf } from '../../messaging/forward/parcel.ts'
import type { LinkConnection } from './connection.ts'
import { type Border, Crossing } from './crossing.ts'
import type { LinkParts } from './destinations.ts'
import { type Channel, channelsOf, filterCovers } from './flows.ts'
import type { ChannelReport, FrameOf } from './frames.ts'
import { layoutOf } from './layout.ts'
import { SchemaSender } from './schemas.ts'
import { openSource, storedOf } from './sources.ts'

export interface Passage extends Border {
  readonly parts: LinkParts
  readonly connection: LinkConnection
  readonly namespace: string
  /** Resolves when this many bytes may pass. */
  pace?(direction: 'sent' | 'received', bytes: number): Promise<void> | undefined
}

interface Running {
  readonly channel: Channel
  readonly forwarder: Forwarder
  readonly stop: AbortController
}

/** The room for the JSON of a batch's frame. */
const batchHeadBytesMax = 4_096

export class Outbound {
  /** Wakes when a flow has work or a failure, when the flows change, and at the end. */
  readonly activity: Wakeup = new Wakeup()
  readonly #passage: Passage
  /** Returns the flows that the registry has now, which can be newer than those of the running channels. */
  readonly #current: () => readonly string[]
  readonly #running = new Map<string, Running>()
  readonly #ending = new Set<Promise<void>>()
  /** The unanswered batches, by `RUN/NUMBER`. */
  readonly #awaited = new Map<string, PromiseWithResolvers<Outcome> & { count: number }>()
  #runs = 0

  constructor(passage: Passage, current: () => readonly string[]) {
    this.#passage = passage
    this.#current = current
  }

  get isExpecting(): boolean {
    return this.#awaited.size > 0
  }

  get isIdle(): boolean {
    return this.#running.values().every(({ forwarder }) => forwarder.isIdle)
  }

  problems(): ChannelReport[] {
    const all = Array.from(this.#running, ([channel, { forwarder }]) => ({ channel, problem: forwarder.problem }))
    return all.filter(({ problem }) => problem !== undefined)
  }

  set(flows: readonly string[]): void {
    const wanted = channelsOf(flows)
    for (const [id, { channel, stop }] of this.#running) {
      if (String(wanted.get(id)?.names) === String(channel.names)) continue
      stop.abort()
      this.#running.delete(id)
    }
    for (const [id, channel] of wanted) if (!this.#running.has(id)) this.#start(channel)
    this.activity.wake()
  }

  onStored({ run, number, count, refused, problem }: FrameOf<'stored'>): void {
    const awaited = this.#awaited.get(`${run}/${number}`)
    if (awaited === undefined) {
      this.#passage.connection.countChatter()
      return
    }
    if (count > awaited.count || refused?.some(([at]) => at >= count))
      throw new WireError('a confirmation is malformed')
    this.#awaited.delete(`${run}/${number}`)
    awaited.resolve({ count, refused, problem })
  }

  /** Resolves when the sources have their messages back. */
  async close(): Promise<void> {
    this.set([])
    for (const { reject } of this.#awaited.values()) reject(new FlowBlocked('the connection has ended'))
    this.#awaited.clear()
    await Promise.all(this.#ending)
  }

  #start(channel: Channel): void {
    const { parts, link, namespace } = this.#passage
    const wanted = () => channelsOf(this.#current()).get(channel.id)?.names ?? []
    const forwarder = new Forwarder({
      clock: parts.steady,
      openSource: (run) => openSource(parts, { link, namespace, channel }, wanted, run),
      openDestination: () => this.#destinationOf(channel),
      onBusy: () => this.activity.wake(),
    })
    const stop = new AbortController()
    const ended: Promise<void> = forwarder.run(stop.signal).finally(() => this.#ending.delete(ended))
    this.#ending.add(ended)
    this.#running.set(channel.id, { channel, forwarder, stop })
  }

  #destinationOf(channel: Channel): Destination {
    const { parts, connection, pace, link, namespace } = this.#passage
    const end = { link, namespace, channel }
    const schemas = new SchemaSender(parts, end)
    const [crossing, compressor, turns] = [new Crossing(this.#passage, channel), new Compressor(), new Serial()]
    const [run, filters] = [this.#runs++, channel.kind === 'subject' ? channel.names : undefined]
    let [next, hasFailed] = [0, false]
    const prepare = (parcel: Parcel) => {
      if (filters?.some((filter) => filterCovers(filter, parcel.key as string)) === false) return undefined
      requireFits(parcel)
      return crossing.outgoing(parcel, parts.clock.now())
    }
    const send = async (parcels: readonly Parcel[]) => {
      // A batch that is not sent leaves a gap in the numbers, after which the other side stores nothing.
      const number = next++
      const encoded = encodeParcels(await schemas.mark(parcels))
      if (encoded.length > limits.meshLinkFrameBytesMax - batchHeadBytesMax)
        throw new FlowBlocked('a message and its schemas are too large for a link')
      const { body, compression } = compressor.compress(encoded)
      await pace?.('sent', body.length)
      await parts.view.fresh()
      if (hasFailed || connection.isEnded) throw new FlowBlocked('the connection has ended')
      const awaited = { ...Promise.withResolvers<Outcome>(), count: parcels.length }
      this.#awaited.set(`${run}/${number}`, awaited)
      const layout = number === 0 ? layoutOf(parts, channel.kind, storedOf(end)) : undefined
      const isDeflated = compression !== 'none'
      connection.send({ type: 'batch', channel: channel.id, run, number, isDeflated, layout }, body)
      return awaited
    }
    return preparing(prepare, async (parcels) => {
      const outcome = await (await turns.run(() => send(parcels))).promise
      hasFailed ||= outcome.count < parcels.length
      return outcome
    })
  }
}

function requireFits(parcel: Parcel): void {
  const limitBytes = limits.meshLinkFrameBytesMax - limits.meshLinkControlBytesMax
  // JSON needs up to six bytes for a character.
  if (6 * sizeOf(parcel) - 5 * parcel.value.length <= limitBytes) return
  const { length: bytes } = encodeParcels([parcel])
  if (bytes > limitBytes)
    throw new GrapevineError('RecordTooLarge', 'the message is too large for a link', { bytes, limitBytes })
}
