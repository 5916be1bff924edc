/**
 * Runs peers and commands as child processes, for chaos runs and tests. The peers get their own data and rendezvous
 * directories, so they never discover other peers on this machine. All children are killed when the run or this process
 * ends.
 */

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Writable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectPeer, type Peer, type PeerStatus } from '../../../node/index.ts'
import { background } from '../../background.ts'
import { commandScript, compileCacheOf } from '../command.ts'
import { until } from './until.ts'

const readyMs = 40_000
/**
 * How long to wait for the pipes of a process to close after it exits. Linux can keep the pipes of a killed process
 * open for minutes while it cleans up the process's io_uring.
 */
const closeMs = 5_000
const tokenInMemory = 'neighbours'

/** `dir` creates a temporary directory. `use` registers a cleanup function to call at the end. */
export interface Tools {
  dir(): string
  use(undo: () => unknown): unknown
}

export interface Start {
  node?: readonly string[]
  env?: Readonly<Record<string, string>>
  detached?: boolean
}

export interface PeerLine {
  event: string
  [field: string]: unknown
}

export interface CommandResult {
  code: number | string
  stdout: Buffer
  stderr: string
}

export interface RunningCommand {
  readonly pid: number
  readonly stdin: Writable
  output(): Buffer
  errors(): string
  readonly ended: Promise<CommandResult>
  kill(): Promise<void>
}

/** A peer that a `Neighbourhood` has started. */
export interface PeerProcess {
  readonly name: string
  readonly pid: number
  readonly id: string
  readonly addresses: string[]
  readonly data: string
  readonly events: PeerLine[]
  errors(): string
  run(args: string[], stdin?: string | Buffer): Promise<CommandResult>
  start(args: string[], onLine?: (line: string) => void): RunningCommand
  readonly client: Peer
  status(): Promise<PeerStatus>
  event(name: string, ms?: number): Promise<PeerLine>
  readonly ended: Promise<CommandResult>
  kill(): Promise<void>
  stop(): Promise<number | string>
}

/** Starts peers and commands as real processes that discover only each other. */
export class Neighbourhood {
  readonly root: string
  readonly #main: string
  readonly #env: NodeJS.ProcessEnv
  readonly #children = new Set<ChildProcess>()

  /** `main` is the path of the script that implements the `grapevine` command. */
  constructor({ use, dir }: Tools, main: string = commandScript) {
    this.root = dir()
    this.#main = main
    const runtime = join(this.root, 'run')
    // Peers reject a rendezvous directory that other users can access.
    mkdirSync(runtime, { mode: 0o700 })
    this.#env = {
      ...process.env,
      XDG_RUNTIME_DIR: runtime,
      XDG_DATA_HOME: join(this.root, 'data'),
      XDG_CONFIG_HOME: join(this.root, 'config'),
      TMPDIR: this.root,
      GRAPEVINE_TEST_REPORT: '',
    }
    for (const name of ['GRAPEVINE_API', 'GRAPEVINE_DATA', 'GRAPEVINE_MESH', 'GRAPEVINE_TOKEN', 'NODE_OPTIONS'])
      delete this.#env[name]
    const killAll = () => {
      for (const child of this.#children) child.kill('SIGKILL')
    }
    process.once('exit', killAll)
    use(async () => {
      process.off('exit', killAll)
      killAll()
      await until(() => this.#children.size === 0, 10_000, 'every process is gone')
    })
  }

  folderOf(name: string): string {
    return join(this.root, 'peers', name)
  }

  /** Starts `grapevine up --json` and waits for `ready`. Reusing a `name` reuses that peer's data directory. */
  async up(name: string, args: string[] = [], start: Start = {}): Promise<PeerProcess> {
    const data = args.includes('--ephemeral') ? '' : this.folderOf(name)
    const events: PeerLine[] = []
    const onLine = (line: string) => void events.push(JSON.parse(line))
    const running = this.start(['up', '--json', ...(data ? ['--data', data] : []), ...args], onLine, start)
    try {
      return await this.#ready(name, data, running, events)
    } catch (error) {
      // Kill the process, or it would keep its data directory locked.
      await running.kill()
      throw error
    }
  }

  async #ready(name: string, data: string, running: RunningCommand, events: PeerLine[]): Promise<PeerProcess> {
    let gone: CommandResult | undefined
    background(
      running.ended.then((result) => {
        gone = result
      }),
    )
    await until(() => events.length > 0 || gone, readyMs).catch(() => {
      throw new Error(`peer ${name} did not say ready within ${readyMs} ms: ${running.errors()}`)
    })
    if (gone) throw new Error(`peer ${name} ended with ${gone.code}: ${gone.stderr}`)
    const [ready] = events as unknown as [{ id: string; addresses: string[]; api: string; event: string }]
    if (ready.event !== 'ready') throw new Error(`peer ${name} began with ${JSON.stringify(ready)}`)
    const place = data ? ['--data', data] : ['--api', ready.api]
    const run = (command: string[], stdin?: string | Buffer) => this.run([...command, ...place], stdin)
    const token = data ? readFileSync(join(data, 'token'), 'utf8') : tokenInMemory
    // Retry on a timeout, because on a busy machine a peer's first response can take longer than the client waits.
    const connect = () =>
      connectPeer({ api: ready.api, token }).catch((error: Error) => {
        if (gone !== undefined || !error.message.includes('did not respond within')) throw error
        return undefined
      })
    const client = await until(connect, readyMs, `peer ${name} answers`)
    background(running.ended.then(() => client.close()))
    return {
      name,
      pid: running.pid,
      id: ready.id,
      addresses: ready.addresses,
      data,
      events,
      errors: running.errors,
      run,
      start: (command, onLine) => this.start([...command, ...place], onLine),
      client,
      status: () => client.status(),
      event: (event, ms) =>
        until(() => events.find((line) => line.event === event), ms, `peer ${name} tells of ${event}`),
      ended: running.ended,
      kill: running.kill,
      stop: async () => {
        process.kill(running.pid, 'SIGTERM')
        return (await running.ended).code
      },
    }
  }

