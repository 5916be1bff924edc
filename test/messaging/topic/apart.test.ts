/** Topics whose carriers cannot reach each other, as behind routers. */
import * as assert from 'uvu/assert'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

async function separate<N extends number>(world: SimulatedWorld<N>, ...sides: SimulatedPeer[][]): Promise<void> {
  for (const side of sides)
    for (const other of sides) if (side !== other) for (const a of side) for (const b of other) await world.cut(a, b)
  // Until those who were connected know that they are not.
  await world.sleep(20_000)
}

/** What each of them gets of a topic. */
function reading(peers: readonly SimulatedPeer[], topic: string): unknown[][] {
  return peers.map((peer) => {
    const got: unknown[] = []
    peer.run(async () => {
      for await (const { value } of peer.topic(topic).subscribe({ from: 'earliest' })) got.push(value)
    })
    return got
  })
}

test('peers that reach only one other, and not each other, get what they publish', () =>
  simulate({ peers: 5 }, async (world) => {
    const [, ...far] = world.peers
    await separate(world, ...far.map((peer) => [peer]))
    const topics = ['a', 'b', 'c', 'd', 'e', 'f']
    const got = topics.map((topic, at) => reading([far[at % 4] as SimulatedPeer], topic)[0])
    const receipts = topics.map((topic, at) => (far[(at + 1) % 4] as SimulatedPeer).topic(topic).publish(topic))
    assert.ok((await Promise.all(receipts)).every(({ copies }) => copies > 0))
    await world.sleep(8_000)
    assert.equal(
      got,
      topics.map((topic) => [topic]),
    )
  }))

test('two halves that one peer joins get what the other publishes', () =>
  simulate({ peers: 7 }, async (world) => {
    const [, a, b, c, d, e, f] = world.peers
    await separate(world, [a, b, c], [d, e, f])
    const topics = ['a', 'b', 'c']
    const got = topics.flatMap((topic) => reading([c, f], topic))
    for (const topic of topics) await Promise.all([a, d].map((peer) => peer.topic(topic).publish(1)))
    await world.sleep(8_000)
    assert.equal(
      got,
      got.map(() => [1, 1]),
    )
  }))

test('peers in a line get what is published at its other end, and those between let go of it when all reach each other', () =>
  simulate({ peers: 7 }, async (world) => {
    const { peers } = world
    const [first, last] = [peers[0], peers[6]] as [SimulatedPeer, SimulatedPeer]
    for (const [at, peer] of peers.entries()) for (const other of peers.slice(at + 2)) await world.cut(peer, other)
    await world.sleep(20_000)
    const topics = ['a', 'b', 'c', 'd']
    const got = topics.flatMap((topic) => reading([last], topic))
    await Promise.all(topics.map((topic) => first.topic(topic).publish(topic)))
    // A bridge grows by one peer at each check, which is every two seconds.
    await world.sleep(5 * 2_000)
    assert.equal(
      got,
      topics.map((topic) => [topic]),
    )
    const carriers = async () => {
      const held = await Promise.all(peers.map((peer) => peer.topics()))
      return held.flat().filter((topic) => topic.name === 'a' && topic.held === 'carry').length
    }
    assert.ok((await carriers()) >= 6)
    await world.heal()
    await world.sleep(100_000)
    assert.ok((await carriers()) <= 4)
  }))

test.run()
