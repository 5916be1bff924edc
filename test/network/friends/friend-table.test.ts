import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { Backoff } from '../../../node/network/friends/backoff.ts'
import type { Dialler } from '../../../node/network/friends/dialler.ts'
import { decodeFriendFrame, encodeFriendFrame } from '../../../node/network/friends/frame.ts'
import { FriendTable } from '../../../node/network/friends/friend-table.ts'
import { Friendships } from '../../../node/network/friends/friendships.ts'
import type { Host } from '../../../node/network/host/host.ts'
import type { Link } from '../../../node/network/host/link.ts'
import type { Presence } from '../../../node/network/presence/presence.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')
const peer = 'p' as PeerId

function scene(options: { dials?: boolean; role?: 'guest' } = {}) {
  const clock = handClock()
  const hungUp: PeerId[] = []
  const forgotten: PeerId[] = []
  const lost: string[] = []
  const sent: Uint8Array[] = []
  const received = { bytes: 0 }
  const dialled: PeerId[] = []
  const host = {
    clock,
    connectionOf: () => undefined,
    receivedFrom: () => received.bytes,
    hangUp: async (one: PeerId) => void hungUp.push(one),
  } as unknown as Host
  const random = { float: () => 0.5, bytes: (count: number) => new Uint8Array(count) }
  const friendTable = new FriendTable(host, random)
  const dialler = {
    backoff: new Backoff(() => 0),
    dial: async (one: PeerId) => {
      dialled.push(one)
      return options.dials ?? false
    },
  } as unknown as Dialler
  const cards = {
    forget: (one: PeerId) => void forgotten.push(one),
    card: () => undefined,
    self: () => ({ role: options.role ?? 'peer' }),
  } as unknown as Presence
  const onLost = (one: PeerId, reason: string) => void lost.push(`${one}: ${reason}`)
  const friendships = new Friendships({
    host,
    cards,
    friendTable,
    dialler,
    isDialable: () => true,
    onDead: () => undefined,
    onLost,
  })
  const link = {
    peer,
    open: true,
    send: (frame: Uint8Array) => {
      sent.push(frame)
      return true
    },
  } as unknown as Link
  friendTable.onLinkOpen(link)
  return { clock, friendTable, friendships, dialler, link, hungUp, forgotten, lost, sent, received, dialled }
}

/** Lets promises that are settled already be acted upon. */
const settled = () => new Promise((resolve) => setImmediate(resolve))

test('a friend that is silent is hung up, one that says anything is not', () => {
  const { clock, friendTable, hungUp } = scene()
  for (let i = 0; i < 6; i++) {
    clock.pass(10_000)
    friendTable.onHeard(peer)
  }
  assert.equal(hungUp, [])
  clock.pass(limits.silentMs + limits.pingMs)
  assert.ok(hungUp.length > 0)
  friendTable.close()
})

test('a friend whose words wait behind something long on a slow line is not hung up while that comes', () => {
  const { clock, friendTable, hungUp, received } = scene()
  for (let i = 0; i < 10; i++) {
    received.bytes += 1_000
    clock.pass(limits.pingMs)
  }
  assert.equal(hungUp, [])
  clock.pass(limits.pingMs)
  assert.equal(hungUp, [peer])
  friendTable.close()
})

test('nobody is taken for silent who spoke while we stood still', () => {
  const { clock, friendTable, hungUp } = scene()
  clock.pass(limits.pingMs)
  friendTable.onHeard(peer)
  // As timers are after a long computation: one of those that are due comes, before anything that was said meanwhile.
  clock.stand(limits.silentMs + limits.pingMs)
  clock.pass(limits.pingMs)
  assert.equal(hungUp, [])
  clock.pass(limits.silentMs)
  assert.ok(hungUp.length > 0)
  friendTable.close()
})

test('of the last eight round trips the shortest counts, and a pong that nobody asked for does not', () => {
  const { clock, friendTable, sent } = scene()
  const rttAfter = (ms: number) => {
    const ping = decodeFriendFrame(sent.at(-1) as Uint8Array)
    assert.is(ping?.type, 'ping')
    clock.pass(ms)
    friendTable.onHeard(peer)
    friendTable.onPong(peer, (ping as { nonce: number }).nonce)
    return friendTable.get(peer)?.rttMs
  }
  // While both start.
  assert.is(rttAfter(170), 170)
  assert.is(rttAfter(100), 100)
  assert.is(rttAfter(2), 2)
  assert.is(rttAfter(40), 2)
  friendTable.onPong(peer, 12345)
  assert.is(friendTable.get(peer)?.rttMs, 2)
  // The way has become longer for good.
  clock.pass(limits.pingMs - 312)
  for (let i = 0; i < 8; i++) {
    rttAfter(30)
    clock.pass(limits.pingMs - 30)
  }
  assert.is(friendTable.get(peer)?.rttMs, 30)
  clock.stand(-3_600_000)
  assert.is(rttAfter(1), 30, 'the clock was set back')
  friendTable.close()
})

