/** Applies all faults to the simulated peers of a plan, including the faults that damage disks. */

import { background } from '../background.ts'
import { isJournal } from '../disks/watcher.ts'
import type { Fleet } from '../fleet.ts'
import { stateDamaged, wiped } from '../history.ts'
import type { Rng } from '../world/random.ts'
import type { StateDamage } from '../world/state.ts'
import type { Atlas } from './atlas.ts'
import { SimulatedMachines } from './machines.ts'
import type { End, Harm, HarmedDisk, SimulatedTarget } from './target.ts'

/** The share of flipped bits and cut ends that hit the journal of a stopped peer. */
const journalShare = 0.5

export class SimulatedPeers extends SimulatedMachines implements SimulatedTarget {
  readonly #fleet: Fleet
  readonly #random: Rng
  readonly #atlas: Atlas

  constructor(fleet: Fleet, random: Rng, atlas: Atlas) {
    super(fleet)
    this.#fleet = fleet
    this.#random = random
    this.#atlas = atlas
  }

  override kill(peer: string, harm?: Harm): End {
    const restart = super.kill(peer)
    harm?.(this.#diskOf(peer))
    return restart
  }

  harm(peer: string, harm: Harm): End {
    harm(this.#diskOf(peer))
    return () => this.#fleet.up(peer)
  }

  rollBack(name: string, copyAgeMs: number): End {
    const peer = this.#fleet.get(name)
    const run = { over: false, down: false }
    background(
      (async () => {
        const copy = await peer.copy()
        await this.sleep(copyAgeMs)
        if (run.over) return
        run.down = true
        this.#fleet.down(name, 'killed')
        if (!this.#atlas.permits(name, 'rollback')) return
        const restoring = peer.restore(copy)
        const topics = this.#fleet.watcherOf(name).onDamage()
        this.#fleet.history.note(name, 'lost', `its disk is as it was ${copyAgeMs} ms ago`, { topics })
        await restoring
      })(),
    )
    return () => {
      run.over = true
      if (run.down) this.#fleet.up(name)
    }
  }

  damageState(name: string, how: StateDamage): End {
    const { history } = this.#fleet
    const peer = this.#fleet.get(name)
    return this.kill(name, () => {
      if (peer.options.ephemeral || !this.#atlas.permits(name, 'state')) return
      const { folderId } = peer
      const isEvident = peer.damageState(how, this.#random)
      this.#fleet.watcherOf(name).onStateDamage(folderId)
      history.note(name, 'lost', stateDamaged, { topics: [], isEvident })
    })
  }

  #diskOf(name: string): HarmedDisk {
    const { history } = this.#fleet
    const peer = this.#fleet.get(name)
    const { disk } = peer
    const [random, atlas, watcher] = [this.#random, this.#atlas, this.#fleet.watcherOf(name)]
    /** Returns whether the fault went to the journal. Only a start reads that file. */
    const harmsJournal = (text: string, harm: (path: string) => void): boolean => {
      const journals = disk.paths().filter((path) => isJournal(path) && disk.size(path) > 0)
      if (peer.running || journals.length === 0 || !random.chance(journalShare)) return false
      if (!atlas.permits(name, 'journal')) return false
      const path = random.pick(journals)
      harm(path)
      history.note(name, 'lost', `${text} ${path}`, { topics: watcher.onDamage() })
      return true
    }
    return {
      wipe() {
        if (!atlas.permits(name, 'wipe')) return
        peer.wipe()
        history.note(name, 'lost', wiped, { topics: watcher.onReplaced() })
      },
      flipBit() {
        if (harmsJournal('a bit of', (path) => disk.flipBit(path))) return
        const paths = [...logsOf(disk.paths()), ...indexesOf(disk.paths())].filter((path) => disk.size(path) > 0)
        if (paths.length === 0) return
        const path = random.pick(paths)
        const isIndex = path.endsWith('.idx')
        const at = disk.flipBit(path, undefined, (from) => isIndex || atlas.permits(name, { path, from, to: from + 1 }))
        // A peer rebuilds a damaged index, and replays its journal at its start, so neither may lose or report
        // anything.
        if (at === undefined || isIndex) return
        const isJournaled = watcher.isJournaled(path, at.position)
        if (isJournaled && !peer.running) return
        history.note(name, 'lost', `a bit of ${path} at ${at.position}`, {
          // A running peer replays its journal only if it crashes before the next checkpoint.
          ...(!isJournaled && { file: path }),
          ...at,
          missedBatches: watcher.copiesIn({ path, from: at.position, to: at.position + 1 }).length === 0,
          topics: watcher.onDamage(path),
        })
      },
      cutEnds(files, bytes) {
        if (harmsJournal('the end of', (path) => disk.cutEnd(path, random.int(1, bytes)))) return
        for (const path of random.sample(logsOf(disk.paths()), files)) {
          const count = random.int(1, bytes)
          const from = (disk.contentOf(path)?.end ?? 0) - count
          if (!atlas.permits(name, { path, from, to: disk.size(path) })) continue
          disk.cutEnd(path, count)
          history.note(name, 'lost', `the end of ${path} is gone`, { topics: watcher.onDamage(path) })
        }
      },
    }
  }
}

function logsOf(paths: string[]): string[] {
  return paths.filter((path) => /^topics\/[^/]*\/\d+\.seg$/.test(path))
}

function indexesOf(paths: string[]): string[] {
  return paths.filter((path) => /^topics\/[^/]*\/\d+\.idx$/.test(path))
}
