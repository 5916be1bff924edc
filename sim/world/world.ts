/**
 * A simulated world with virtual time, a network and peers. The same seed always produces the same run. A world
 * replaces globals, so only one world can run at a time in a process.
 */

import type { Tracer } from '../../node/base/ports.ts'
import { limits } from '../../node/index.ts'
import { catchBackground } from '../background.ts'
import type { Strain } from '../plan.ts'
import { SimLocks } from './locks.ts'
import { type LinkQuality, SimNetwork } from './network.ts'
import { type Life, SimPeer, type SimPeerOptions } from './peer.ts'
import { Rng } from './random.ts'
import { SharedRows } from './shared-rows.ts'
import { rememberVerdicts } from './signatures.ts'
import { nextTurn, VirtualTime } from './time.ts'
import { replaceImportedTimers } from './timers.ts'
import { Trace } from './trace.ts'
import type { Endpoints } from './web.ts'

export interface WorldOptions {
  seed: number | string
  quality?: Partial<LinkQuality>
  strain?: Strain
  endpoints?: Endpoints | undefined
  /** The date at the start, in ms since 1970. */
  startMs?: number | undefined
}

/**
 * The number of steps that are queued together with `setImmediate`. Node runs promise callbacks between any two steps,
 * but polls for real I/O only after the whole round.
 */
const turnsInRound = 256

/** Simulated disks keep small buffers for long, and each keeps the whole pool alive that it was cut from. */
const poolBytes = 8 * 1024

const usualQuality: LinkQuality = { delayMs: 5, jitterMs: 20, bytesPerSecond: 10e6 }

export class World {
  readonly time: VirtualTime
  readonly locks: SimLocks
  readonly random: Rng
  readonly network: SimNetwork
  readonly peers: SimPeer[] = []
  readonly trace = new Trace()
  readonly rows = new SharedRows()
  readonly seed: number | string
  readonly strain: Strain
  readonly endpoints: Endpoints
  steps = 0
  /** Called with the errors of timer callbacks and background tasks. Without this handler, they end the run. */
  onError: ((error: unknown) => void) | undefined
  /** Returns the tracer that observes the batches of a peer. */
  tracerOf: ((peer: SimPeer) => Tracer) | undefined
  onLife: ((peer: SimPeer, what: Life) => void) | undefined
  /** While this returns true, no timer fires and virtual time stands still. */
  isHeld: (() => boolean) | undefined
  #failure: unknown

  constructor({ seed, quality = {}, strain = {}, endpoints = {}, startMs }: WorldOptions) {
    this.time = new VirtualTime(startMs)
    this.locks = new SimLocks(this.time)
    this.endpoints = endpoints
    this.seed = seed
    this.strain = strain
    this.random = new Rng(`${seed}/world`)
    this.network = new SimNetwork({
      time: this.time,
      random: new Rng(`${seed}/network`),
      quality: { ...usualQuality, ...quality },
    })
  }

  addPeer(options: SimPeerOptions = {}): SimPeer {
    const peer = new SimPeer(this, options.name ?? `p${this.peers.length}`, options)
    this.peers.push(peer)
    return peer
  }

  /** Lets idle time pass quickly until `wait` ends. See `idle.ts`. */
  hurry<T>(wait: Promise<T>): Promise<T> {
    const isDisturbed = ({ name: from }: SimPeer) => this.peers.some(({ name: to }) => !this.network.isSound(from, to))
    return this.time.hurry(wait, () => this.peers.some((peer) => !peer.running || peer.paused || isDisturbed(peer)))
  }

  /** Reports an error that no caller receives. */
  fail(error: unknown): void {
    if (this.onError === undefined) this.#failure ??= error
    else this.onError(error)
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.time.set(resolve, ms)
    })
  }

  async until(condition: () => boolean | Promise<boolean>, timeoutMs: number, everyMs = 50): Promise<boolean> {
    const end = this.time.now() + timeoutMs
    while (!(await condition())) {
      if (this.time.now() >= end) return false
      await this.sleep(everyMs)
    }
    return true
  }

  /** Runs `story` in virtual time. Rejects if `story` rejects, or if it is still waiting when no timer is left. */
  async run<T>(story: (world: World) => Promise<T>): Promise<T> {
    const restore = this.#enter()
    try {
      let outcome: { ok: true; value: T } | { ok: false; error: unknown } | undefined
      story(this).then(
        (value) => {
          outcome = { ok: true, value }
        },
        (error: unknown) => {
          outcome = { ok: false, error }
        },
      )
      await this.#drive(() => outcome !== undefined || this.#failure !== undefined)
      const ended = outcome as { ok: true; value: T } | { ok: false; error: unknown } | undefined
      // The kills that clean up are no part of the story.
      this.onLife = undefined
      for (const peer of this.peers) peer.crash('killed')
      if (this.#failure !== undefined) throw this.#failure
      if (ended === undefined) throw new Error('the story waits for something that can never happen')
      if (!ended.ok) throw ended.error
      return ended.value
    } finally {
      restore()
    }
  }

  #drive(done: () => boolean): Promise<void> {
    return new Promise((resolve, reject) => {
      let over = false
      const end = (act: () => void) => {
        over = true
        act()
      }
      const turn = () => {
        if (over || this.isHeld?.()) return
        try {
          if (done() || !this.#step()) return end(resolve)
          this.steps++
          this.trace.mix(this.time.elapsed())
        } catch (error) {
          end(() => reject(error))
        }
      }
      const round = () => {
        if (over) return
        for (let i = 0; i < turnsInRound; i++) nextTurn(turn)
        nextTurn(round)
      }
      round()
    })
  }

  #step(): boolean {
    if (this.onError === undefined) return this.time.step()
    try {
      return this.time.step()
    } catch (error) {
      this.onError(error)
      return true
    }
  }

  /** Replaces the globals. Returns a function that restores them. */
  #enter(): () => void {
    const realRandom = Math.random
    const { poolSize } = Buffer
    Buffer.poolSize = poolBytes
    const realFill = globalThis.crypto.getRandomValues
    const current = () => (this.time.current() as { random?: Rng } | undefined)?.random ?? this.random
    this.time.install(() => current().float())
    const giveTimersBack = replaceImportedTimers(this.time)
    const forgetVerdicts = rememberVerdicts()
    const releaseBackground = catchBackground((error) => this.fail(error))
    const usual = { ...limits }
    Object.assign(limits, this.strain.bounds)
    globalThis.crypto.getRandomValues = <T extends ArrayBufferView | null>(view: T): T => {
      if (view !== null) current().fill(new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
      return view
    }
    return () => {
      this.time.uninstall()
      giveTimersBack()
      forgetVerdicts()
      releaseBackground()
      Object.assign(limits, usual)
      Math.random = realRandom
      Buffer.poolSize = poolSize
      globalThis.crypto.getRandomValues = realFill
    }
  }
}
