import * as assert from 'uvu/assert'
import type { SimPeer } from '../../../sim/world/peer.ts'
import { World } from '../../../sim/world/world.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')

/** With these limits, twelve peers are a large mesh, and their cards are valid for hours. */
const bounds = { smallMeshPeersMax: 4, meetingCards: 4, rangeListedMax: 1, longCardRenewPerPeerMs: 1_000_000 }

function inLargeMesh(story: (world: World) => Promise<void>): Promise<void> {
  return new World({ seed: 1, strain: { bounds } }).run(async (world) => {
    for (let i = 0; i < 12; i++) await world.addPeer({ join: world.peers.slice(-1) }).start()
    await world.sleep(30_000)
    await story(world)
    assert.not(world.peers.some(({ events }) => events.some(({ type }) => type === 'misbehaved')))
  })
}

async function knownBy(peers: readonly SimPeer[]): Promise<number[]> {
  const all = await Promise.all(peers.map((machine) => machine.within(() => machine.peer.status())))
  return [...new Set(all.map(({ peersKnown }) => peersKnown))]
}

async function expectKnown(world: World, peers: readonly SimPeer[], withinMs: number): Promise<void> {
  await world.until(async () => (await knownBy(peers)).join() === `${peers.length - 1}`, withinMs, 500)
  assert.equal(await knownBy(peers), [peers.length - 1])
}

test('all peers of a large mesh notice a power cut, and see the peer return', () =>
  inLargeMesh(async (world) => {
    const [dead, ...others] = world.peers as [SimPeer, ...SimPeer[]]
    dead.crash('power')
    await expectKnown(world, others, 30_000)
    await dead.start()
    await expectKnown(world, world.peers, 3_000)
  }))

test('a peer that only one friend cannot reach stays known to the other peers', () =>
  inLargeMesh(async (world) => {
    const pair = world.network.connections()[0] as [string, string]
    world.network.setCut((from, to) => pair.includes(from) && pair.includes(to))
    const others = world.peers.filter(({ name }) => !pair.includes(name))
    for (let second = 0; second < 45; second++) {
      await world.sleep(1_000)
      assert.equal(await knownBy(others), [11])
    }
    await expectKnown(world, world.peers, 3_000)
  }))

for (const count of [1, 3])
  test(`${count} peers that are cut off from a large mesh forget the mesh, and meet all peers again`, () =>
    inLargeMesh(async (world) => {
      const [few, many] = [world.peers.slice(0, count), world.peers.slice(count)]
      const isFew = (name: string) => few.some((peer) => peer.name === name)
      world.network.setCut((from, to) => isFew(from) !== isFew(to))
      await expectKnown(world, many, 30_000)
      await expectKnown(world, few, 30_000)
      world.network.setCut(() => false)
      await expectKnown(world, world.peers, 20_000)
    }))

test.run()
