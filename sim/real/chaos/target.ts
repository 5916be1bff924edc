/** Applies faults to real processes, connections and files. */
import { background } from '../../background.ts'
import type { FaultEvent } from '../../fault/kinds.ts'
import { Cuts } from '../../fault/network.ts'
import type { Cut, End, Harm, Target } from '../../fault/target.ts'
import { wiped } from '../../history.ts'
import type { Rng } from '../../world/random.ts'
import { cutEnds, flipBit, wipe } from './disk.ts'
import type { RealFleet } from './fleet.ts'
import { sleep } from './life.ts'
import type { Wires } from './wires.ts'

/** The minimum duration of a fault on a peer. It leaves time to stop the process and damage its files. */
const downMsMin = 500

export function longEnough<Event extends FaultEvent>(event: Event): Event {
  return 'peer' in event ? { ...event, forMs: Math.max(event.forMs, downMsMin) } : event
}

export class RealPeers implements Target {
  readonly #fleet: RealFleet
  readonly #wires: Wires
  readonly #random: Rng
  readonly #cuts: Cuts
  readonly #busy = new Set<string>()

  constructor(fleet: RealFleet, wires: Wires, random: Rng) {
    this.#fleet = fleet
    this.#wires = wires
    this.#random = random
    this.#cuts = new Cuts((cut) => wires.setCut(cut))
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms)
  }

  cut(isCut: Cut): End {
    return this.#cuts.add(isCut)
  }

  reset(a: string, b: string): void {
    this.#wires.reset(a, b)
  }

  silence(a: string, b: string): void {
    this.#wires.silence(a, b)
  }

  pause(peer: string): End | undefined {
    if (this.#busy.has(peer)) return undefined
    this.#busy.add(peer)
    this.#fleet.signal(peer, 'SIGSTOP')
    return () => {
      this.#busy.delete(peer)
      this.#fleet.signal(peer, 'SIGCONT')
    }
  }

  kill(peer: string, harm?: Harm): End | undefined {
    if (this.#busy.has(peer)) return undefined
    this.#busy.add(peer)
    const down = this.#fleet.down(peer).then(() => harm?.(this.#diskOf(peer)))
    return () => {
      this.#busy.delete(peer)
      background(down.then(() => this.#fleet.up(peer)))
    }
  }

  /** Kills the process first, because the files of a real peer cannot be damaged while the peer is running. */
  harm(peer: string, harm: Harm): End | undefined {
    return this.kill(peer, harm)
  }

  fillDisk(peer: string, spareBytes: number): End {
    const disk = this.#fleet.disks.get(peer)
    disk?.fill(spareBytes)
    return () => disk?.free()
  }

  #diskOf(peer: string): Parameters<Harm>[0] {
    const { history } = this.#fleet
    const folder = this.#fleet.folderOf(peer)
    const random = this.#random
    return {
      wipe() {
        wipe(folder)
        history.note(peer, 'lost', wiped)
      },
      flipBit() {
        const flipped = flipBit(folder, random)
        if (flipped) history.note(peer, 'lost', `a bit of ${flipped.file} at ${flipped.position}`, flipped)
      },
      cutEnds(files, bytes) {
        for (const file of cutEnds(folder, random, bytes, files))
          history.note(peer, 'lost', `the end of ${file} is gone`)
      },
    }
  }
}
