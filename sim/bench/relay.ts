/**
 * Compares the throughput of a relayed connection with that of a direct connection, between two processes behind
 * routers in network namespaces. Usage: `node sim/bench/relay.ts [RECORDS=100000] [ROUNDS=3]`.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { Internet, type RouterPorts, whyNoRouters } from '../real/hosts/internet.ts'
import type { NetworkHost } from '../real/hosts/network.ts'
import type { Part } from './relay/peer.ts'

const [records = '100000', rounds = '3'] = process.argv.slice(2)
const shareMin = 1 / 3

/** Routers that keep ports allow hole punching. Routers that randomise ports leave the connection relayed. */
async function recordsPerSecond(ports: RouterPorts): Promise<number> {
  const ends: (() => unknown)[] = []
  const use = (end: () => unknown) => void ends.push(end)
  const start = async (host: NetworkHost, part: Part): Promise<unknown> => {
    const program = [process.execPath, join(import.meta.dirname, 'relay/peer.ts'), part, ports, records]
    const child = host.spawn(program, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    use(() => child.kill('SIGKILL'))
    const [result] = await Promise.race([once(child, 'message'), once(child, 'exit').then(() => [])])
    assert(result !== undefined, `the ${part} has ended`)
    return result
  }
  try {
    const internet = await Internet.on({ use })
    await start(await internet.publicHost(1), 'relay')
    const [first, second] = [await internet.site(1, ports), await internet.site(2, ports)]
    const [, rate] = await Promise.all([start(first.host, 'publisher'), start(second.host, 'subscriber')])
    return Number(rate)
  } finally {
    for (const end of ends.reverse()) await end()
  }
}

function medianOf(values: number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0
}

assert.equal(whyNoRouters(), undefined)
const rates: Record<RouterPorts, number[]> = { keep: [], random: [] }
for (let round = 0; round < Number(rounds); round++)
  for (const ports of ['keep', 'random'] as const) rates[ports].push(Math.round(await recordsPerSecond(ports)))
const share = medianOf(rates.random) / medianOf(rates.keep)
console.log(`records of 1 KiB per second: direct ${rates.keep.join(', ')}; relayed ${rates.random.join(', ')}`)
console.log(`relayed / direct: ${share.toFixed(2)}`)
if (share < shareMin) process.exitCode = 1
