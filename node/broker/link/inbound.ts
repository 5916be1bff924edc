/** The flows that enter this cluster over one connection. Every batch is checked against the link's present flows. */
import { Wakeup } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import { WireError } from '../../base/wire/error.ts'
import { Trail } from '../../messaging/forward/born-positions.ts'
import { inOrder, preparing } from '../../messaging/forward/destination.ts'
import { type Destination, FlowBlocked, type Outcome } from '../../messaging/forward/forwarder.ts'
import { decodeParcels, sizeOf } from '../../messaging/forward/parcel.ts'
import { Crossing } from './crossing.ts'
import { store } from './destinations.ts'
import { type Channel, channelsOf } from './flows.ts'
import { expanded, type Frame, type FrameOf } from './frames.ts'
import type { Layout } from './layout.ts'
import type { Outbound, Passage } from './outbound.ts'
import { SchemaReceiver } from './schemas.ts'

interface Run {
  readonly run: number
  readonly destination: Destination
  next: number
}

const refusedCharsMax = 40
/** The first refusals of a batch say more, for the dead letters. */
const longReasonsMax = 4
const longReasonCharsMax = 300

export class Inbound {
  readonly #passage: Passage
  readonly #runs = new Map<string, Run>()
  readonly #room = new Wakeup()
  #channels = new Map<string, Channel>()
  #pending = { count: 0, bytes: 0 }

  constructor(passage: Passage) {
    this.#passage = passage
  }

  set(flows: readonly string[]): void {
    this.#channels = channelsOf(flows)
    for (const id of this.#runs.keys()) if (!this.#channels.has(id)) this.#runs.delete(id)
  }

  /** Returns a promise if reading must pause. Throws `WireError`. */
  onBatch(frame: FrameOf<'batch'>, payload: Buffer): Promise<void> | undefined {
    const { connection, pace, parts } = this.#passage
    const { channel: id, run, number } = frame
    const answer = ({ count, refused, problem }: Outcome) => {
      const short = refused?.map(([at, reason], place): [number, string] => [
        at,
        reason.slice(0, place < longReasonsMax ? longReasonCharsMax : refusedCharsMax),
      ])
      connection.send({ type: 'stored', channel: id, run, number, count, refused: short, problem })
    }
    const channel = this.#channels.get(id)
    if (channel !== undefined && number === 0)
      this.#runs.set(id, { run, next: 0, destination: this.#destinationOf(channel, frame.layout) })
    const current = this.#runs.get(id)
    if (current?.run !== run || current.next !== number) {
      connection.countChatter()
      return void answer({ count: 0, problem: channel ? 'an earlier batch is missing' : 'the link has no such flow' })
    }
    current.next++
    const bytes = expanded(frame, payload)
    const parcels = decodeParcels(bytes)
    const size = Math.max(
      bytes.length,
      parcels.reduce((sum, parcel) => sum + sizeOf(parcel), 0),
    )
    const add = (sign: number) => {
      this.#pending.count += sign
      this.#pending.bytes += sign * size
      this.#room.wake()
    }
    add(1)
    const paced = pace?.('received', payload.length)
    Promise.all([current.destination(parcels), paced])
      .then(([outcome]) => answer(outcome))
      .catch(parts.clock.tasks.reporting('store the messages of a link'))
      .finally(() => add(-1))
    return this.#isFull ? this.#hasRoom() : undefined
  }

  get #isFull(): boolean {
    return this.#pending.count >= limits.meshLinkPendingMax || this.#pending.bytes >= limits.meshLinkPendingBytesMax
  }

  async #hasRoom(): Promise<void> {
    while (this.#isFull) await this.#room.next()
  }

  #destinationOf(first: Channel, layout: Layout | undefined): Destination {
    const { parts, link, namespace, connection, mesh } = this.#passage
    const schemas = new SchemaReceiver(parts, { link, namespace, channel: first })
    const trail = new Trail()
    return inOrder(parts.steady, async (parcels) => {
      await parts.view.fresh()
      const channel = this.#channels.get(first.id)
      if (channel === undefined || connection.isEnded) throw new FlowBlocked('the link has no such flow')
      const renumbered = await schemas.renumber(parcels)
      const [crossing, now] = [new Crossing(this.#passage, channel), parts.clock.now()]
      return preparing(
        (parcel) => crossing.incoming(parcel, now),
        (kept) => store(parts, { link, namespace, channel, mesh, layout, trail }, kept),
      )(renumbered)
    })
  }
}

/** Passes the frames of messages to the two halves of a connection. */
export function onFlowFrame(
  frame: Frame,
  payload: Buffer,
  { inbound, outbound }: { inbound: Inbound; outbound: Outbound },
): Promise<void> | undefined {
  if (frame.type === 'batch') return inbound.onBatch(frame, payload)
  if (frame.type !== 'stored') throw new WireError(`the frame ${frame.type} is out of place`)
  outbound.onStored(frame)
  return undefined
}
