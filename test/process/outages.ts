/**
 * Pauses and cuts of up to 40 seconds for three hosts with `--production`. GRAPEVINE_OUTAGES=N replaces the usual faults
 * of the tests on three hosts with N of them, and GRAPEVINE_SEED selects their hosts and lengths.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Host } from '../../sim/real/hosts/host.ts'
import { withNft } from '../../sim/real/hosts/internet.ts'
import { Rng } from '../../sim/world/random.ts'

export const outages = Number(process.env.GRAPEVINE_OUTAGES ?? 0)
/** An upper bound for one outage and the recovery from it. */
export const outageMsMax = 160_000

const lengthsMs = [1_000, 3_000, 6_000, 10_000, 20_000, 40_000]
const calmMs = 2_000
const micros = () => Number(process.hrtime.bigint() / 1_000n)

interface Site {
  host: Host
  address: string
}

/** The times are microseconds on the monotonic clock. */
export interface Cut {
  from: number
  /** When the last data that the outage held up goes on. TCP's next retransmission can take as long as a cut again. */
  heldUntil: number
  /** Whether the outage lay between the clients of the host with this name and the peer with this address. */
  separates(host: string, address: string): boolean
}

interface Clients {
  onCut?(cut: Cut): void
  /** For each kind of client, a number that grows while the clients of this host make progress. */
  progressOf(host: Host): Record<string, number>
  /** Waits for a condition, and fails as soon as a client has failed. */
  reach(condition: () => boolean, what: string): Promise<unknown>
}

/** `host` drops all packets from `address` for a while. */
async function deafen({ host }: Site, { address }: Site, ms: number): Promise<void> {
  const chain = `type filter hook input priority 0; ip saddr ${address} drop;`
  await host.network.run(withNft(`nft 'add table ip cut { chain in { ${chain} }; }'`))
  await sleep(ms)
  await host.network.run(withNft('nft delete table ip cut'))
}

const kinds: Record<string, (site: Site, other: Site, ms: number) => Promise<unknown>> = {
  paused: ({ host }, _other, ms) => host.pause(ms),
  'cut off': async ({ host }, _other, ms) => {
    await host.cutOff()
    await sleep(ms)
    await host.comeBack()
  },
  'deaf to the next host': deafen,
  'cut from the next host': (site, other, ms) => Promise.all([deafen(site, other, ms), deafen(other, site, ms)]),
}

/** Measures for how long each kind of client stands still on any of the hosts. */
class Stalls {
  readonly longestMs: Record<string, number> = {}
  readonly #timer: NodeJS.Timeout

  constructor(hosts: readonly Host[], clients: Clients) {
    const latest = new Map<string, { count: number; at: number }>()
    this.#timer = setInterval(() => {
      const now = performance.now()
      for (const host of hosts)
        for (const [kind, count] of Object.entries(clients.progressOf(host))) {
          const key = `${host.name} ${kind}`
          if (latest.get(key)?.count !== count) latest.set(key, { count, at: now })
          this.longestMs[kind] = Math.max(this.longestMs[kind] ?? 0, now - latest.get(key).at)
        }
    }, 100).unref()
  }

  stop(): string {
    clearInterval(this.#timer)
    return Object.entries(this.longestMs)
      .map(([kind, ms]) => `${kind} ${(ms / 1_000).toFixed(1)} s`)
      .join(', ')
  }
}

/** After each outage, all clients must make progress. Prints the longest stalls on the two other hosts. */
export async function causeOutages(sites: readonly Site[], count: number, clients: Clients): Promise<void> {
  const random = new Rng(Number(process.env.GRAPEVINE_SEED ?? 1))
  const hosts = sites.map(({ host }) => host)
  const counts = () => hosts.flatMap((host) => Object.values(clients.progressOf(host)))
  for (let turn = 0; turn < count; turn++) {
    const [kind, cause] = Object.entries(kinds)[turn % 4]
    const [at, ms] = [random.int(0, sites.length - 1), random.pick(lengthsMs)]
    const outage = `${hosts[at].name} ${kind} for ${ms / 1_000} s`
    const stalls = new Stalls(hosts.toSpliced(at, 1), clients)
    const [site, next, from] = [sites[at], sites[(at + 1) % sites.length], micros()]
    await cause(site, next, ms)
    const separates = (name: string, address: string) => {
      if (kind === 'paused') return address === site.address
      const ends = sites.filter((each) => each.host.name === name || each.address === address)
      return ends.length === 2 && ends.includes(site) && (kind === 'cut off' || ends.includes(next))
    }
    clients.onCut?.({ from, heldUntil: kind === 'paused' ? micros() : 2 * micros() - from, separates })
    const before = counts()
    await clients.reach(() => counts().every((now, i) => now > before[i]), `all clients go on after this: ${outage}`)
    await sleep(calmMs)
    process.stdout.write(`${turn + 1}: ${outage}; longest stalls elsewhere: ${stalls.stop()}\n`)
  }
}
