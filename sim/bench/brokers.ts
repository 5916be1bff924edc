/** Starts the brokers of one system in a temporary directory. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ProcessUse, processUse } from './process-use.ts'
import { Daemon } from './systems/daemon.ts'
import type { BrokerCommand } from './systems/serving-peers.ts'

export type CommandsIn = (folder: string) => Promise<BrokerCommand[]>

export interface Brokers {
  ports: number[]
  folder: string
  /** Retries `attempt` until it succeeds. See `Daemon.ready`. */
  ready(attempt: () => Promise<unknown>): Promise<void>
  /** Sums a figure over all brokers. */
  total(figure: keyof ProcessUse): number
}

// Exiting stops the brokers, which a signal does not reach.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))

export async function withBrokers<T>(commandsIn: CommandsIn, act: (brokers: Brokers) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-bench-'))
  const commands = await commandsIn(folder)
  const ports = commands.map(({ port }) => port)
  const daemons = commands.map(({ program, args }) => new Daemon(program, args, {}))
  try {
    await Promise.all(daemons.map((daemon, at) => daemon.ready(() => reach(ports[at] as number))))
    return await act({
      ports,
      folder,
      ready: (attempt) => (daemons[0] as Daemon).ready(attempt),
      total: (figure) => daemons.reduce((sum, { pid }) => sum + processUse(pid)[figure], 0),
    })
  } finally {
    await Promise.all(daemons.map((daemon) => daemon.stop()))
    rmSync(folder, { recursive: true, force: true })
  }
}

async function reach(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect').finally(() => socket.destroy())
}

/** Runs `act`, which returns its duration in ms, and describes the rate and the brokers' CPU time for a message. */
export async function rateOf(brokers: Brokers, messages: number, act: () => Promise<number>): Promise<string> {
  const before = brokers.total('processorMs')
  const perSecond = Math.round((messages / (await act())) * 1_000)
  const micros = ((brokers.total('processorMs') - before) / messages) * 1_000
  return `${String(perSecond).padStart(7)}/s at ${micros.toFixed(1).padStart(6)} µs of CPU`
}
