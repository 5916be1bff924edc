/**
 * Dials the addresses of a peer in a staggered race, as in Happy Eyeballs (RFC 8305). When one address wins, attempts
 * that have already reached a host are allowed to finish. If they were aborted, the remote side would see a failed
 * handshake and report a wrong cluster secret. See docs/internals/mesh.md, "Connections and encryption".
 *
 * libp2p tries addresses one after another, so the address of a Docker or VPN interface would delay the working one.
 */
import type { Connection } from '@libp2p/interface'
import { Queue } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { within } from '../../base/async.ts'
import { limits } from '../../base/limits.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { setRecent } from '../../base/wire/maps.ts'
import { isLoopback, isRelayed, machineOf } from './address.ts'

/** The delay between two attempts, as RFC 8305 recommends. The delay is shorter if a peer has many addresses. */
const staggerMs = 250
/** The number of peers whose last working address is remembered, at about 200 B each. */
const lastAddressesMax = 10_000

export interface DialQueueOptions {
  clock: Clock
  dial: (address: Multiaddr, signal: AbortSignal) => Promise<Connection>
  /** Returns the number of bytes received from the address, or undefined if no transport connection was made yet. */
  receivedFrom: (address: Multiaddr) => number | undefined
}

interface DialJob {
  peer: PeerId | undefined
  race: DialRace
  signal: AbortSignal
}

export class DialQueue {
  readonly #options: DialQueueOptions
  readonly #queue = new Queue<Connection, DialJob>({ concurrency: limits.dialsMax })
  readonly #lastAddresses = new Map<PeerId, string>()
  readonly #closed = new AbortController()

  constructor(options: DialQueueOptions) {
    this.#options = options
  }

  /** Dials a peer. Concurrent calls for the same peer share one dial. */
  dial(peer: PeerId | undefined, addresses: readonly Multiaddr[], signal: AbortSignal): Promise<Connection> {
    const sorted = this.#sorted(peer, addresses)
    const isUnderWay = ({ status }: { status: string }) => status === 'queued' || status === 'running'
    const job = this.#queue.queue.find(
      (other) => peer !== undefined && other.options.peer === peer && isUnderWay(other),
    )
    if (job !== undefined) {
      job.options.race.add(sorted)
      return job.join({ signal })
    }
    const race = new DialRace(this.#options, this.#closed.signal)
    race.add(sorted)
    return this.#queue.add((options) => race.run(options.signal), { peer, race, signal })
  }

  reached(peer: PeerId, address: Multiaddr): void {
    setRecent(this.#lastAddresses, peer, address.toString(), lastAddressesMax)
  }

  close(): void {
    this.#closed.abort(new Error('the host has stopped'))
    this.#queue.abort()
  }

  /** Sorts the most promising addresses first. Loopback comes last, because it may lead to a different, local peer. */
  #sorted(peer: PeerId | undefined, addresses: readonly Multiaddr[]): Multiaddr[] {
    const last = peer && this.#lastAddresses.get(peer)
    const rank = (address: Multiaddr) => {
      const text = address.toString()
      // Relays come last, unless the last connection needed a relay. `friends/upgrades` then tries the other addresses.
      if (isRelayed(text)) return last !== undefined && isRelayed(last) ? 0 : 4
      if (text === last) return 0
      // If the last connection was inbound, its port is not the peer's listen port, so compare only the host.
      if (last !== undefined && machineOf(text) === machineOf(last)) return 1
      return isLoopback(text) ? 3 : 2
    }
    return addresses.toSorted((a, b) => rank(a) - rank(b))
  }
}

class DialRace {
  readonly #options: DialQueueOptions
  readonly #ended: AbortSignal
  readonly #addresses = new Map<string, Multiaddr>()
  readonly #waiting: Multiaddr[] = []
  readonly #trying = new Map<Multiaddr, AbortController>()
  /**
   * Addresses that have responded but have not completed the handshake within `limits.addressDialMs`. They no longer
   * delay the attempts on the remaining addresses.
   */
  readonly #slow = new Set<Multiaddr>()
  readonly #errors: Error[] = []
  readonly #won = Promise.withResolvers<Connection>()
  #nextTimer: Timer | undefined
  #isRunning = false

