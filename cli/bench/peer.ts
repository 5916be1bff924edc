/** One peer of `grapevine bench`. It runs in its own process and executes the requests of the parent process. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { createPeer, isError, type Peer } from '../../node/index.ts'
import { SendWindow } from '../queue/send-window.ts'

export interface Load {
  /** The name of the topic or queue. */
  name: string
  /** The size of each value in bytes. */
  size: number
  ms: number
  /** Sending stops early after this many records, so that the disk does not fill up. */
  recordsMax: number
}

export interface Sent {
  count: number
  /** The time from the first record until the confirmation of the last record. */
  ms: number
  /** The minimum number of other peers that stored each record on disk. */
  copies: number
}

/** The sender pauses at this backlog. A larger backlog would only take memory and CPU from the workers. */
const backlogMax = 10_000

export class BenchPeer {
  #peer: Peer | undefined
  #done = 0
  #allowed = backlogMax
  #isHalted = false

  /** Resolves with the address to join. */
  async open({ data, mesh, join }: { data: string; mesh: string; join: string[] }): Promise<string> {
    this.#peer = await createPeer({ data, mesh, join, listen: ['/ip4/127.0.0.1/tcp/0'], discover: false })
    return (await this.#peer.status()).addresses[0] ?? ''
  }

  async befriend(count: number): Promise<void> {
    while ((await this.#open.friends()).length < count) await sleep(20)
  }

  async publish({ name, size, ms, recordsMax }: Load): Promise<Sent> {
    const topic = this.#open.topic(name, { codec: 'bytes' })
    const began = performance.now()
    async function* records() {
      const value = Buffer.alloc(size, 'x')
      for (let i = 0; i < recordsMax; i++) {
        // Reads the clock only once in 100 records, to save time.
        if (i % 100 === 99 && performance.now() - began > ms) return
        yield { value }
      }
    }
    const { confirmed, copies } = await topic.publishMany(records())
    return { count: confirmed, copies, ms: performance.now() - began }
  }

  /** Publishes each record after the previous one is confirmed. Resolves with the latencies in ms. */
  async publishInTurn({ name, size, ms, recordsMax }: Load): Promise<number[]> {
    const topic = this.#open.topic(name, { codec: 'bytes' })
    const times: number[] = []
    for (const began = performance.now(); performance.now() - began < ms && times.length < recordsMax; ) {
      const before = performance.now()
      await topic.publish(Buffer.alloc(size, 'x'))
      times.push(performance.now() - before)
    }
    return times
  }

  async subscribe(name: string): Promise<void> {
    const subscription = this.#open.topic(name, { codec: 'bytes' }).subscribe()
    this.#count(subscription.batches()).catch(this.#onFailed)
    await subscription.ready
  }

  /** Records that fail are not counted, and the benchmark reports them as missing. */
  readonly #onFailed = (error: unknown): void => {
    if (!isError(error, 'PeerClosed')) console.error(error)
  }

  async #count(batches: AsyncIterable<unknown[]>): Promise<void> {
    for await (const batch of batches) this.#done += batch.length
  }

  async work(name: string): Promise<void> {
    const queue = this.#open.queue(name, { codec: 'bytes' })
    const work = async () => {
      for await (const job of queue.consume({ concurrency: 256 })) job.ack().then(() => this.#done++, this.#onFailed)
    }
    work().catch(this.#onFailed)
    await queue.stats()
  }

  /** Sends messages until `halt` is called. */
  async send({ name, size, recordsMax }: Omit<Load, 'ms'>): Promise<void> {
    const queue = this.#open.queue(name, { codec: 'bytes' })
    const window = new SendWindow()
    let sent = 0
    while (!this.#isHalted && sent < recordsMax) {
      if (sent >= this.#allowed) {
        await sleep(5)
        continue
      }
      sent++
      const sending = queue.send(Buffer.alloc(size, 'x'))
      await window.add(
        sending.then(() => undefined),
        size,
      )
    }
    await window.settled()
  }

  async halt(): Promise<void> {
    this.#isHalted = true
  }

  /** Reports to the sender how many messages the workers have acknowledged. */
  async allow(done: number): Promise<void> {
    this.#allowed = done + backlogMax
  }

  /** Returns the number of records received, or messages acknowledged, since the start. */
  async done(): Promise<number> {
    return this.#done
  }

  get #open(): Peer {
    if (this.#peer === undefined) throw new Error('the peer is not open')
    return this.#peer
  }
}

export interface Call {
  id: number
  act: keyof BenchPeer
  given: unknown
}

export type Answer = { id: number } & ({ result: unknown } | { failure: string })

/** Executes the requests of the parent process until that process ends. */
export async function serveBench(): Promise<void> {
  const peer = new BenchPeer()
  process.on('message', ({ id, act, given }: Call) => {
    const send = (answer: Answer) => process.connected && process.send?.(answer)
    const acting = (peer[act] as (given: unknown) => Promise<unknown>).call(peer, given)
    acting.then(
      (result) => send({ id, result }),
      (error: unknown) => send({ id, failure: error instanceof Error ? error.message : String(error) }),
    )
  })
  await once(process, 'disconnect')
}
