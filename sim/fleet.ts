/** Starts and stops the processes of simulated peers, and records each start and stop in the history. */

import { background } from './background.ts'
import type { StoredBatch } from './disks/history.ts'
import { DiskWatcher } from './disks/watcher.ts'
import { type History, noDisk } from './history.ts'
import type { Plan } from './plan.ts'
import { isServer } from './shape.ts'
import type { CrashKind, SimPeer } from './world/peer.ts'
import type { World } from './world/world.ts'

const restartMs = 1_000

export class Fleet {
  readonly world: World
  readonly history: History
  readonly #peers = new Map<string, SimPeer>()
  readonly #watchers = new Map<string, DiskWatcher>()
  readonly #onUp: ((peer: SimPeer) => void)[] = []
  /** The number of the latest attempt to start each peer. The results of older attempts are ignored. */
  readonly #attempts = new Map<string, number>()

  constructor(world: World, history: History, { peers, workload }: Pick<Plan, 'peers' | 'workload'>) {
    this.world = world
    this.history = history
    const { amnesic = [], names } = workload
    const expectPeers = names?.expectsPeers ? peers.filter(isServer).length : 1
    const batches = new Map<string, StoredBatch>()
    for (const plan of peers) {
      const { name, join, role, zone, router, ephemeral, machine, skewMs, driftPerMille } = plan
      if (router) world.network.behindRouters.add(name)
      const peer = world.addPeer({
        name,
        ...(isServer(plan) && { expectPeers }),
        amnesic: amnesic.includes(name),
        join: join.map((other) => ({ address: `/memory/${other}` })),
        ...(role === undefined ? {} : { role }),
        ...(zone === undefined ? {} : { zone }),
        ...(ephemeral === undefined ? {} : { ephemeral }),
        ...(machine === undefined ? {} : { machine }),
        ...(skewMs === undefined ? {} : { skewMs }),
        ...(driftPerMille === undefined ? {} : { driftPerMille }),
      })
      peer.onEvent = (event) => history.reported.push({ peer: name, at: world.time.elapsed(), event })
      peer.onEntry = (entry) => {
        history.deletions.learn(name, entry)
        history.logNames.learn(name, entry)
        history.gateways.learn(name, entry)
        history.groups.learn(entry)
        history.metadata.learn(entry)
      }
      peer.onBatch = ({ head }) => history.deletions.onBatch(head)
      const watcher = new DiskWatcher(name, history, batches)
      peer.onDisk = (disk) => watcher.watch(disk)
      this.#watchers.set(name, watcher)
      this.#peers.set(name, peer)
    }
  }

  get peers(): SimPeer[] {
    return [...this.#peers.values()]
  }

  get(name: string): SimPeer {
    const peer = this.#peers.get(name)
    if (peer === undefined) throw new Error(`the plan has no peer ${name}`)
    return peer
  }

  watcherOf(name: string): DiskWatcher {
    return this.#watchers.get(name) as DiskWatcher
  }

  onUp(act: (peer: SimPeer) => void): void {
    this.#onUp.push(act)
  }

  up(name: string): void {
    const peer = this.get(name)
    if (peer.alive) return
    const attempt = (this.#attempts.get(name) ?? 0) + 1
    this.#attempts.set(name, attempt)
    peer.start().then(
      () => {
        if (this.#attempts.get(name) !== attempt) return
        this.history.note(name, 'started')
        this.history.names.set(peer.peer.id, name)
        this.watcherOf(name).onStarted(peer.peer.id)
        for (const act of this.#onUp) peer.within(() => act(peer))
      },
      (error: unknown) => {
        if (this.#attempts.get(name) !== attempt) return
        this.history.note(name, 'start-failed', error instanceof Error ? error.message : String(error))
        peer.crash('killed')
        background(
          this.world.sleep(restartMs).then(() => {
            if (this.#attempts.get(name) === attempt) this.up(name)
          }),
        )
      },
    )
  }

  /** Crashes the peer as if its process had a bug, then restarts the peer as a supervisor would. */
  crash(name: string): void {
    this.world.time.apart(() => {
      this.down(name, 'killed')
      background(this.world.sleep(restartMs).then(() => this.up(name)))
    })
  }

  /** Kills the peer's process, even if the process is still starting. */
  down(name: string, how: CrashKind): void {
    const peer = this.get(name)
    this.#attempts.set(name, (this.#attempts.get(name) ?? 0) + 1)
    peer.crash(how)
    this.history.note(name, how)
    this.history.processEnded(name)
    const watcher = this.watcherOf(name)
    // The unsynced writes that survive a power cut are copies from now on.
    if (how === 'power' || peer.options.ephemeral) watcher.survey()
    if (peer.options.ephemeral) this.history.note(name, 'lost', noDisk, { topics: watcher.onReplaced() })
  }
}
