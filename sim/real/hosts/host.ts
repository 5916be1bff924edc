/** A host that runs a peer with a gateway, and an application that uses it. The peer is restarted when it exits. */

import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { background } from '../../background.ts'
import type { Tools } from '../chaos/neighbourhood.ts'
import { until } from '../chaos/until.ts'
import { commandScript, compileCacheOf } from '../command.ts'
import type { NetworkHost } from './network.ts'

/** The restart delay, equal to `RestartSec` in the systemd unit that ships with Grapevine. */
const restartMs = 1_000
/** The timeout for a peer to start. It is generous because a busy machine starts processes slowly. */
const readyMs = 180_000

export class Host {
  readonly name: string
  /** The id of the peer. */
  id = ''
  readonly network: NetworkHost
  readonly #root: string
  readonly #env: NodeJS.ProcessEnv
  readonly #children = new Set<ChildProcess>()
  #peer: ChildProcess | undefined
  readonly #programs: ChildProcess[] = []
  /** How many times the peer has started and reported that it is ready. */
  #ready = 0
  #losesDisk = false
  #outage: Promise<unknown> | undefined
  #closed = false

  constructor(name: string, network: NetworkHost, { use, dir }: Tools, mesh = 'hosts') {
    this.name = name
    this.network = network
    this.#root = dir()
    const runtime = join(this.#root, 'run')
    mkdirSync(runtime, { mode: 0o700 })
    this.#env = { ...process.env, XDG_RUNTIME_DIR: runtime, TMPDIR: this.#root, GRAPEVINE_MESH: mesh }
    for (const each of ['GRAPEVINE_API', 'GRAPEVINE_DATA', 'GRAPEVINE_TOKEN']) delete this.#env[each]
    // Kill the children even if this process is interrupted.
    process.once('exit', this.#killAll)
    use(() => this.#close())
  }

  /** Starts the peer, and resolves when its gateway is ready. `options` are further options of `grapevine up`. */
  async up(options: readonly string[]): Promise<void> {
    background(this.#supervise(options))
    await until(() => this.#ready > 0, readyMs, `the peer of ${this.name} is ready`)
  }

  /** Ends the peer with a signal, and resolves when the restarted peer is ready. */
  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const { pid } = this.#peer ?? {}
    if (pid === undefined) throw new Error(`${this.name} has no peer to kill`)
    const before = this.#ready
    // `nsenter` replaces itself with the command that it runs, so this pid belongs to the peer.
    process.kill(pid, signal)
    await until(() => this.#ready > before, readyMs, `the peer of ${this.name} is ready again`)
  }

  /** Like `kill`, but the peer returns with an empty disk and a new id. */
  wipe(): Promise<void> {
    this.#losesDisk = true
    return this.kill()
  }

  /** Stops the peer in order, and starts it again when `during` has ended. */
  async whileStopped(during: () => Promise<void>): Promise<void> {
    const [peer, before] = [this.#peer as ChildProcess, this.#ready]
    this.#outage = once(peer, 'close').then(during)
    peer.kill('SIGTERM')
    await this.#outage
    await until(() => this.#ready > before, readyMs, `the peer of ${this.name} is ready again`)
  }

  async pause(ms: number): Promise<void> {
    this.#peer?.kill('SIGSTOP')
    await sleep(ms)
    this.#peer?.kill('SIGCONT')
  }

  /** Runs a command against this host's peer, and returns its output. Rejects if the command fails. */
  async command(args: readonly string[]): Promise<string> {
    const child = this.#start(
      [process.execPath, commandScript, ...args, '--data', join(this.#root, 'data')],
      compileCacheOf(args[0]),
    )
    const [output, [code]] = await Promise.all([text(child.stdout as Readable), once(child, 'close')])
    if (code !== 0) throw new Error(`${args.join(' ')} failed: ${readFileSync(join(this.#root, 'errors'), 'utf8')}`)
    return output
  }

  cutOff(): Promise<void> {
    return this.network.cutOff('lan')
  }

  comeBack(): Promise<void> {
    return this.network.comeBack('lan')
  }

  /** Starts an application, which must print one JSON value per line. */
  run<Line>(command: string[], onLine: (line: Line) => void): void {
    const child = this.#start(command)
    if (child.stdout !== null) createInterface(child.stdout).on('line', (line) => onLine(JSON.parse(line)))
    this.#programs.push(child)
  }

  /** Throws if an application has exited. The error includes the stderr output of this host's processes. */
  requireProgram(): void {
    if (this.#programs.every(({ exitCode }) => exitCode === null)) return
    throw new Error(`the program of ${this.name} has ended: ${readFileSync(join(this.#root, 'errors'), 'utf8')}`)
  }

  async #supervise(options: readonly string[]): Promise<void> {
    while (!this.#closed) {
      const data = join(this.#root, 'data')
      const args = ['up', '--json', '--data', data, '--listen', '/ip4/0.0.0.0/tcp/4001', ...options]
      const child = this.#start([process.execPath, commandScript, ...args], compileCacheOf('up'))
      this.#peer = child
      if (child.stdout !== null)
        createInterface(child.stdout).on('line', (line) => {
          const { event, id } = JSON.parse(line)
          if (event !== 'ready') return
          this.id = id
          this.#ready++
        })
      await once(child, 'close')
      if (this.#losesDisk) rmSync(data, { recursive: true })
      this.#losesDisk = false
      await Promise.allSettled([sleep(restartMs), this.#outage])
    }
  }

  #start(command: string[], env: NodeJS.ProcessEnv = {}): ChildProcess {
    const child = this.network.spawn(command, {
      env: { ...this.#env, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    child.stderr?.pipe(createWriteStream(join(this.#root, 'errors'), { flags: 'a' }))
    this.#children.add(child)
    child.once('close', () => this.#children.delete(child))
    return child
  }

  readonly #killAll = () => {
    for (const child of this.#children) child.kill('SIGKILL')
  }

  async #close(): Promise<void> {
    this.#closed = true
    process.off('exit', this.#killAll)
    this.#killAll()
    await until(() => this.#children.size === 0, 10_000, `all processes of ${this.name} are gone`)
  }
}
