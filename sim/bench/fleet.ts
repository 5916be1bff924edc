/** Runs peer processes that form an isolated cluster. Traffic on their local APIs does not count as sent bytes. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectPeer, type Peer } from '../../node/index.ts'
import { commandScript, compileCacheOf } from '../real/command.ts'

export class Fleet implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'grapevine-bench-'))
  readonly peers: Peer[] = []
  readonly #children: ChildProcess[] = []
  readonly #end = () => {
    for (const child of this.#children) child.kill('SIGKILL')
    // Retry the removal, because killed peers may still be writing to the directory.
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 })
  }

  constructor() {
    process.once('exit', this.#end)
  }

  /**
   * Starts `count` peers. Resolves when each is connected to `friendsMin` peers, or to all others if there are fewer.
   */
  static async start(count: number, friendsMin = 4): Promise<Fleet> {
    const fleet = new Fleet()
    mkdirSync(join(fleet.folder, 'run'), { mode: 0o700 })
    for (let i = 0; i < count; i++) fleet.peers.push(await fleet.#up(join(fleet.folder, `peer-${i}`)))
    const wanted = Math.min(friendsMin, count - 1)
    for (const peer of fleet.peers) while ((await peer.status()).friends < wanted) await sleep(50)
    return fleet
  }

  async #up(data: string): Promise<Peer> {
    const child = spawn(process.execPath, [commandScript, 'up', '--json', '--data', data], {
      env: {
        ...process.env,
        ...compileCacheOf('up'),
        XDG_RUNTIME_DIR: join(this.folder, 'run'),
        XDG_CONFIG_HOME: this.folder,
        GRAPEVINE_MESH: '',
        GRAPEVINE_TOKEN: '',
      },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    this.#children.push(child)
    const lines = createInterface({ input: child.stdout })
    const [line] = await Promise.race([once(lines, 'line'), once(child, 'exit').then(() => [])])
    if (line === undefined) throw new Error('a peer ended before it was ready')
    return connectPeer({ api: JSON.parse(line).api, token: readFileSync(join(data, 'token'), 'utf8') })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    process.off('exit', this.#end)
    for (const peer of this.peers) {
      // The process is killed next, whether or not its client has closed.
      await peer.close().catch(() => undefined)
    }
    this.#end()
  }
}
