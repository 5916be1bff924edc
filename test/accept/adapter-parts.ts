/** Parts for the adapters of protocols that push messages over a connection. */
import type { PeerProcess } from '../helper/process.ts'
import { createQueue } from '../helper/queue.ts'
import { until } from '../helper/until.ts'
import type { Client } from './protocol.ts'

export async function createQueueOn(
  { client }: PeerProcess,
  ...[name, { visibilityMs, maxReceives, dead }]: Parameters<Client['createQueue']>
): Promise<void> {
  await createQueue(client.queue(name, { visibilityMs, ...(dead && { maxReceives, deadLetter: dead }) }))
}

/** Removes the first element of a list that fills up. Resolves with undefined after `waitMs`, or if `isLost`. */
export async function firstOf<T>(list: T[], waitMs: number, isLost: () => boolean): Promise<T | undefined> {
  await until(() => list.length > 0 || isLost(), waitMs, 'a message').catch(() => undefined)
  return list.shift()
}

/** Keeps one connection, and connects again after the connection was lost. */
export class Reconnecting<T> {
  readonly #open: (onLost: () => void) => Promise<T>
  #current: Promise<T> | undefined

  constructor(open: (onLost: () => void) => Promise<T>) {
    this.#open = open
  }

  current(): Promise<T> {
    if (this.#current !== undefined) return this.#current
    const onLost = () => {
      if (this.#current === opening) this.#current = undefined
    }
    const opening = this.#open(onLost)
    this.#current = opening
    opening.catch(onLost)
    return opening
  }

  async close(close: (connection: T) => Promise<void>): Promise<void> {
    const connection = await this.#current?.catch(() => undefined)
    if (connection !== undefined) await close(connection)
  }
}
