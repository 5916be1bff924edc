/** Gateways of simulated peers, and the faults that their clients meet. */
import { Rng } from '../../sim/world/random.ts'
import { cutOff, on, withMesh } from '../cluster/claim/mesh.ts'

export const random = new Rng('gateway')

/** Runs the story on three peers. `open` is one of the functions of `node/streams.ts`. */
export function withGateways(open, story, options) {
  return withMesh(
    3,
    async (tools) => {
      const brokers = []
      for (const host of tools.hosts) {
        const { listener, server, cluster } = await on(host, (peer) => open({ peer }))
        const accept = (stream) => (listener ? listener.accept(stream) : server.emit('connection', stream))
        brokers.push({ host, isUp: () => host.running, accept, cluster })
      }
      await story({ ...tools, brokers })
    },
    options,
  )
}

/** Each fault returns a function that ends it. */
export const faults = {
  paused(_world, host) {
    host.pause()
    return () => host.resume()
  },
  'cut off'(world, host) {
    cutOff(world, host)
    return () => cutOff(world)
  },
}

/** Creates a log, and resolves with the brokers when its leader has settled. The leader's broker comes first. */
export async function leaderFirst({ world, brokers }, name) {
  const { host } = brokers[0]
  await on(host, (peer) => peer.log(name).create())
  await world.sleep(15_000)
  const [{ leader }] = (await on(host, (peer) => peer.log(name).status())).state
  return brokers.toSorted((a, b) => (b.host.peer.id === leader) - (a.host.peer.id === leader))
}

export async function valuesIn({ host }, name) {
  return on(host, async (peer) => {
    const log = peer.log(name, { codec: 'bytes' })
    const values = []
    const { offset: end } = await log.append(Buffer.from('end'))
    for await (const { value, offset } of log.read({ from: 'earliest' })) {
      if (offset === end) break
      values.push(Buffer.from(value).toString())
    }
    return values
  })
}
