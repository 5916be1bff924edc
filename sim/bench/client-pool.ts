/** The client processes of one benchmarked system, with the directory and the server that they share. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientReply, ClientRequest } from './client.ts'
import { loadSystem, type SystemName } from './systems/all.ts'
import type { Server, Use } from './systems/system.ts'

const script = join(import.meta.dirname, 'client.ts')
/**
 * The flags that docs/reference/javascript-api.md recommends for busy applications. The clients of all systems use
 * them.
 */
export const nodeFlags = [
  '--heap-growing-percent=60',
  '--external-memory-accounted-in-global-limit',
  '--max-semi-space-size=8',
  '--invocation-count-for-maglev=50',
  '--minimum-invocations-after-ic-update=50',
  '--invocation-count-for-turbofan=30000',
]
/** The file system type of tmpfs, from linux/magic.h. Benchmarks avoid tmpfs, because syncs cost nothing there. */
const tmpfsType = 0x01021994
const lastingFolder = '/var/tmp'
/** How long a client may take to exit. It may have to write a profile first. */
const endMsMax = 10_000

export class ClientPool implements AsyncDisposable {
  readonly folder = mkdtempSync(join(folderOnDisk(), 'grapevine-bench-'))
  readonly #clients: ClientProcess[] = []
  #server: Server | undefined
  /** Retries the removal, because killed processes may still be writing to the directory. */
  readonly #remove = () => rmSync(this.folder, { recursive: true, force: true, maxRetries: 10 })
  #openOf: (number: number) => ClientRequest = () => ({ type: 'close' })

  static async start(system: SystemName, size: number, use: Use): Promise<ClientPool> {
    const pool = new ClientPool()
    process.once('exit', pool.#remove)
    try {
      pool.#server = await (await loadSystem(system)).start(pool.folder)
      const { place } = pool.#server
      pool.#openOf = (number) => ({ type: 'open', system, place, number, of: size, use })
      for (let number = 0; number < size; number++) pool.#clients.push(new ClientProcess())
      await pool.askAll(pool.#openOf)
      return pool
    } catch (error) {
      await pool[Symbol.asyncDispose]()
      throw error
    }
  }

  /** Sends a request to a client and returns the reply. A client handles one request at a time. */
  async ask<T>(number: number, ask: ClientRequest): Promise<T> {
    const client = this.#clients[number]
    if (client === undefined) throw new Error(`there is no client ${number}`)
    return (await client.ask(ask)) as T
  }

  askAll<T>(askOf: (number: number) => ClientRequest): Promise<T[]> {
    return Promise.all(this.#clients.map((_, number) => this.ask<T>(number, askOf(number))))
  }

  kill(number: number): void {
    this.#clients[number]?.kill()
  }

  /** Replaces a client with a new process. Resolves with the time that the new client took to open, in ms. */
  async replace(number: number): Promise<number> {
    await this.#clients[number]?.end()
    this.#clients[number] = new ClientProcess()
    return await this.ask(number, this.#openOf(number))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.end()))
    await this.#server?.stop()
    process.off('exit', this.#remove)
    this.#remove()
  }
}

function folderOnDisk(): string {
  const isInMemory = (path: string) => existsSync(path) && statfsSync(path).type === tmpfsType
  const found = [tmpdir(), lastingFolder].find((path) => !isInMemory(path))
  if (found === undefined) throw new Error(`${tmpdir()} is in memory: set TMPDIR to a folder that is on a disk`)
  return found
}

class ClientProcess {
  readonly #child: ChildProcess = fork(script, {
    serialization: 'advanced',
    execArgv: [...process.execArgv, ...nodeFlags],
  })
  readonly #ended = once(this.#child, 'exit').then((): [ClientReply] => [
    { ok: false, text: 'a client ended too early' },
  ])

  async ask(ask: ClientRequest): Promise<unknown> {
    const heard = once(this.#child, 'message') as Promise<[ClientReply]>
    if (this.#child.connected) this.#child.send(ask)
    const [answer] = await Promise.race([heard, this.#ended])
    if (answer.ok) return answer.value
    throw new Error(answer.text)
  }

  kill(): void {
    this.#child.kill('SIGKILL')
  }

  async end(): Promise<void> {
    if (this.#child.connected) this.#child.disconnect()
    const late = sleep(endMsMax, 'late' as const, { ref: false })
    if ((await Promise.race([this.#ended, late])) === 'late') this.kill()
    await this.#ended
  }
}
