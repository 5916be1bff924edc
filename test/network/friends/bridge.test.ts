import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId, TopicName } from '../../../node/base/types.ts'
import { peerIdOf } from '../../../node/base/wire/key.ts'
import { Bridges } from '../../../node/network/friends/bridge.ts'
import { decodeFriendFrame, type FriendFrame } from '../../../node/network/friends/frame.ts'
import type { Link } from '../../../node/network/host/link.ts'
import type { Presence } from '../../../node/network/presence/presence.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')
const topic = 'orders' as TopicName
const far = peerIdOf(new Uint8Array(32).fill(1))

/** Friends in the order in which they are to keep the topic; some carry it, some say that they reach `far`, one brought its card. */
function bridgesOver(friends: Record<string, { carries?: true; reaches?: true; brought?: true }>) {
  const clock = handClock()
  const bridges: string[] = []
  const names = Object.keys(friends) as PeerId[]
  const on = (name: PeerId, frame: FriendFrame | undefined) => {
    if (frame?.type === 'reach') made.onReached(name, friends[name]?.reaches ? frame.peers : [])
    if (frame?.type === 'bridge') bridges.push(`${name} ${frame.topic}`)
    if (frame?.type === 'seek') bridges.push(`${name} seeks`)
  }
  const links = names.map((peer) => {
    const send = (bytes: Uint8Array) => {
      clock.after(1, () => on(peer, decodeFriendFrame(bytes)))
      return true
    }
    return { peer, send } as unknown as Link
  })
  const cards = {
    self: () => ({ peer: peerIdOf(new Uint8Array(32).fill(2)) }),
    card: () => ({ role: 'peer' }),
    carriersOf: () => names.filter((name) => friends[name]?.carries),
    wayTo: () => names.find((name) => friends[name]?.brought),
    ranked: (_: TopicName, peers: PeerId[]) => names.filter((name) => peers.includes(name)),
  } as unknown as Presence
  const made = new Bridges({
    cards,
    links: () => links,
    clock,
    onRequest: () => undefined,
    onTooFar: () => undefined,
  })
  /** Looks once a second. */
  const look = (ms: number, peer: PeerId | undefined = far, isApart = true) => {
    for (let at = 0; at < ms; at += 1_000) {
      made.update(isApart ? [{ type: 'needs-bridge', topic, peer }] : [])
      clock.pass(1_000)
    }
    return bridges.splice(0)
  }
  return { look, links }
}

test('a friend that reaches the other carrier is asked to carry the topic, again and again while that is needed', () => {
  const { look } = bridgesOver({ a: { carries: true }, b: {}, c: { reaches: true }, d: { reaches: true } })
  assert.equal(look(limits.apartMs), [])
  assert.equal(look(limits.bridgeAskMs), ['c orders'])
  assert.equal(look(2 * limits.bridgeAskMs), ['c orders', 'c orders'])
  assert.equal(look(2 * limits.bridgeAskMs, far, false), [])
})

test('where a carrier joins them already, nobody else is asked', () => {
  const { look } = bridgesOver({ a: { reaches: true }, b: { carries: true, reaches: true } })
  assert.equal(look(10_000), ['b orders'])
})

test('where no friend reaches the other, the one that brought its card seeks it, and another is asked as soon as it is gone', () => {
  const { look, links } = bridgesOver({ a: { carries: true }, b: { brought: true } })
  assert.equal(look(10_000), ['b seeks'])
  links.pop()
  assert.equal(look(2_000), ['a orders'])
})

test('where that one is no friend any more, a carrier is asked, or whoever is to keep the topic first, and soon again', () => {
  const { look } = bridgesOver({ a: {}, b: { carries: true } })
  assert.equal(look(3 * limits.apartMs), ['b orders', 'b orders'])
  assert.equal(bridgesOver({ a: {}, b: {} }).look(4_000), ['a orders'])
})

test('another is asked as soon as the one that joined them is gone', () => {
  const { look, links } = bridgesOver({ a: { reaches: true }, b: { reaches: true } })
  assert.equal(look(5_000), ['a orders'])
  links.shift()
  assert.equal(look(3_000), ['b orders'])
})

/** Peers of which each reaches the one before and the next; `ways`: whence the card of the last one came to each. The first misses the last. */
function line(
  count: number,
  ways: (at: number) => number,
  { isLastAlive = true, carries = true, tooFar = new Set<number>() } = {},
) {
  const clock = handClock()
  const asked = new Set<number>()
  const ids = Array.from({ length: count }, (_, at) => peerIdOf(new Uint8Array(32).fill(at + 1)))
  const last = ids[count - 1] as PeerId
  const made = ids.map((self, at) => {
    const near = [at - 1, at + 1].filter((to) => to >= 0 && to < (isLastAlive ? count : count - 1))
    const links = near.map((to) => {
      const send = (bytes: Uint8Array) => {
        const frame = decodeFriendFrame(bytes)
        if (frame?.type === 'bridge') made[to]?.onBridge(self, frame.topic, frame.path, frame.found)
        if (frame?.type === 'seek') made[to]?.onSeek(frame.topic, frame.path, frame.peer)
        return true
      }
      return { peer: ids[to], send } as unknown as Link
    })
    const cards = {
      self: () => ({ peer: self }),
      card: () => ({ role: 'peer' }),
      carriersOf: () => (carries ? [last] : []),
      ranked: (_: TopicName, peers: PeerId[]) => peers,
      wayTo: () => ids[ways(at)],
    } as unknown as Presence
    return new Bridges({
      cards,
      links: () => links,
      clock,
      onRequest: () => asked.add(at),
      onTooFar: () => tooFar.add(at),
    })
  })
  /** Who is asked to carry the topic within this time. */
  return (ms: number) => {
    asked.clear()
    for (let passed = 0; passed < ms; passed += 1_000) {
      made[0]?.update([{ type: 'needs-bridge', topic, peer: last }])
      clock.pass(1_000)
    }
    return [...asked].sort()
  }
}

test('where the other carrier is many friends away, all between are asked', () => {
  assert.equal(line(6, (at) => at + 1)(5_000), [1, 2, 3, 4])
})

test('the way that led to a carrier is taken again, whichever way its next cards come', () => {
  let step = 1
  const askedIn = line(6, (at) => at + step)
  askedIn(5_000)
  step = -1
  for (let i = 0; i < 2; i++) assert.equal(askedIn(limits.bridgeAskMs), [1, 2, 3, 4])
})

test('nobody is asked for a carrier that is dead, or where ways lead in a circle', () => {
  assert.equal(line(6, (at) => at + 1, { isLastAlive: false })(5_000), [])
  assert.equal(line(6, (at) => (at === 3 ? 2 : at + 1))(5_000), [])
})

test('nobody is asked for a peer that carries something else', () => {
  assert.equal(line(6, (at) => at + 1, { carries: false })(5_000), [])
})

test('where the other carrier is more friends away than are asked, the last that is asked says so', () => {
  const tooFar = new Set<number>()
  const far = limits.bridgeHopsMax + 1
  assert.is(line(far + 1, (at) => at + 1, { tooFar })(5_000).length, far - 1)
  assert.equal([...tooFar], [])
  assert.equal(line(far + 2, (at) => at + 1, { tooFar })(5_000), [])
  assert.equal([...tooFar], [far - 1])
})

test.run()
