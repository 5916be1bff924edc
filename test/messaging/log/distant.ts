/**
 * One log on simulated peers in three distant zones, while every peer appends: `node test/messaging/log/distant.ts STORY
 * ROUND_TRIP_MS [SEED=1] [RUNS=1]`. The stories are `steady`, `reset`, `killed` and `power`.
 */
import { on, withMesh } from '../../cluster/claim/mesh.ts'

const loss = 0.02
const appendEveryMs = 250

/** Runs a story on three voters and one guest without a replica, and returns the story's result. */
async function withDistantLog(seed, roundTripMs, story) {
  let result = { elections: 0, failed: 0, waitsMs: [0] }
  const begin = async ({ world, add, until }) => {
    for (const zone of 'bc') await add({ zone })
    const guest = await add({ zone: 'a', role: 'guest' })
    const hosts = [...world.peers]
    const stateOf = async (host) => (await on(host, (peer) => peer.log('ledger').status())).state[0]
    await world.sleep(2_000)
    await on(hosts[0], (peer) => peer.log('ledger').create())
    await until(async () => (await stateOf(hosts[0])).voters.length === 3)
    const zones = new Map(hosts.map(({ name, options }) => [name, options.zone]))
    const far = { delayMs: roundTripMs / 2, jitterMs: roundTripMs / 20, loss }
    world.network.setQuality((from, to) => (zones.get(from) === zones.get(to) ? {} : far))
    // The peers measure the new round trip, and the leadership settles.
    await world.sleep(30_000)
    const writers = hosts.map((host) => new Writer(world, host))
    await world.sleep(3_000)
    const before = await stateOf(guest)
    await story({ world, writers, leader: hosts.find(({ peer }) => peer.id === before.leader) })
    const running = writers.filter(({ host }) => host.running)
    await Promise.all(running.map((writer) => writer.stop()))
    const terms = await Promise.all(running.map(async ({ host }) => (await stateOf(host)).term))
    result = {
      elections: Math.max(...terms) - before.term,
      failed: running.reduce((sum, { failed }) => sum + failed, 0),
      waitsMs: running.map(({ longestMs }) => Math.round(longestMs)),
    }
  }
  await withMesh(1, begin, { seed, options: { zone: 'a' } })
  return result
}

/** Appends at a fixed rate, without waiting for earlier appends. */
class Writer {
  readonly host
  readonly #world
  readonly #timer
  readonly #appends: Promise<unknown>[] = []
  /** The longest time that an append took. */
  longestMs = 0
  failed = 0

  constructor(world, host) {
    this.#world = world
    this.host = host
    const log = on(host, (peer) => peer.log('ledger'))
    this.#timer = world.time.set(() => host.running && this.#appends.push(this.#append(log)), 0, appendEveryMs)
  }

  async #append(log): Promise<void> {
    const begun = this.#world.time.now()
    await on(this.host, () => log.append(this.#world.random.bytes(200))).catch(() => this.failed++)
    this.longestMs = Math.max(this.longestMs, this.#world.time.now() - begun)
  }

  async stop(): Promise<void> {
    this.#world.time.clear(this.#timer)
    await Promise.all(this.#appends)
  }
}

const crashing =
  (how) =>
  async ({ world, leader }) => {
    leader.crash(how)
    await world.sleep(15_000)
  }

const stories = {
  steady: ({ world }) => world.sleep(60_000),
  reset: async ({ world }) => {
    for (const [from, to] of world.network.connections()) world.network.reset(from, to)
    await world.sleep(20_000)
  },
  killed: crashing('killed'),
  power: crashing('power'),
}

/** Returns the number of new terms and of failed appends, and the longest wait of each surviving writer. */
export function play(story: keyof typeof stories, roundTripMs: number, seed: number) {
  return withDistantLog(seed, roundTripMs, stories[story])
}

if (import.meta.main) {
  const [story, roundTripMs, seed = '1', runs = '1'] = process.argv.slice(2)
  for (let at = Number(seed); at < Number(seed) + Number(runs); at++)
    console.log(at, JSON.stringify(await play(story as keyof typeof stories, Number(roundTripMs), at)))
}
