/**
 * Gives each host its own Linux network namespace. The hosts are connected by bridges, which live in one additional
 * namespace. The namespaces do not affect the machine's own network, and disappear when this process exits.
 */

import { type ChildProcess, execFile, type SpawnOptions, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { awaitedElsewhere } from '../../../node/base/tasks.ts'
import type { Tools } from '../chaos/neighbourhood.ts'

const isRoot = process.getuid?.() === 0
/** An unprivileged user can create network namespaces inside a user namespace, if the system allows that. */
const unshare = isRoot ? ['unshare', '-n'] : ['unshare', '-Urn']
const into = (pid: number) => ['nsenter', '-t', String(pid), '-n', ...(isRoot ? [] : ['-U', '--preserve-credentials'])]
const held = ['sh', '-c', 'echo held; exec cat']

/** Returns the reason why this machine cannot create network namespaces, or undefined if it can. */
export function whyNoNetworks(): string | undefined {
  const [program = '', ...args] = [...unshare, 'ip', 'link', 'add', 'lan', 'type', 'bridge']
  const { status, error, stderr } = spawnSync(program, args)
  if (status === 0) return undefined
  return `needs iproute2 and the permission to make network namespaces: ${error?.message ?? String(stderr).trim()}`
}

/** The namespace that holds the bridges, one for each network. */
export class Networks {
  readonly #pid: number
  readonly #use: Tools['use']
  #hosts = 0

  private constructor(pid: number, use: Tools['use']) {
    this.#pid = pid
    this.#use = use
  }

  /** Creates networks with the given names. Each network is isolated from all others. */
  static async on({ use }: Pick<Tools, 'use'>, names: string[]): Promise<Networks> {
    const pid = await hold(use, [...unshare, ...held])
    for (const name of names) await inside(pid, `ip link add ${name} type bridge; ip link set ${name} up`)
    return new Networks(pid, use)
  }

  async host(): Promise<NetworkHost> {
    const pid = await hold(this.#use, [...into(this.#pid), 'unshare', '-n', ...held])
    await inside(pid, 'ip link set lo up')
    return new NetworkHost(++this.#hosts, pid, this.#pid)
  }
}

export class NetworkHost {
  readonly #number: number
  readonly #pid: number
  readonly #bridges: number

  constructor(number: number, pid: number, bridges: number) {
    this.#number = number
    this.#pid = pid
    this.#bridges = bridges
  }

  /** Adds an interface to this host that connects it to `network`. `address` has the form `10.0.0.1/24`. */
  async join(network: string, address: string): Promise<void> {
    const port = `${network}-${this.#number}`
    await inside(this.#bridges, `ip link add ${port} type veth peer name ${network} netns ${this.#pid}`)
    await inside(this.#bridges, `ip link set ${port} master ${network} up`)
    await inside(this.#pid, `ip addr add ${address} dev ${network}; ip link set ${network} up`)
  }

  /** Disconnects the host as if a remote cable were unplugged. The host's own interface stays up. */
  async cutOff(network: string): Promise<void> {
    await inside(this.#bridges, `ip link set ${network}-${this.#number} nomaster`)
  }

  async comeBack(network: string): Promise<void> {
    await inside(this.#bridges, `ip link set ${network}-${this.#number} master ${network}`)
  }

  /** Runs a shell script in this host's network namespace. */
  run(script: string): Promise<void> {
    return inside(this.#pid, script)
  }

  /** Starts a process in this host's network namespace. */
  spawn(command: string[], options: SpawnOptions): ChildProcess {
    return start([...into(this.#pid), ...command], options)
  }
}

function start([program = '', ...args]: string[], options: SpawnOptions): ChildProcess {
  return spawn(program, args, options)
}

/** Starts a process that keeps a namespace alive, and returns the process id. */
async function hold(use: Tools['use'], command: string[]): Promise<number> {
  const child = start(command, { stdio: ['pipe', 'pipe', 'inherit'] })
  const ended = once(child, 'close')
  ended.catch(awaitedElsewhere)
  use(async () => {
    child.kill('SIGKILL')
    await ended
  })
  await once(child.stdout as NonNullable<typeof child.stdout>, 'data')
  return child.pid as number
}

async function inside(pid: number, script: string): Promise<void> {
  const [program = '', ...args] = [...into(pid), 'sh', '-ec', script]
  await promisify(execFile)(program, args)
}
