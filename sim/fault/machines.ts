/** Applies the faults that destroy no data to simulated peers. `simulated.ts` adds the damage to disks. */
import type { LinkQuality } from '../world/network.ts'
import type { CrashKind, SimPeer } from '../world/peer.ts'
import type { World } from '../world/world.ts'
import { Cuts } from './network.ts'
import type { Cut, End, SimulatedTarget } from './target.ts'

/** Stops and starts the processes of a world's peers. */
export interface Supervisor {
  readonly world: World
  get(name: string): SimPeer
  down(name: string, how: CrashKind): void
  up(name: string): void
}

type Slowing = (from: string, to: string) => Partial<LinkQuality> | undefined

export class SimulatedMachines implements Omit<SimulatedTarget, 'harm' | 'rollBack' | 'damageState'> {
  readonly #supervisor: Supervisor
  readonly #world: World
  readonly #cuts: Cuts
  readonly #slowings = new Set<Slowing>()

  constructor(supervisor: Supervisor) {
    const { network } = supervisor.world
    this.#supervisor = supervisor
    this.#world = supervisor.world
    this.#cuts = new Cuts((cut) => network.setCut(cut))
    network.setQuality((from, to) => {
      let quality: Partial<LinkQuality> = {}
      for (const slowing of this.#slowings) quality = { ...quality, ...slowing(from, to) }
      return quality
    })
  }

  sleep(ms: number): Promise<void> {
    return this.#world.sleep(ms)
  }

  cut(isCut: Cut): End {
    return this.#cuts.add(isCut)
  }

  reset(a: string, b: string): void {
    this.#world.network.reset(a, b)
  }

  silence(a: string, b: string): void {
    this.#world.network.silence(a, b)
  }

  silenceAll(peer: string): void {
    for (const { name } of this.#world.peers) this.silence(peer, name)
  }

  slow(slowing: Slowing): End {
    this.#world.time.onActivity()
    this.#slowings.add(slowing)
    return () => void this.#slowings.delete(slowing)
  }

  slowLinks(from: readonly string[], to: readonly string[], quality: Partial<LinkQuality>): End {
    const senders = new Set(from)
    const receivers = new Set(to)
    return this.slow((a, b) => (senders.has(a) && receivers.has(b) ? quality : undefined))
  }

  pause(peer: string): End {
    const paused = this.#supervisor.get(peer)
    paused.pause()
    return () => paused.resume()
  }

  kill(peer: string): End {
    this.#supervisor.down(peer, 'killed')
    return () => this.#supervisor.up(peer)
  }

  cutPower(peer: string): End {
    this.#supervisor.down(peer, 'power')
    return () => this.#supervisor.up(peer)
  }

  shiftClock(name: string, ms: number): End {
    const peer = this.#supervisor.get(name)
    peer.skewMs += ms
    return () => {
      peer.skewMs -= ms
    }
  }

  slowDisk(peer: string, timing: { operationMs: number; syncMs: number }): End {
    return this.#supervisor.get(peer).disk.slow(timing)
  }

  fillDisk(peer: string, spareBytes: number): End {
    const { disk } = this.#supervisor.get(peer)
    disk.capacity = disk.used + spareBytes
    return () => {
      disk.capacity = Number.POSITIVE_INFINITY
    }
  }
}
