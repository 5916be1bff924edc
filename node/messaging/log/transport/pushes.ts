/**
 * Sends the batches of all logs that this peer leads to one follower. The follower's `held` messages are the credit: a
 * follower that is too far behind gets only heads, and fetches the bodies at its own pace.
 */
import type { Clock, Timer } from '../../../base/ports.ts'
import type { FeedId, TopicName } from '../../../base/types.ts'
import type { Batch } from '../../../base/wire/head.ts'
import { getOrAdd } from '../../../base/wire/maps.ts'
import type { FrameBytes, Link } from '../../../network/host/link.ts'
import { SendWindow } from '../../../network/sync/send-window.ts'
import type { ReplicaId } from '../consensus/replica-id.ts'
import { encodeBatchFrame } from './message.ts'

export interface Recipients {
  readonly all: readonly ReplicaId[]
  /** The replicas that get the batch at once, or undefined for all. The others wait up to `gatherMs` for more. */
  readonly first: readonly ReplicaId[] | undefined
  readonly gatherMs: number
}

export class Pushes {
  readonly #link: Pick<Link, 'send' | 'sendMany' | 'hasRoom'>
  readonly #clock: Pick<Clock, 'after' | 'now'>
  readonly #window = new SendWindow()
  readonly #gathered = new Map<TopicName, FrameBytes[]>()
  #due: { at: number; timer: Timer } | undefined

  constructor(link: Pick<Link, 'send' | 'sendMany' | 'hasRoom'>, clock: Pick<Clock, 'after' | 'now'>) {
    this.#link = link
    this.#clock = clock
  }

  /** Sends the batch within `waitMs`. `whole` is its frame, which all followers share. */
  push({ head, body }: Batch, whole: FrameBytes, waitMs: number): void {
    const { topic, seq } = head.fields
    const takesBody = this.#window.takesBody(head.feed, seq, body.length, this.#link.hasRoom)
    const frame = takesBody ? whole : encodeBatchFrame(head.bytes)
    if (waitMs > 0) {
      getOrAdd(this.#gathered, topic, () => []).push(frame)
      this.#sendWithin(waitMs)
      return
    }
    const earlier = this.#gathered.get(topic)
    if (earlier !== undefined) {
      this.#gathered.delete(topic)
      this.#link.sendMany(earlier)
    }
    this.#link.send(frame)
  }

  onHeld(feed: FeedId, seq: number): void {
    this.#window.onStored(feed, seq)
  }

  close(): void {
    this.#due?.timer.cancel()
    this.#gathered.clear()
  }

  #sendWithin(ms: number): void {
    const at = this.#clock.now() + ms
    if (this.#due !== undefined && this.#due.at <= at) return
    this.#due?.timer.cancel()
    this.#due = { at, timer: this.#clock.after(ms, () => this.#sendGathered()) }
  }

  #sendGathered(): void {
    this.#due = undefined
    for (const frames of this.#gathered.values()) this.#link.sendMany(frames)
    this.#gathered.clear()
  }
}
