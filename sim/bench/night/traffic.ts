/**
 * Sends and receives with one client library through every peer, reconnects after every failure, and keeps the books.
 * It runs in a process of its own, so that one busy library does not delay another.
 */

import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { background } from '../../background.ts'
import { type ClientName, clients, type Link, type Ports, type Producer } from './clients.ts'

export interface Pace {
  /** The messages that the producers offer, and how many of them may be unconfirmed. Both are for each peer. */
  perSecond: number
  inFlight: number
  isConsuming: boolean
}

export interface Report {
  confirmed: number
  received: number
  /** The confirmed messages that have not arrived. */
  missing: number
  /** The longest time since the last report in which no consumer got a message, although one was waiting. */
  pauseMs: number
  /** What the producers were told since the last report. */
  told: string[]
}

export interface Traffic {
  readonly name: ClientName
  /** Changes the pace, and returns the report up to now. */
  report(change?: Partial<Pace>): Promise<Report>
  stop(): void
}

/** Resolves when the consumers have subscribed. Nothing is sent yet. */
export async function startTraffic(name: ClientName, peers: readonly Ports[]): Promise<Traffic> {
  const child = fork(import.meta.filename, [name, JSON.stringify(peers)], { execArgv: ['--no-warnings'] })
  const failed = once(child, 'exit').then(() => Promise.reject(new Error(`the clients of ${name} have ended`)))
  // The next report shows the failure, and after `stop` it is none.
  failed.catch(() => undefined)
  const next = async () => (await Promise.race([once(child, 'message'), failed]))[0]
  await next()
  const report = (change = {}) => {
    child.send(change)
    return next()
  }
  return { name, report, stop: () => void child.kill() }
}

const bodyBytes = 1_000
const stepMs = 20
const retryMs = 200
/** Random, so that the bodies take as much disk as their length says. */
const filler = randomBytes(2 ** 20).toString('base64')

class Books {
  pace: Pace = { perSecond: 0, inFlight: 0, isConsuming: true }
  readonly told = new Set<string>()
  /** 1 for each confirmed message, plus 2 for each received message. */
  #states = new Uint8Array(2 ** 20)
  #sent = 0
  #counts = { confirmed: 0, received: 0, missing: 0, pauseMs: 0 }
  #servedAt = 0

  nextBody(): { id: number; body: string } {
    if (this.#sent === this.#states.length) this.#states = Buffer.concat([this.#states], 2 * this.#sent)
    const [id, from] = [this.#sent++, Math.floor(Math.random() * (filler.length - bodyBytes))]
    return { id, body: `${id} ${filler.slice(from, from + bodyBytes)}` }
  }

  note(id: number, event: 'confirmed' | 'received'): void {
    const [before = 0, bit] = [this.#states[id], event === 'confirmed' ? 1 : 2]
    if (event === 'received' || this.#counts.missing === 0) this.#endPause()
    if (before & bit) return
    this.#states[id] = before | bit
    this.#counts[event]++
    this.#counts.missing += Number(this.#states[id] === 1) - Number(before === 1)
  }

  report(change: Partial<Pace>): Report {
    const [servedAt, wasConsuming] = [this.#servedAt, this.pace.isConsuming]
    this.#endPause()
    if (wasConsuming) this.#servedAt = servedAt
    const report = { ...this.#counts, told: [...this.told] }
    this.pace = { ...this.pace, ...change }
    this.#counts.pauseMs = 0
    this.told.clear()
    return report
  }

  #endPause(): void {
    const [counts, now] = [this.#counts, performance.now()]
    if (counts.missing > 0 && this.pace.isConsuming) counts.pauseMs = Math.max(counts.pauseMs, now - this.#servedAt)
    this.#servedAt = now
  }
}

/** Opens a link and uses it, again and again while it is wanted. */
async function keep<L extends Link>(
  isWanted: () => boolean,
  open: () => Promise<L>,
  use: (link: L, isOver: () => boolean) => Promise<void>,
  onError: (error: Error) => void,
): Promise<never> {
  for (; ; await sleep(retryMs)) {
    const link = isWanted() ? await open().catch(onError) : undefined
    if (!link) continue
    let hasEnded = false
    background(
      link.ended.catch(onError).then(() => {
        hasEnded = true
      }),
    )
    await use(link, () => hasEnded || !isWanted())
    Promise.resolve().then(link.close).catch(onError)
  }
}

async function produce(books: Books, producer: Producer, isOver: () => boolean): Promise<void> {
  let [inFlight, due, failedAt] = [0, 0, 0]
  for (let at = performance.now(); !isOver(); await sleep(stepMs)) {
    const [{ perSecond, inFlight: inFlightMax }, before] = [books.pace, at]
    at = performance.now()
    due = Math.min(perSecond, due + (perSecond * (at - before)) / 1_000)
    if (at - failedAt < retryMs) continue
    for (; due >= 1 && inFlight < inFlightMax; due--) {
      const { id, body } = books.nextBody()
      const onFailed = ({ message }: Error) => {
        failedAt = performance.now()
        books.told.add(message)
      }
      inFlight++
      const send = async () => producer.send(body)
      background(
        send()
          .then(() => books.note(id, 'confirmed'), onFailed)
          .then(() => inFlight--),
      )
    }
  }
}

async function run(name: ClientName, peers: readonly Ports[]): Promise<void> {
  const [books, client] = [new Books(), clients[name]]
  const tell = (text: string) => void books.told.add(text)
  const subscribed = peers.map((at) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const consume = async (_: Link, isOver: () => boolean) => {
      for (resolve(); !isOver(); ) await sleep(stepMs)
    }
    const open = () => client.consume(at, name, (body) => books.note(Number.parseInt(body, 10), 'received'))
    // A consumer fails whenever its peer stops. The pause and the missing messages show what matters.
    background(
      keep(
        () => books.pace.isConsuming,
        open,
        consume,
        () => undefined,
      ),
    )
    const isSending = () => books.pace.inFlight > 0
    background(
      keep(
        isSending,
        () => client.produce(at, name, tell),
        (...used) => produce(books, ...used),
        ({ message }) => tell(message),
      ),
    )
    return promise
  })
  process.on('message', (change: Partial<Pace>) => process.send?.(books.report(change)))
  process.once('disconnect', () => process.exit())
  await Promise.all(subscribed)
  process.send?.('ready')
}

if (import.meta.main) await run(process.argv[2] as ClientName, JSON.parse(process.argv[3] ?? ''))
