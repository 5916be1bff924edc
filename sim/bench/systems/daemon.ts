import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer, type Server as Listener } from 'node:net'
import { delimiter, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expecting } from '../../../node/base/tasks.ts'
import type { Server } from './system.ts'

/** Additional directories to search, because Debian and others install servers outside the usual PATH. */
const besides = ['/usr/sbin', '/usr/local/sbin', '/usr/local/bin', '/opt/homebrew/sbin', '/opt/homebrew/bin']
/** The timeout for a server to start. It is generous because other processes may be loading the machine. */
const readyMsMax = 180_000
const endMsMax = 10_000

export function programOf(name: string, first?: string): string | undefined {
  const folders = [...(process.env.PATH ?? '').split(delimiter), ...besides]
  return [...(first === undefined ? [] : [first]), ...folders.map((folder) => join(folder, name))].find(existsSync)
}

export function versionIn(program: string, args: readonly string[]): string | undefined {
  const { stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' })
  return /\d+\.\d+\.\d+/.exec(`${stdout}${stderr}`)?.[0]
}

/** Ports below those that the system picks for outgoing connections and for listeners on port 0. */
const blocks = { first: 10_100, end: 15_100, size: 50 }
const ownPorts = reservedPorts()

/** Returns a port that stays free while its server starts or restarts. */
export async function freePort(): Promise<number> {
  const { done, value } = await ownPorts.next()
  if (done) throw new Error(`there is no free port from ${blocks.first} to ${blocks.end}`)
  return value
}

/** A process reserves a block of ports by listening on the first one until the process ends. */
async function* reservedPorts(): AsyncGenerator<number> {
  const count = (blocks.end - blocks.first) / blocks.size
  for (let turn = 0; turn < count; turn++) {
    const first = blocks.first + ((process.pid + turn) % count) * blocks.size
    if ((await listenerAt(first)) === undefined) continue
    for (let port = first + 1; port < first + blocks.size; port++) {
      const probe = await listenerAt(port)
      if (probe === undefined) continue
      await once(probe.close(), 'close')
      yield port
    }
  }
}

function listenerAt(port: number): Promise<Listener | undefined> {
  const listener = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1')
  return once(listener, 'listening').then(() => listener.unref(), expecting('EADDRINUSE', 'EACCES'))
}

export async function clusterOf(starting: readonly Promise<Server>[]): Promise<Server> {
  const started: Server[] = []
  const stop = async () => {
    await Promise.all(started.map((server) => server.stop()))
  }
  const settled = await Promise.allSettled(starting.map(async (server) => started.push(await server)))
  const failed = settled.find(({ status }) => status === 'rejected')
  if (failed?.status !== 'rejected')
    return { place: started.map(({ place }) => place).join(' '), group: started[0]?.group, stop }
  await stop()
  throw failed.reason
}

export function placeFor(client: number, place: string): string {
  const places = place.split(' ')
  return places[client % places.length] as string
}

/** A server process. The server and its children are killed when this process exits, if they are still running. */
export class Daemon {
  readonly #child: ChildProcess
  readonly #name: string
  readonly #kill = () => this.#signal('SIGKILL')
  #output = ''

  constructor(program: string, args: readonly string[], options: SpawnOptions) {
    this.#name = program
    // Start the server in its own process group, so that its children can be killed with it.
    this.#child = spawn(program, args, { ...options, detached: true, stdio: ['ignore', 'pipe', 'pipe'] })
    const keep = (text: string) => {
      this.#output = (this.#output + text).slice(-4_000)
    }
    this.#child.stdout?.setEncoding('utf8').on('data', keep)
    this.#child.stderr?.setEncoding('utf8').on('data', keep)
    // Prepend the handler, so that the server is killed before another exit handler removes its directory.
    process.prependOnceListener('exit', this.#kill)
  }

  get pid(): number {
    return this.#child.pid as number
  }

  /** Retries `attempt` until it succeeds. If the server exits or the wait times out, stops the server and rejects. */
  async ready(attempt: () => Promise<unknown>): Promise<void> {
    for (const end = performance.now() + readyMsMax; ; await sleep(100)) {
      try {
        await attempt()
        return
      } catch (cause) {
        if (!this.#hasEnded && performance.now() < end) continue
        const what = this.#hasEnded ? 'ended before it was ready' : 'is not ready'
        await this.stop()
        throw new Error(`${this.#name} ${what}:\n${this.#output}`, { cause })
      }
    }
  }

  async stop(): Promise<void> {
    process.off('exit', this.#kill)
    if (this.#hasEnded) return
    const ended = once(this.#child, 'exit')
    this.#signal('SIGTERM')
    if ((await Promise.race([ended, sleep(endMsMax, 'late', { ref: false })])) === 'late') this.#kill()
    await ended
    this.#kill()
  }

  get #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null
  }

  #signal(signal: NodeJS.Signals): void {
    if (this.#child.pid === undefined) return
    try {
      process.kill(-this.#child.pid, signal)
    } catch (error) {
      expecting('ESRCH', 'EPERM')(error)
    }
  }
}