  async run(args: string[], stdin: string | Buffer = ''): Promise<CommandResult> {
    const running = this.start(args)
    running.stdin.end(stdin)
    return running.ended
  }

  /** Starts a command. If `onLine` is given, it receives each line of stdout, and stdout is not buffered. */
  start(
    args: string[],
    onLine?: (line: string) => void,
    { node = [], env: more = {}, detached = false }: Start = {},
  ): RunningCommand {
    // Commands normally read the token from the peer's data directory, but an ephemeral peer has none.
    const token = args.includes('--ephemeral') || args.includes('--api') ? { GRAPEVINE_TOKEN: tokenInMemory } : {}
    const env = { ...this.#env, ...compileCacheOf(args[0]), ...token, ...more }
    const child = spawn(process.execPath, [...node, this.#main, ...args], {
      cwd: this.root,
      env,
      stdio: 'pipe',
      detached,
    })
    this.#children.add(child)
    const pieces: Buffer[] = []
    const words: Buffer[] = []
    const stdout = onLine ? lines(onLine) : (piece: Buffer) => pieces.push(piece)
    child.stdout.on('data', stdout)
    child.stderr.on('data', (piece) => words.push(piece))
    // Ignore EPIPE, which occurs when writing to a command that was killed.
    child.stdin.on('error', () => {})
    const output = () => Buffer.concat(pieces)
    const errors = () => Buffer.concat(words).toString()
    const closed = once(child, 'close')
    const late = once(child, 'exit').then(() => sleep(closeMs, undefined, { ref: false }))
    const ended = Promise.race([closed, late]).then((): CommandResult => {
      this.#children.delete(child)
      // Open pipes would keep this process running.
      for (const pipe of [child.stdin, child.stdout, child.stderr]) pipe.destroy()
      return { code: child.exitCode ?? child.signalCode ?? '', stdout: output(), stderr: errors() }
    })
    const kill = async () => {
      child.kill('SIGKILL')
      await ended
    }
    return { pid: child.pid ?? 0, stdin: child.stdin, output, errors, ended, kill }
  }
}

/** Returns the command's result if the exit code is 0. Otherwise, throws an error that includes the output. */
export async function ok(result: Promise<CommandResult>): Promise<CommandResult> {
  const { code, stdout, stderr } = await result
  if (code === 0) return { code, stdout, stderr }
  throw new Error(`exit ${code}: ${stderr.trim()}\n…${stdout.subarray(-200)}`)
}

function lines(onLine: (line: string) => void): (piece: Buffer) => void {
  let rest = ''
  return (piece) => {
    const parts = (rest + piece).split('\n')
    rest = parts.pop() ?? ''
    for (const part of parts) onLine(part)
  }
}
