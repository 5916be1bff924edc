/** Three peer processes that serve OpenWire on loopback. */
import { Neighbourhood, type PeerProcess } from '../../helper/process.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

export interface Cluster {
  readonly peers: PeerProcess[]
  /** The `tcp://` or `ssl://` URL of each peer. */
  readonly urls: string[]
  /** Starts a peer again that was killed, with its data and on its OpenWire port. */
  restart(at: number): Promise<void>
}

const size = 3

/** `options` are further options of `grapevine up`. */
export async function clusterOf(
  tools: Pick<TestTools, 'use' | 'dir'>,
  options: readonly string[] = [],
): Promise<Cluster> {
  const here = new Neighbourhood(tools)
  const peers: PeerProcess[] = []
  const up = (at: number, listen = '127.0.0.1:0') =>
    here.up(`peer${at}`, [
      ...['--no-discovery', '--listen', '/ip4/127.0.0.1/tcp/0', '--expect-peers', String(size)],
      ...peers.flatMap(({ addresses: [address = ''] }, other) => (other === at ? [] : ['--join', address])),
      ...['--serve', `openwire=${listen}`, ...options],
    ])
  peers.push(await up(0))
  peers.push(...(await Promise.all([up(1), up(2)])))
  const areFriends = async () =>
    (await Promise.all(peers.map(({ client }) => client.friends()))).every(({ length }) => length === size - 1)
  await until(areFriends, 60_000, 'the peers are friends')
  const urls = peers.map(urlOf)
  return {
    peers,
    urls,
    async restart(at) {
      peers[at] = await up(at, new URL(urls[at] ?? '').host)
    },
  }
}

export function urlOf({ events: [ready] }: PeerProcess): string {
  return (ready as unknown as { serves: { openwire: string } }).serves.openwire
}
