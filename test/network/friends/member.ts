import type { Clock, Ports, StateDb } from '../../../node/base/ports.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { createFriends, type Friends } from '../../../node/network/friends/friends.ts'
import { createHost, type Host } from '../../../node/network/host/host.ts'
import { systemClock, systemRandom } from '../../../node/network/host/system.ts'
import { systemNetwork } from '../../../node/network/host/system-network.ts'
import { Presence } from '../../../node/network/presence/presence.ts'

/** What the rooms tested here take of the ports. */
export const ports = { clock: systemClock, random: systemRandom, network: systemNetwork } as unknown as Ports

export interface Member {
  id: PeerId
  host: Host
  cards: Presence
  friends: Friends
  refused: string[]
  lost: { peer: PeerId; reason: string }[]
  misbehaved: { peer: PeerId; reason: string }[]
  carryRequests: { topic: TopicName; extra: boolean }[]
  friendIds(): PeerId[]
  /** Cuts everything at once and says nothing, as SIGKILL does. */
  kill(): Promise<void>
  close(): Promise<void>
}

export interface MemberOptions {
  mesh?: string
  seed?: Uint8Array
  state?: StateDb
  role?: 'peer' | 'guest'
  join?: string[]
  clock?: Clock
}

/** A peer without records: host, presence and friends on loopback TCP. */
export async function member(options: MemberOptions = {}): Promise<Member> {
  const { seed = systemRandom.bytes(32), clock = ports.clock } = options
  const refused: string[] = []
  const host = await createHost({
    seed,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    mesh: options.mesh ?? 'test mesh',
    ports: { ...ports, clock },
    onRefused: (_address, reason) => refused.push(reason),
  })
  const key = signingKeyOf(seed)
  const cards = new Presence({
    key,
    role: options.role ?? 'peer',
    storage: 'memory',
    version: '0',
    clock,
    random: ports.random,
    addresses: () => host.addresses(),
  })
  const lost: Member['lost'] = []
  const misbehaved: Member['misbehaved'] = []
  const carryRequests: Member['carryRequests'] = []
  const friends = await createFriends({
    host,
    key,
    cards,
    random: ports.random,
    state: options.state,
    onFriend: () => undefined,
    onLost: (peer, reason) => lost.push({ peer, reason }),
    onMisbehaved: (peer, reason) => misbehaved.push({ peer, reason }),
    onLimit: () => () => undefined,
    onCarryRequest: (topic, extra) => carryRequests.push({ topic, extra }),
    onBridgeRequest: () => undefined,
    onQuestion: (question) => Buffer.from(`${Buffer.from(question)} of ${host.id}`),
    onCall: () => {},
    isRemoved: () => false,
    onLink: () => undefined,
    onRegistryMessage: () => undefined,
  })
  for (const address of options.join ?? []) friends.join(address)
  return {
    id: host.id,
    host,
    cards,
    friends,
    refused,
    lost,
    misbehaved,
    carryRequests,
    friendIds: () => friends.list().map(({ id }) => id),
    async kill() {
      for (const connection of host.libp2p.getConnections()) connection.abort(new Error('killed'))
      await host.stop()
      await friends.close()
    },
    async close() {
      await friends.leave()
      await host.stop()
    },
  }
}
