import { AsyncLocalStorage } from 'node:async_hooks'
import { awaitedElsewhere } from '../../node/base/tasks.ts'
import type { PeerOptions } from '../../node/index.ts'
import type { LinkQuality } from '../world/network.ts'
import type { SimulatedEndpoint } from '../world/web.ts'
import { World } from '../world/world.ts'
import { SimulatedWorld } from './world.ts'

/** Options of one simulated peer and its machine. */
export interface SimulatedPeerOptions
  extends Pick<
    PeerOptions,
    | 'production'
    | 'keep'
    | 'allowPush'
    | 'expectPeers'
    | 'neverAlone'
    | 'neverDrop'
    | 'carry'
    | 'role'
    | 'retention'
    | 'confirmTimeoutMs'
  > {
  /** The peer's name. Default: `p0`, `p1`, … */
  name?: string
  /** The name of the peer's cluster. Peers with different names meet only through links. Default: one cluster. */
  cluster?: string
  /** If true, the peer accepts links, as with the option `linkListen`. */
  isHub?: boolean
  /** If true, the peer keeps its data only in memory, so a crash loses all of it. */
  ephemeral?: boolean
  /** Peers with the same machine know when one of them is down. Default: each peer has a machine of its own. */
  machine?: string
  /** The offset of the peer's clock in ms, and its drift in ms per second. Both default to 0. */
  skewMs?: number
  driftPerMille?: number
}

/** The options of `simulate()`. */
export interface SimulateOptions<N extends number> {
  /** The number of peers, or a list with the options of each peer. Default: 3. */
  peers?: N | readonly SimulatedPeerOptions[]
  /** The seed that determines every random choice. Default: 1. */
  seed?: number | string
  /** The quality of each link, in each direction. Default: 5 ms delay, up to 20 ms jitter, 10 MB/s. */
  network?: Partial<LinkQuality>
  /** The HTTP servers for `Queue.push`, by host name. A peer without its own `allowPush` may call all of them. */
  endpoints?: Readonly<Record<string, SimulatedEndpoint>>
  /** The simulation rejects after this much virtual time, in ms. Default: 600,000. */
  limitMs?: number
}

let last: Promise<unknown> = Promise.resolve()
const inside = new AsyncLocalStorage<true>()

/**
 * Starts a simulated cluster, and calls the test function `story` when the peers are connected. Until `story` ends,
 * timers and `Date` use virtual time throughout the Node process.
 */
export function simulate<R, const N extends number = 3>(
  options: SimulateOptions<N>,
  story: (world: SimulatedWorld<N>) => Promise<R>,
): Promise<R> {
  if (inside.getStore())
    return Promise.reject(new Error('a simulation cannot begin inside another: end that one first'))
  const turn = last.then(() => inside.run(true, () => runStory(options, story)))
  last = turn.catch(awaitedElsewhere)
  return turn
}

async function runStory<R, N extends number>(
  { peers = 3 as N, seed = 1, network = {}, endpoints, limitMs = 600_000 }: SimulateOptions<N>,
  story: (world: SimulatedWorld<N>) => Promise<R>,
): Promise<R> {
  const wished = typeof peers === 'number' ? Array.from({ length: peers }, () => ({})) : peers
  if (wished.length < 1) throw new RangeError('a simulation takes at least one peer')
  const world = new World({ seed, quality: network, endpoints })
  return world.run(async () => {
    const { promise: failed, reject: fail } = Promise.withResolvers<never>()
    const tooLong = () =>
      fail(
        new Error(
          `the story has not ended within ${limitMs / 1000} virtual seconds: it waits for what does not come, or needs a larger \`limitMs\``,
        ),
      )
    const simulated = new SimulatedWorld<N>(world, { fail })
    const limit = world.time.set(tooLong, limitMs)
    const telling = (async () => {
      for (const options of wished) await simulated.addPeer(options)
      await simulated.connected()
      return story(simulated)
    })()
    try {
      return await Promise.race([telling, failed])
    } finally {
      world.time.clear(limit)
    }
  })
}
