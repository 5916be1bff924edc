/** Three peer processes that serve Kafka's protocol on loopback and list each other as brokers. */
import { certificates } from '../../gateway/certificates.ts'
import { Neighbourhood, type PeerProcess } from '../../helper/process.ts'
import type { TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

export interface Cluster {
  readonly peers: PeerProcess[]
  /** The `HOST:PORT` of each peer. */
  readonly brokers: string[]
  /** All brokers, separated by commas. */
  readonly bootstrap: string
  /** Starts a peer again that was killed, with its data and on its Kafka port. */
  restart(at: number): Promise<void>
}

const size = 3
const anyPort = '127.0.0.1:0'

export const overTls = ['--tls-cert', certificates.old.cert, '--tls-key', certificates.old.key]

/** `options` are further options of `grapevine up`. */
export async function clusterOf(tools: TestTools, options: readonly string[] = []): Promise<Cluster> {
  const here = new Neighbourhood(tools)
  const peers: PeerProcess[] = []
  const up = (at: number, listen: string) =>
    here.up(`peer${at}`, [
      ...['--no-discovery', '--listen', '/ip4/127.0.0.1/tcp/0', '--expect-peers', String(size)],
      ...peers.flatMap(({ addresses: [address = ''] }, other) => (other === at ? [] : ['--join', address])),
      ...['--serve', `kafka=${listen}`, '--kafka-advertise', '127.0.0.1', ...options],
    ])
  peers.push(await up(0, anyPort))
  peers.push(...(await Promise.all([up(1, anyPort), up(2, anyPort)])))
  const knowEachOther = async () =>
    (await Promise.all(peers.map((peer) => peer.status()))).every(({ peersKnown }) => peersKnown >= size - 1)
  await until(knowEachOther, 30_000, 'the peers know each other')
  const brokers = peers.map(brokerOf)
  return {
    peers,
    brokers,
    bootstrap: brokers.join(','),
    async restart(at) {
      peers[at] = await up(at, brokers[at] ?? '')
    },
  }
}

/** Creates a user with the password `password of NAME`. `allowed` is the pattern of all three permissions. */
export async function createUser(
  { peers }: Pick<Cluster, 'peers'>,
  name: string,
  { isAdministrator = false, allowed = '.*' } = {},
): Promise<void> {
  const { users } = (peers[0] as PeerProcess).client
  await users.add(name, { password: `password of ${name}`, administrator: isAdministrator })
  await users.setRights(name, '/', { configure: allowed, write: allowed, read: allowed })
  const knowsUser = async ({ client }: PeerProcess) =>
    (await client.users.list()).some((user) => user.name === name && user.rights.length > 0)
  for (const peer of peers) await until(() => knowsUser(peer), 30_000, `${peer.name} knows ${name}`)
}

function brokerOf({ events: [ready] }: PeerProcess): string {
  const { serves } = ready as unknown as { serves: { kafka: string } }
  return new URL(serves.kafka).host
}
