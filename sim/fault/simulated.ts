/** Applies faults to simulated peers. */
import type { Fleet } from '../fleet.ts'
import { wiped } from '../history.ts'
import type { LinkQuality } from '../world/network.ts'
import type { Rng } from '../world/random.ts'
import { Cuts } from './network.ts'
import type { End, Harm, HarmedDisk, SimulatedTarget } from './target.ts'

export class SimulatedPeers implements SimulatedTarget {
  readonly #fleet: Fleet
  readonly #random: Rng
  readonly #cuts: Cuts
  readonly #slowed = new Set<(from: string, to: string) => Partial<LinkQuality> | undefined>()

  constructor(fleet: Fleet, random: Rng) {
    const { network } = fleet.world
    this.#fleet = fleet
    this.#random = random
    this.#cuts = new Cuts((cut) => network.setCut(cut))
    network.setQuality((from, to) => {
      let quality: Partial<LinkQuality> = {}
      for (const slowed of this.#slowed) quality = { ...quality, ...slowed(from, to) }
      return quality
    })
  }

  sleep(ms: number): Promise<void> {
    return this.#fleet.world.sleep(ms)
  }

  cut(isCut: (from: string, to: string) => boolean): End {
    return this.#cuts.add(isCut)
  }

  reset(a: string, b: string): void {
    this.#fleet.world.network.reset(a, b)
  }

  silence(a: string, b: string): void {
    this.#fleet.world.network.silence(a, b)
  }

  silenceAll(peer: string): void {
    for (const { name } of this.#fleet.peers) this.silence(peer, name)
  }

  slowLinks(from: readonly string[], to: readonly string[], quality: Partial<LinkQuality>): End {
    const [senders, receivers] = [new Set(from), new Set(to)]
    const slowed = (a: string, b: string) => (senders.has(a) && receivers.has(b) ? quality : undefined)
    this.#slowed.add(slowed)
    return () => void this.#slowed.delete(slowed)
  }

  pause(peer: string): End {
    const paused = this.#fleet.get(peer)
    paused.pause()
    return () => paused.resume()
  }

  kill(peer: string, harm?: Harm): End {
    this.#fleet.down(peer, 'killed')
    harm?.(this.#diskOf(peer))
    return () => this.#fleet.up(peer)
  }

  harm(peer: string, harm: Harm): End {
    harm(this.#diskOf(peer))
    return () => this.#fleet.up(peer)
  }

  cutPower(peer: string): End {
    this.#fleet.down(peer, 'power')
    return () => this.#fleet.up(peer)
  }

  rollBack(name: string, copyAgeMs: number): End {
    const peer = this.#fleet.get(name)
    const run = { over: false, down: false }
    void (async () => {
      const copy = await peer.copy()
      await this.sleep(copyAgeMs)
      if (run.over) return
      run.down = true
      this.#fleet.down(name, 'killed')
      this.#fleet.history.note(name, 'lost', `its disk is as it was ${copyAgeMs} ms ago`)
      await peer.restore(copy)
    })()
    return () => {
      run.over = true
      if (run.down) this.#fleet.up(name)
    }
  }

  shiftClock(name: string, ms: number): End {
    const peer = this.#fleet.get(name)
    peer.skewMs += ms
    return () => {
      peer.skewMs -= ms
    }
  }

  slowDisk(peer: string, timing: { operationMs: number; syncMs: number }): End {
    return this.#fleet.get(peer).disk.slow(timing)
  }

  fillDisk(peer: string, spareBytes: number): End {
    const { disk } = this.#fleet.get(peer)
    disk.capacity = disk.used + spareBytes
    return () => {
      disk.capacity = Number.POSITIVE_INFINITY
    }
  }

  #diskOf(name: string): HarmedDisk {
    const { history } = this.#fleet
    const peer = this.#fleet.get(name)
    const { disk } = peer
    const random = this.#random
    return {
      wipe() {
        peer.wipe()
        history.note(name, 'lost', wiped)
      },
      flipBit() {
        const paths = [...logsOf(disk.paths()), ...indexesOf(disk.paths())].filter((path) => disk.size(path) > 0)
        if (paths.length === 0) return
        const path = random.pick(paths)
        const at = disk.flipBit(path)
        // A peer rebuilds a damaged index, so it is not expected to report the damage.
        if (at === undefined || path.endsWith('.idx')) return
        history.note(name, 'lost', `a bit of ${path} at ${at.position}`, { file: path, ...at })
      },
      cutEnds(files, bytes) {
        for (const path of random.sample(logsOf(disk.paths()), files)) {
          disk.cutEnd(path, random.int(1, bytes))
          history.note(name, 'lost', `the end of ${path} is gone`)
        }
      },
    }
  }
}

/** Selects the segment files. Every other file can be rebuilt from the segments, or holds the peer's identity. */
function logsOf(paths: string[]): string[] {
  return paths.filter((path) => /^topics\/[^/]*\/\d+\.seg$/.test(path))
}

function indexesOf(paths: string[]): string[] {
  return paths.filter((path) => /^topics\/[^/]*\/\d+\.idx$/.test(path))
}
