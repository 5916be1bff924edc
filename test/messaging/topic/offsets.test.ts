/** Programs that keep offsets, and go on from there. */
import * as assert from 'uvu/assert'
import type { InternalSubscribeOptions } from '../../../node/messaging/topic/topic.ts'
import { simulate } from '../../../sim/index.ts'
import type { SimulatedPeer } from '../../../sim/story/peer.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

for (const pause of ['closes its subscription', 'is started again'])
  test(`a reader that keeps offsets has each record once where it ${pause}`, () =>
    simulate({ peers: 5, seed: 4 }, async (world) => {
      const [a, b] = world.peers
      let published = 0
      const publish = async (count: number) => {
        for (let i = 0; i < count; i++) await (i % 2 === 0 ? a : b).publish('prices', published++)
      }
      await publish(1)
      await world.sleep(5_000)
      const reader = await nonKeeper(world.peers.slice(2))
      let next = 0
      const had: number[] = []
      const read = async (count: number) => {
        for await (const { value, offset } of reader.topic<number>('prices').subscribe({ from: next })) {
          had.push(value)
          next = offset + 1
          if (had.length === count) return
        }
      }
      const reading = read(21)
      await publish(20)
      await reading
      if (pause === 'is started again') {
        await reader.close()
        await reader.restart()
      }
      await world.sleep(30_000)
      await publish(10)
      await read(31)
      assert.equal(
        had.sort((x, y) => x - y),
        Array.from({ length: 31 }, (_, i) => i),
      )
    }))

test('of a topic that somebody only looked at no copy stays', () =>
  simulate({ peers: 5, seed: 4 }, async (world) => {
    const [a] = world.peers
    await a.publish('prices', 0)
    await world.sleep(5_000)
    for (const [keepsOffsets, held] of [
      [false, 'none'],
      [true, 'own'],
    ] as const) {
      const reader = await nonKeeper(world.peers.slice(1))
      const options: InternalSubscribeOptions = { from: 0, keepsOffsets }
      for await (const _ of reader.topic('prices').subscribe(options)) break
      await world.sleep(30_000)
      assert.is((await reader.topics()).find(({ name }) => name === 'prices')?.held, held)
    }
  }))

/** One that does not keep the topic for others. */
async function nonKeeper(peers: readonly SimulatedPeer[]): Promise<SimulatedPeer> {
  for (const peer of peers)
    if (!(await peer.topics()).some(({ name, held }) => name === 'prices' && held === 'carry')) return peer
  throw new Error('all keep it')
}

test.run()
