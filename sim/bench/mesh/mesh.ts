/** Runs connected peers in separate processes, for benchmarks of a whole cluster. */

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import type { Answer, Ask } from './peer.ts'

export interface MeshOptions {
  peers: number
  /** A directory that contains another version of Grapevine to run. Default: this version. */
  checkout?: string | undefined
  execArgv?: readonly string[]
  /**
   * `new` gives each peer an empty data directory, and a path gives each a copy of that directory. Default: in memory.
   */
  data?: 'new' | (string & {})
}

export class MeshPeer {
  readonly #child: ChildProcess
  readonly #ended: Promise<[Answer]>
  #last: Promise<unknown> = Promise.resolve()

  constructor(child: ChildProcess) {
    this.#child = child
    this.#ended = once(child, 'exit').then(() => [{ ok: false, text: 'a peer ended too early' }])
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Sends a request to the peer process and returns the reply. Concurrent requests are sent one at a time. */
  ask<T>(ask: Ask): Promise<T> {
    const answer = this.#last.then(() => {
      this.#child.send(ask)
      return this.next<T>()
    })
    this.#last = answer.catch(awaitedElsewhere)
    return answer
  }

  async next<T>(): Promise<T> {
    const stop = new AbortController()
    const message = once(this.#child, 'message', { signal: stop.signal }) as Promise<[Answer]>
    message.catch(awaitedElsewhere)
    const [answer] = await Promise.race([message, this.#ended])
    stop.abort()
    if (answer.ok) return answer.value as T
    throw new Error(answer.text)
  }

  async end(): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#ended
  }
}

export class Mesh implements AsyncDisposable {
  readonly peers: MeshPeer[] = []
  readonly #folder = mkdtempSync(join(tmpdir(), 'grapevine-mesh-'))

  static async start({ peers, checkout, execArgv = [], data }: MeshOptions): Promise<Mesh> {
    const mesh = new Mesh()
    const root = checkout ?? join(import.meta.dirname, '../../..')
    const join_: string[] = []
    try {
      for (let i = 0; i < peers; i++) {
        const folder = join(mesh.#folder, `${i}`)
        if (data !== undefined && data !== 'new') cpSync(data, folder, { recursive: true })
        const where = data === undefined ? {} : { data: folder }
        const options = JSON.stringify({ listen: ['/ip4/127.0.0.1/tcp/0'], join: join_, ...where })
        const child = fork(join(import.meta.dirname, 'peer.ts'), [root, options], {
          execArgv: [...process.execArgv, '--expose-gc', ...execArgv],
        })
        const peer = new MeshPeer(child)
        mesh.peers.push(peer)
        const [address] = await peer.next<string[]>()
        if (address !== undefined) join_.push(address)
      }
      await mesh.#linked()
      return mesh
    } catch (error) {
      await mesh[Symbol.asyncDispose]()
      throw error
    }
  }

  async #linked(): Promise<void> {
    for (const peer of this.peers)
      while ((await peer.ask<number>({ type: 'friends' })) < this.peers.length - 1) await sleep(100)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.peers.map((peer) => peer.end()))
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
