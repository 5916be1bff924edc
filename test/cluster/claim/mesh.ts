/** Simulated peers with their internal claims, and what the tests of members share. */
import { World } from '../../../sim/world/world.ts'

/** Starts peers that all join the first, and runs the story when they know each other. */
export async function withMesh(count, story, { seed = 1, options = {}, strain } = {}) {
  const world = new World({ seed, ...(strain && { strain }) })
  const errors = []
  world.onError = (error) => errors.push(error)
  await world.run(async () => {
    const add = async (more = {}) => {
      const host = world.addPeer({ ...options, join: world.peers.filter(({ running }) => running).slice(-2), ...more })
      await host.start()
      return host
    }
    for (let at = 0; at < count; at++) await add()
    await until(world, async () => count === 0 || (await world.peers[0].peer.peers()).length === count)
    await world.sleep(1_000)
    await story({ world, hosts: [...world.peers], add, until: (...asked) => until(world, ...asked) })
  })
  if (errors.length > 0) throw errors[0]
}

async function until(world, condition, withinMs = 30_000) {
  if (!(await world.until(async () => Boolean(await condition()), withinMs))) throw new Error(`never: ${condition}`)
}

/** Calls a peer from within its process. */
export function on(host, act) {
  return host.within(() => act(host.peer))
}

export function cutOff(world, ...hosts) {
  const names = hosts.map(({ name }) => name)
  world.network.setCut((from, to) => names.includes(from) !== names.includes(to))
}