test('a lost friend is dialled once more; if that fails it is dead and forgotten', async () => {
  const { friendships, friendTable, lost, forgotten, dialled } = scene()
  friendships.onDisconnect(peer)
  await settled()
  assert.equal([dialled, forgotten, lost], [[peer], [peer], ['p: the connection was lost']])
  assert.is(friendTable.get(peer), undefined)
  friendTable.close()
})

test('a friend that answers the redial stays one; lost again at once it counts as gone', async () => {
  const { friendships, friendTable, link, lost, dialled, clock } = scene({ dials: true })
  friendships.onDisconnect(peer)
  await settled()
  friendTable.onLinkOpen(link)
  assert.equal([dialled.length, lost], [1, []])
  clock.pass(1_000)
  friendships.onDisconnect(peer)
  await settled()
  assert.equal([dialled.length, lost.length], [1, 1])
  friendTable.close()
})

test('a friend that said goodbye is neither redialled nor taken for dead, and left alone for a while', async () => {
  const { friendships, friendTable, link, lost, forgotten, dialled, dialler, clock } = scene()
  for (let i = 0; i < limits.friendsMin; i++) friendTable.onLinkOpen({ ...link, peer: `other ${i}` as PeerId })
  friendships.onBye(peer, 'enough')
  friendships.onDisconnect(peer)
  await settled()
  assert.equal([dialled, forgotten, lost], [[], [], ['p: it has enough friends']])
  assert.not.ok(dialler.backoff.ready(peer, clock.now() + limits.byeMs - 1))
  assert.ok(dialler.backoff.ready(peer, clock.now() + limits.byeMs))
  friendTable.close()
})

test('a friend that has enough is soon dialled again by who has few', () => {
  const { friendships, friendTable, dialler, clock } = scene()
  friendships.onBye(peer, 'enough')
  assert.not.ok(dialler.backoff.ready(peer, clock.now() + limits.farewellMs))
  assert.ok(dialler.backoff.ready(peer, clock.now() + limits.byeFewMs))
  friendTable.close()
})

test('a guest that was let go leaves its place to others for a while, however few friends it has', () => {
  const { friendships, friendTable, dialler, clock } = scene({ role: 'guest' })
  friendships.onBye(peer, 'enough')
  assert.not.ok(dialler.backoff.ready(peer, clock.now() + limits.byeMs - 1))
  friendTable.close()
})

test('whoever is shed is told first, and hung up after it could read it', () => {
  const { friendships, sent, hungUp, clock, friendTable } = scene()
  friendships.end(peer, 'enough', limits.byeMs)
  assert.equal(sent.at(-1), encodeFriendFrame({ type: 'bye', reason: 'enough' }))
  assert.equal(hungUp, [])
  clock.pass(limits.farewellMs)
  assert.equal(hungUp, [peer])
  friendTable.close()
})

test('who closes waits for no farewell any more', () => {
  const { friendships, clock, friendTable } = scene()
  friendships.onBye(peer, 'leaving')
  friendships.end(peer, 'enough', limits.byeMs)
  friendships.close()
  friendships.onBye(peer, 'leaving')
  friendTable.close()
  assert.is(clock.timers, 0)
})

test('whoever dials us soon after it was shed is known to need us', () => {
  const { friendships, friendTable, link, clock } = scene()
  for (const [afterMs, returned] of [
    [limits.byeMs + 1_000, true],
    [limits.returnMs, false],
  ] as const) {
    friendships.end(peer, 'enough', limits.byeMs)
    friendships.onDisconnect(peer)
    clock.pass(afterMs)
    friendTable.onLinkOpen(link, friendships.wasDisconnectedLately(peer))
    assert.is(friendTable.get(peer)?.hasReturned, returned)
  }
  friendTable.close()
})

test('a connection on which the friends protocol does not open is hung up in the end', () => {
  const { friendships, hungUp, clock, friendTable } = scene()
  const mute = 'mute' as PeerId
  friendships.onConnect(mute)
  clock.pass(limits.acquaintMs - 1)
  assert.not.ok(hungUp.includes(mute))
  clock.pass(1)
  assert.ok(hungUp.includes(mute))
  friendTable.close()
})

test.run()
