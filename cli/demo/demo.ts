/**
 * Publishes flights while peers are killed. Two readers check them: one on the first peer, which is never killed, and a
 * durable subscription on any peer.
 */
import type { Message } from '../../node/index.ts'
import type { Neighbourhood, PeerProcess } from '../../sim/index.ts'
import { tellIfUnexpected } from '../output.ts'
import { flights } from './flights.ts'

export interface DemoCounts {
  peers: number
  kills: number
  confirmed: number
  delivered: number
  /**
   * Records that are confirmed but not yet delivered. They are in flight while the demo runs, and count as lost at its
   * end.
   */
  missing: number
}

interface Flight {
  number: number
  flight: object
}

const topicName = 'flights'
const readerName = 'demo'
const burst = 50
const burstEveryMs = 200
const downMs = 3_000
/** A flight is not counted unless another peer confirms it within this time. */
const confirmMs = 20_000

export class Demo {
  readonly #here: Neighbourhood
  readonly #killEveryMs: number
  readonly #running = new Map<string, PeerProcess>()
  readonly #stop: AbortSignal
  readonly #confirmed = new Set<number>()
  readonly #steady = new Set<number>()
  readonly #durable = new Set<number>()
  readonly #restarts = new Set<Promise<unknown>>()
  #kills = 0
  #next = 0
  #isReading = true

  constructor(here: Neighbourhood, killEveryMs: number, stop: AbortSignal) {
    this.#here = here
    this.#killEveryMs = killEveryMs
    this.#stop = stop
  }

  get counts(): DemoCounts {
    let delivered = 0
    for (const number of this.#confirmed) if (this.#steady.has(number) && this.#durable.has(number)) delivered++
    const confirmed = this.#confirmed.size
    return { peers: this.#running.size, kills: this.#kills, confirmed, delivered, missing: confirmed - delivered }
  }

  async start(name: string): Promise<PeerProcess> {
    const peer = await this.#here.up(name, [], { detached: true })
    this.#running.set(name, peer)
    return peer
  }

  /** Publishes, reads and kills peers until stopped. Resolves when every publish is confirmed or has failed. */
  async play(first: PeerProcess): Promise<void> {
    // Flights missing at the end count as lost, whatever the reason.
    this.#readSteadily(first).catch(tellIfUnexpected)
    this.#readDurably().catch(tellIfUnexpected)
    await Promise.all([this.#publish(), this.#killInTurn(first.name)])
  }

  async settle(ms: number): Promise<void> {
    // Waits for restarts in progress, so that no peer starts after the others were stopped.
    await Promise.all(this.#restarts)
    const end = Date.now() + ms
    while (this.counts.missing > 0 && Date.now() < end) await sleep(100)
    this.#isReading = false
  }

  async #publish(): Promise<void> {
    const source = flights()
    const sending = new Set<Promise<void>>()
    while (!this.#stop.aborted) {
      const peer = this.#anyone()
      for (let i = 0; i < burst; i++) {
        const { value: flight } = await source.next()
        const one: Promise<void> = this.#send(peer, { number: this.#next++, flight }).finally(() => sending.delete(one))
        sending.add(one)
      }
      await sleep(burstEveryMs)
    }
    await Promise.all(sending)
  }

  async #send({ client }: PeerProcess, flight: Flight): Promise<void> {
    try {
      await client.topic<Flight>(topicName).publish(flight, { confirm: 1, timeoutMs: confirmMs })
      this.#confirmed.add(flight.number)
    } catch {
      // The peer was killed before it confirmed the flight. The flight may or may not arrive, so it is not counted.
    }
  }

  async #readSteadily({ client }: PeerProcess): Promise<void> {
    for await (const { value } of client.topic<Flight>(topicName).subscribe({ from: 'earliest' }))
      this.#steady.add(value.number)
  }

  async #readDurably(): Promise<void> {
    while (this.#isReading) {
      try {
        const topic = this.#anyone().client.topic<Flight>(topicName)
        for await (const record of topic.subscribe({ name: readerName, from: 'earliest' })) this.#take(record)
      } catch {
        // The peer was killed, so the reader moves on. Flights that it never gets count as lost.
      }
      await sleep(100)
    }
  }

  #take(record: Message<Flight>): void {
    this.#durable.add(record.value.number)
    record.ack().catch(tellIfUnexpected)
  }

  async #killInTurn(spared: string): Promise<void> {
    while (!this.#stop.aborted) {
      await sleep(this.#killEveryMs, this.#stop)
      const victims = [...this.#running.values()].filter(({ name }) => name !== spared)
      const victim = victims[Math.floor(Math.random() * victims.length)]
      if (victim === undefined || this.#stop.aborted) continue
      this.#running.delete(victim.name)
      await victim.kill()
      this.#kills++
      const restart: Promise<unknown> = sleep(downMs)
        .then(() => this.start(victim.name))
        .catch(tellIfUnexpected)
        .finally(() => this.#restarts.delete(restart))
      this.#restarts.add(restart)
    }
  }

  #anyone(): PeerProcess {
    const peers = [...this.#running.values()]
    return peers[Math.floor(Math.random() * peers.length)] as PeerProcess
  }
}

function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms)
    signal?.addEventListener(
      'abort',
      () => {
        clearTimeout(timer)
        resolve()
      },
      { once: true },
    )
  })
}
