/** Restarts the peers that faults have stopped. A peer that the story itself has stopped stays down. */
import { background } from '../background.ts'
import type { Supervisor } from '../fault/machines.ts'
import type { CrashKind, SimPeer } from '../world/peer.ts'
import type { World } from '../world/world.ts'
import { ProcessDied, type StoryProcess } from './process.ts'

const retryMs = 1_000

export class StorySupervisor implements Supervisor {
  readonly world: World
  readonly #processes = new Map<string, StoryProcess>()
  /** The peers that a fault has stopped, until they run again. */
  readonly #stopped = new Map<string, 'down' | 'starting'>()

  constructor(world: World) {
    this.world = world
  }

  get isSettled(): boolean {
    return this.#stopped.size === 0
  }

  add(process: StoryProcess): void {
    this.#processes.set(process.host.name, process)
  }

  get(name: string): SimPeer {
    return this.#processOf(name).host
  }

  down(name: string, how: CrashKind): void {
    if (!this.get(name).alive && !this.#stopped.has(name)) return
    this.#stopped.set(name, 'down')
    this.#processOf(name).crash(how)
  }

  up(name: string): void {
    if (this.#stopped.get(name) !== 'down') return
    this.#stopped.set(name, 'starting')
    background(this.#start(name))
  }

  async #start(name: string): Promise<void> {
    const process = this.#processOf(name)
    try {
      if (!process.running) await process.restart()
    } catch (error) {
      // A peer cannot start on a full disk, for example.
      if (!(error instanceof ProcessDied)) return this.#retry(name)
    }
    if (this.#stopped.get(name) === 'starting') this.#stopped.delete(name)
  }

  async #retry(name: string): Promise<void> {
    this.down(name, 'killed')
    await this.world.sleep(retryMs)
    this.up(name)
  }

  #processOf(name: string): StoryProcess {
    return this.#processes.get(name) as StoryProcess
  }
}
