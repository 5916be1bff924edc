/** Starts and kills the peer processes of a chaos run, and records each start and kill in the history. */

import { extname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import type { PeerEvent } from '../../../node/index.ts'
import { background } from '../../background.ts'
import { type History, noDisk } from '../../history.ts'
import type { PeerPlan } from '../../plan.ts'
import type { Stage } from '../../workload/stage.ts'
import { FillableDisk } from './disk.ts'
import { Life, sleep } from './life.ts'
import type { Neighbourhood, PeerProcess } from './neighbourhood.ts'
import { type RouteOptions, routeVariable } from './route-options.ts'
import type { Wires } from './wires.ts'

const route = pathToFileURL(join(import.meta.dirname, `route${extname(import.meta.url)}`)).href
const restartMs = 1_000

interface Running {
  process: PeerProcess
  life: Life
  reported: number
}

export interface FleetOptions {
  here: Neighbourhood
  wires: Wires
  history: History
  plans: readonly PeerPlan[]
  fillable: ReadonlySet<string>
  elapsed(): number
  onCrash(text: string): void
}

export class RealFleet implements Stage {
  readonly history: History
  readonly world: Stage['world']
  readonly disks = new Map<string, FillableDisk>()
  readonly #options: FleetOptions
  /** The latest start of each peer. Resolves when the process is running, or was killed as no longer wanted. */
  readonly #starting = new Map<string, Promise<void>>()
  readonly #running = new Map<string, Running>()
  /** The number of the latest attempt to start or stop each peer. The results of older attempts are ignored. */
  readonly #attempts = new Map<string, number>()
  readonly #onUp: ((peer: Life) => void)[] = []
  #closed = false

  constructor(options: FleetOptions) {
    this.#options = options
    this.history = options.history
    this.world = { time: { elapsed: () => options.elapsed() }, sleep, trace: { text: () => {}, mix: () => {} } }
    for (const name of options.fillable) this.disks.set(name, new FillableDisk(this.folderOf(name)))
  }

  onUp(act: (peer: Life) => void): void {
    this.#onUp.push(act)
  }

  get(name: string): Life {
    const running = this.#running.get(name)
    if (running === undefined) throw new Error(`${name} is not running`)
    return running.life
  }

  processes(): PeerProcess[] {
    return [...this.#running.values()].map(({ process }) => process)
  }

  folderOf(name: string): string {
    return this.#options.here.folderOf(name)
  }

  async up(name: string): Promise<void> {
    const attempt = this.#next(name)
    while (this.#attempts.get(name) === attempt && !this.#closed) {
      try {
        const starting = this.#start(name, attempt)
        this.#starting.set(name, starting)
        await starting
        return
      } catch (error) {
        if (this.#attempts.get(name) !== attempt) return
        this.history.note(name, 'start-failed', error instanceof Error ? error.message : String(error))
        await sleep(restartMs)
      }
    }
  }

  /** Kills the peer with SIGKILL. Resolves when no process uses the peer's files, including one that was starting. */
  async down(name: string): Promise<void> {
    this.#next(name)
    const running = this.#running.get(name)
    if (running === undefined) {
      await this.#starting.get(name)?.catch(awaitedElsewhere)
      return
    }
    this.#end(name, running)
    await running.process.kill()
    // Collect the events again, because the last output of the process arrives only after the kill.
    this.#collect(name, running)
  }

  signal(name: string, signal: 'SIGSTOP' | 'SIGCONT'): void {
    const running = this.#running.get(name)
    if (running !== undefined) process.kill(running.process.pid, signal)
  }

  collect(): void {
    for (const [name, running] of this.#running) this.#collect(name, running)
  }

  async close(): Promise<void> {
    this.#closed = true
    await Promise.all([...this.#running.keys()].map((name) => this.down(name)))
    for (const disk of this.disks.values()) disk.close()
  }

  #next(name: string): number {
    const attempt = (this.#attempts.get(name) ?? 0) + 1
    this.#attempts.set(name, attempt)
    return attempt
  }

  async #start(name: string, attempt: number): Promise<void> {
    const { here, wires, onCrash } = this.#options
    const fullFile = this.disks.get(name)?.fullFile
    const options: RouteOptions = { name, port: wires.port, ...(fullFile === undefined ? {} : { fullFile }) }
    const args = this.#isEphemeral(name) ? ['--ephemeral'] : []
    const process = await here.up(name, args, {
      node: ['--no-warnings', '--import', route],
      env: { [routeVariable]: JSON.stringify(options) },
    })
    const running: Running = { process, life: new Life(name, process.client), reported: 0 }
    if (this.#attempts.get(name) !== attempt || this.#closed) {
      running.life.over = true
      await process.kill()
      this.#collect(name, running)
      this.history.note(name, 'start-failed', 'it was ended while it started')
      return
    }
    for (const address of process.addresses) {
      const [, port] = /\/tcp\/(\d+)/.exec(address) ?? []
      if (port !== undefined) wires.setName(Number(port), name)
    }
    this.#running.set(name, running)
    this.history.note(name, 'started')
    this.history.names.set(running.life.peer.id, name)
    for (const act of this.#onUp) running.life.within(() => act(running.life))
    background(
      process.ended.then(({ code }) => {
        if (running.life.over || this.#closed) return
        this.#end(name, running, `ended by itself with ${code}`)
        onCrash(`the process of ${name} ended by itself with ${code}: ${process.errors().slice(-2_000)}`)
        background(this.up(name))
      }),
    )
  }

  #isEphemeral(name: string): boolean {
    return this.#options.plans.some((plan) => plan.name === name && plan.ephemeral)
  }

  #end(name: string, running: Running, how?: string): void {
    this.#collect(name, running)
    running.life.over = true
    this.#running.delete(name)
    this.history.note(name, 'killed', how)
    this.history.processEnded(name)
    if (this.#isEphemeral(name)) this.history.note(name, 'lost', noDisk)
  }

  #collect(peer: string, running: Running): void {
    const { events } = running.process
    for (; running.reported < events.length; running.reported++) {
      const { event, ...rest } = events[running.reported] as { event: string }
      if (event !== 'ready')
        this.history.reported.push({ peer, at: this.#options.elapsed(), event: { type: event, ...rest } as PeerEvent })
    }
  }
}
