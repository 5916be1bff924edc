/**
 * Sends our batches to one friend. Batches that are not urgent are sent together, so that the friend can store them in
 * one commit.
 */

import type { Clock, Timer } from '../../base/ports.ts'
import type { TopicName } from '../../base/types.ts'
import { getOrAdd } from '../../base/wire/maps.ts'
import type { FrameBytes, Link } from '../host/link.ts'

export class PushQueue {
  readonly #link: Pick<Link, 'sendMany'>
  readonly #clock: Pick<Clock, 'after'>
  readonly #waiting = new Map<TopicName, { frames: FrameBytes[]; timer: Timer }>()

  constructor(link: Pick<Link, 'sendMany'>, clock: Pick<Clock, 'after'>) {
    this.#link = link
    this.#clock = clock
  }

  /** Sends the frames now, after the topic's queued frames, because the friend must store batches in order. */
  send(topic: TopicName, ...frames: FrameBytes[]): void {
    const waiting = this.#waiting.get(topic)
    waiting?.timer.cancel()
    this.#waiting.delete(topic)
    this.#link.sendMany(waiting?.frames.concat(frames) ?? frames)
  }

  sendWithin(ms: number, topic: TopicName, frame: FrameBytes): void {
    const begin = () => ({ frames: [], timer: this.#clock.after(ms, () => this.send(topic)) })
    getOrAdd(this.#waiting, topic, begin).frames.push(frame)
  }

  close(): void {
    for (const { timer } of this.#waiting.values()) timer.cancel()
  }
}
