import * as assert from 'uvu/assert'
import type { Message } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('what is acknowledged after its subscription has ended is known to whoever opens the name next, on whatever peer', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    for (const value of [1, 2]) await a.topic<number>('jobs').publish(value)
    await world.converged()
    const first = async (peer: SimulatedPeer): Promise<Message<number>> => {
      for await (const record of peer.topic<number>('jobs').subscribe({ name: 'work', from: 'earliest' })) return record
      throw new Error('the subscription ended')
    }
    await (await first(a)).ack()
    assert.is((await first(b)).value, 2)
  }))

test.run()
