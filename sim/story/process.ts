/** The process of a simulated peer: it starts, runs the test's programs, takes the test's calls, and dies. */
import type { Peer, PeerId } from '../../node/index.ts'
import type { CrashKind, SimPeer } from '../world/peer.ts'
import type { CallInside } from './proxy.ts'

/** The peer's process crashed during a call, or is not running. A call is not retried in the restarted process. */
export class ProcessDied extends Error {
  constructor(name: string) {
    super(`the process of ${name} that was asked is not running: it was crashed or stopped`)
    this.name = 'ProcessDied'
  }
}

/** Application code that runs inside the peer's simulated process. */
export type Program = (peer: Peer) => Promise<unknown> | unknown

interface Life {
  /** Set by `drain` and `close`. From then on, a failing program no longer fails the simulation. */
  isEnding: boolean
}

export class StoryProcess {
  readonly host: SimPeer
  /** The id of the latest start. */
  id: PeerId | undefined
  readonly #fail: (error: unknown) => void
  readonly #programs: Program[] = []
  /** Rejects the calls that are under way. A race with one promise of death would keep every call in memory. */
  readonly #rejects = new Set<(error: Error) => void>()
  #life: Life | undefined
  #crashes = 0

  /** `fail` ends the simulation because a program failed. */
  constructor(host: SimPeer, fail: (error: unknown) => void) {
    this.host = host
    this.#fail = fail
  }

  get running(): boolean {
    return this.#life !== undefined
  }

  run(program: Program): void {
    this.#programs.push(program)
    if (this.running) this.#begin(program)
  }

  /** Rejects with `ProcessDied` if the process crashes before it has started. */
  async restart(): Promise<void> {
    this.crash('killed')
    const crashes = this.#crashes
    const peer = await this.#unlessDead(this.host.start())
    if (this.#crashes !== crashes) throw new ProcessDied(this.host.name)
    this.id = peer.id
    this.#life = { isEnding: false }
    for (const program of this.#programs) this.#begin(program)
  }

  crash(how: CrashKind): void {
    this.host.crash(how)
    this.#crashes++
    this.#life = undefined
    for (const reject of this.#rejects) reject(new ProcessDied(this.host.name))
    this.#rejects.clear()
  }

  expectEnd(): void {
    if (this.#life !== undefined) this.#life.isEnding = true
  }

  within<R>(act: (peer: Peer) => R): R {
    if (!this.running) throw new ProcessDied(this.host.name)
    return this.host.within(() => act(this.host.peer))
  }

  async ask<R>(act: (peer: Peer) => Promise<R>, life = this.#life): Promise<R> {
    if (life !== this.#life) throw new ProcessDied(this.host.name)
    return this.#unlessDead(this.within(act))
  }

  /** Returns a caller that is bound to the current process, so that its calls fail after a restart. */
  asking(): CallInside {
    const life = this.#life
    return (act) => this.ask(act, life)
  }

  /** Returns a handle that `wrap` makes of what `open` returns. The handle is opened again after each restart. */
  following<Inside, Handle extends object>(
    open: (peer: Peer) => Inside,
    wrap: (ask: CallInside, inside: Inside) => Handle,
  ): Handle {
    const make = () => wrap(this.asking(), this.within(open))
    let handle = make()
    let life = this.#life
    return new Proxy(handle, {
      get: (_, name) => {
        if (this.#life !== undefined && this.#life !== life) {
          handle = make()
          life = this.#life
        }
        return Reflect.get(handle, name)
      },
    })
  }

  #unlessDead<R>(call: Promise<R>): Promise<R> {
    const { promise, resolve, reject } = Promise.withResolvers<R>()
    this.#rejects.add(reject)
    Promise.resolve(call).then(resolve, reject)
    return promise.finally(() => this.#rejects.delete(reject))
  }

  #begin(program: Program): void {
    const life = this.#life
    this.within(async (peer) => program(peer)).catch((error) => {
      if (this.#life === life && !life?.isEnding) this.#fail(error)
    })
  }
}
