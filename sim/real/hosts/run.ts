/**
 * Runs three hosts in separate network namespaces. Each host has a peer that serves SQS to a local application. One
 * host sends messages, and the other two receive them. Every few seconds, one host is disconnected from the network, or
 * its peer is killed.
 */
import { extname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Rng } from '../../world/random.ts'
import type { Tools } from '../chaos/neighbourhood.ts'
import { until } from '../chaos/until.ts'
import { Host } from './host.ts'
import { Ledger, type Verdict } from './ledger.ts'
import type { Line, ProgramOptions } from './line.ts'
import { Networks } from './network.ts'

export interface HostsOptions {
  messages: number
  perSecond: number
  fifo: boolean
  visibilityMs: number
  /** The seed for the random choice and timing of the faults. */
  seed: number
  everyMs: number
  /** The longest time for which a host is disconnected. */
  cutMs: number
  onProgress(line: string): void
}

export interface HostsResult extends Verdict {
  ledger: Ledger
  seconds: string
}

const program = join(import.meta.dirname, `program${extname(import.meta.url)}`)
const names = ['sender', 'left', 'right'] as const
const readyMs = 180_000
/** After a fault, message handling must resume within this time. */
const recoveryMs = 180_000
/** The minimum time between recovery and the next fault, even if a busy machine was slow to restart the peer. */
const calmMs = 1_000
/** How long to wait for the queue to become empty after the last message, since messages may still be in flight. */
const patienceMs = 120_000

export async function runHosts(options: HostsOptions, tools: Tools): Promise<HostsResult> {
  const { messages, perSecond, fifo, visibilityMs } = options
  const networks = await Networks.on(tools, ['lan'])
  const hosts = await Promise.all(
    names.map(async (name, i) => {
      const network = await networks.host()
      await network.join('lan', `10.77.0.${i + 1}/24`)
      return new Host(name, network, tools)
    }),
  )
  await Promise.all(hosts.map((host) => host.up(['--serve', 'sqs', '--expect-peers', '3'])))
  const ledger = new Ledger({ fifo, visibilityMs })
  for (const host of hosts) {
    const role = host.name === 'sender' ? 'send' : 'receive'
    const settings: ProgramOptions = { role, fifo, visibilityMs, messages, perSecond }
    host.run<Line>([process.execPath, program, JSON.stringify(settings)], (line) => ledger.add(host.name, line))
  }
  const isReady = () => {
    for (const host of hosts) host.requireProgram()
    return ledger.ready === hosts.length
  }
  await until(isReady, readyMs, 'all programs have found the queue')
  await disturb(hosts, ledger, options, () => ledger.handled === messages)
  // After a timeout, the verdict lists the messages that are left.
  await until(() => ledger.left === 0, patienceMs).catch(() => undefined)
  // Wait for one more visibility timeout, because a wrong redelivery would only show up after it.
  await sleep(visibilityMs + 2_000)
  return { ...ledger.verdict(), ledger, seconds: ledger.secondsAt(Date.now()) }
}

async function disturb(
  hosts: readonly Host[],
  ledger: Ledger,
  { seed, everyMs, cutMs, onProgress }: HostsOptions,
  isDone: () => boolean,
): Promise<void> {
  const random = new Rng(seed)
  const isKilledFirst = new Map<Host, boolean>()
  let next = Date.now()
  for (let turn = 0; !isDone(); turn++) {
    await sleep(Math.max(0, next + random.int(0, everyMs / 5) - Date.now()))
    const host = hosts[turn % hosts.length] as Host
    // In each pair of a host's turns, the host is killed once and disconnected once, in random order.
    const isSecond = Math.floor(turn / hosts.length) % 2 === 1
    if (!isSecond) isKilledFirst.set(host, random.chance(0.5))
    const kind = isKilledFirst.get(host) !== isSecond ? 'killed' : 'cut off'
    const from = Date.now()
    ledger.faults.push({ host: host.name, kind, from })
    if (kind === 'killed') await host.kill()
    else {
      await host.cutOff()
      await sleep(random.int(cutMs / 4, cutMs))
      await host.comeBack()
    }
    const { handled } = ledger
    const times = `from ${ledger.secondsAt(from)} to ${ledger.secondsAt(Date.now())} s`
    onProgress(`${host.name} ${kind} ${times}; ${ledger.accepted} accepted, ${handled} handled`)
    await until(() => ledger.handled > handled || isDone(), recoveryMs, 'messages are handled again')
    next = Math.max(next + everyMs, Date.now() + calmMs)
  }
}