  constructor(options: DialQueueOptions, ended: AbortSignal) {
    this.#options = options
    this.#ended = ended
  }

  add(addresses: readonly Multiaddr[]): void {
    for (const address of addresses) {
      if (this.#addresses.has(address.toString())) continue
      this.#addresses.set(address.toString(), address)
      this.#waiting.push(address)
    }
    if (this.#isRunning) this.#scheduleNext()
  }

  async run(signal: AbortSignal): Promise<Connection> {
    this.#isRunning = true
    signal.addEventListener('abort', () => this.#end(() => this.#won.reject(signal.reason), 'all'), { once: true })
    this.#tryNext()
    return this.#won.promise
  }

  #end(settle: () => void, aborted: 'all' | 'unreached'): void {
    if (!this.#isRunning) return
    this.#isRunning = false
    this.#nextTimer?.cancel()
    settle()
    for (const [address, attempt] of this.#trying)
      if (aborted === 'all' || this.#options.receivedFrom(address) === undefined) attempt.abort()
  }

  #tryNext(): void {
    if (!this.#isRunning) return
    this.#nextTimer?.cancel()
    this.#nextTimer = undefined
    const address = this.#waiting.shift()
    if (address !== undefined) this.#try(address).catch(this.#won.reject)
    else if (this.#trying.size === 0) this.#end(() => this.#won.reject(joinErrors(this.#errors)), 'all')
    this.#scheduleNext()
  }

  /** Schedules the next attempt, so that the last address is tried within the first half of the dial timeout. */
  #scheduleNext(): void {
    if (!this.#isRunning || this.#waiting.length === 0) return
    const ms = Math.min(staggerMs, limits.dialTimeoutMs / 2 / this.#addresses.size)
    this.#nextTimer ??= this.#options.clock.after(ms, () => {
      this.#nextTimer = undefined
      if (this.#isAnswered()) this.#scheduleNext()
      else this.#tryNext()
    })
  }

  #isAnswered(): boolean {
    return [...this.#trying.keys()].some((address) => this.#hasAnswered(address) && !this.#slow.has(address))
  }

  #hasAnswered(address: Multiaddr): boolean {
    return (this.#options.receivedFrom(address) ?? 0) > 0
  }

  async #try(address: Multiaddr): Promise<void> {
    const attempt = new AbortController()
    this.#trying.set(address, attempt)
    try {
      const connection = await this.#dial(address, attempt.signal)
      this.#trying.delete(address)
      this.#end(() => this.#won.resolve(connection), 'unreached')
    } catch (error) {
      this.#trying.delete(address)
      this.#errors.push(error as Error)
      this.#tryNext()
    }
  }

  #dial(address: Multiaddr, cut: AbortSignal): Promise<Connection> {
    const { clock, dial } = this.#options
    const silent = new AbortController()
    // A handshake can take seconds on a busy machine, so abort early only if the address has sent nothing at all.
    const timer = clock.after(limits.addressDialMs, () => {
      if (this.#hasAnswered(address)) this.#slow.add(address)
      else silent.abort()
    })
    return within(clock, limits.dialTimeoutMs, async (late) => {
      try {
        return await dial(address, AbortSignal.any([late, silent.signal, cut, this.#ended]))
      } catch (error) {
        throw late.aborted || silent.signal.aborted ? new Error(`${address} does not answer`, { cause: error }) : error
      } finally {
        timer.cancel()
      }
    })
  }
}

function joinErrors(errors: readonly Error[]): Error {
  const [first] = errors
  if (first === undefined) return new Error('no address is known')
  if (errors.length === 1) return first
  return new AggregateError(errors, [...new Set(errors.map(({ message }) => message))].join('; '))
}
