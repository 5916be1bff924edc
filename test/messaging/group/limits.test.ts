/** A group reports the records that retention removes before it has had them. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import type { PeerEvent } from '../../../node/base/types.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const hourMs = 3_600_000

const reachedBy = (peer: SimulatedPeer) =>
  peer.history.flatMap((event: PeerEvent) => (event.type === 'limit-reached' ? [event] : []))
const limitsOf = (peer: SimulatedPeer) => reachedBy(peer).map(({ limit }) => limit)

test('a group that is slower than retention reports missed records, and one that keeps up does not', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 20 } }] }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const topic = a.topic<Uint8Array>('maps', { codec: 'bytes' })
    let isSlow = false
    a.run(async () => {
      for await (const record of topic.group('work', { from: 'earliest' }).consume()) {
        if (isSlow) await world.sleep(hourMs)
        await record.ack()
      }
    })
    const publish = async () => {
      for (let i = 0; i < 80; i++) await topic.publish(randomBytes(60_000))
      await world.sleep(20_000)
    }
    await publish()
    await publish()
    assert.equal(limitsOf(a), [])
    isSlow = true
    await publish()
    assert.equal(limitsOf(a), ['retention'])
  }))

test.run()
