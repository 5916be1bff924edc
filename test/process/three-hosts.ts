/** Three hosts in network namespaces. Each runs a peer whose gateways need TLS and a login. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Host } from '../../sim/real/hosts/host.ts'
import { Networks } from '../../sim/real/hosts/network.ts'
import { overTls } from '../client/kafka/cluster.ts'
import type { TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { outages } from './outages.ts'

export const addresses = ['10.77.0.1', '10.77.0.2', '10.77.0.3']
export const login = { name: 'shop', password: 'password of shop' }
/** The time from one fault to the next. */
export const everyMs = 10_000
const patienceMs = 120_000

/** `optionsOf` returns the options of `grapevine up` that serve the protocols on one host. */
export async function startHosts(tools: TestTools, optionsOf: (address: string) => string[]): Promise<Host[]> {
  const networks = await Networks.on(tools, ['lan'])
  const users = join(tools.dir(), 'users')
  writeFileSync(users, `${login.name}:${login.password}\n`, { mode: 0o600 })
  return Promise.all(
    addresses.map(async (address, at) => {
      const network = await networks.host()
      await network.join('lan', `${address}/24`)
      const host = new Host(`host${at + 1}`, network, tools)
      const safety = outages > 0 ? ['--production'] : ['--expect-peers', String(addresses.length)]
      await host.up([...optionsOf(address), ...overTls, '--users', users, ...safety])
      return host
    }),
  )
}

export const sitesOf = (hosts: readonly Host[]) => hosts.map((host, at) => ({ host, address: addresses[at] }))

/** Waits for a condition, and fails as soon as a program of a host has ended. */
export function reach(hosts: readonly Host[], condition: () => boolean, what: string): Promise<boolean> {
  const isReached = () => {
    for (const host of hosts) host.requireProgram()
    return condition()
  }
  return until(isReached, patienceMs, what)
}

/**
 * Kills the peers in turn. After each kill, every number that `counts` returns must grow. The output then gets a line
 * with the `summary`.
 */
export async function killInTurn(
  hosts: readonly Host[],
  { kills, counts, summary }: { kills: number; counts(): number[]; summary(): string },
): Promise<void> {
  const begun = Date.now()
  for (let turn = 0; turn < kills; turn++) {
    await sleep(Math.max(0, begun + (turn + 0.5) * everyMs - Date.now()))
    await hosts[turn % hosts.length].kill()
    const before = counts()
    const hasProgress = () => counts().every((count, at) => count > before[at])
    await reach(hosts, hasProgress, `the clients make progress after kill ${turn + 1}`)
    process.stdout.write(`${Math.round((Date.now() - begun) / 1_000)} s: ${summary()}\n`)
  }
}
