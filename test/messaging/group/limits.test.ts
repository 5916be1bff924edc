/** A group reports the records that retention removes before it has had them. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import type { PeerEvent } from '../../../node/base/types.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

const reachedBy = (peer: SimulatedPeer) =>
  peer.history.flatMap((event: PeerEvent) => (event.type === 'limit-reached' ? [event] : []))
const limitsOf = (peer: SimulatedPeer) => reachedBy(peer).map(({ limit }) => limit)

test('a group that is slower than retention reports missed records, and one that keeps up does not', () =>
  simulate({ peers: [{ retention: { maxBytes: 2 ** 20 } }] }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const topic = a.topic<Uint8Array>('maps', { codec: 'bytes' })
    let isSlow = false
    let acked = 0
    a.run(async () => {
      for await (const record of topic.group('work', { from: 'earliest' }).consume()) {
        if (isSlow) await world.sleep(25_000)
        await record.ack()
        acked++
      }
    })
    const publish = async () => {
      for (let i = 0; i < 80; i++) await Promise.all([topic.publish(randomBytes(60_000)), world.sleep(20)])
      await world.sleep(20_000)
    }
    await publish()
    await publish()
    assert.equal(limitsOf(a), [])
    isSlow = true
    await publish()
    const skips: number[] = []
    a.run(async () => {
      for await (const event of topic.group('work').events()) if (event.type === 'skipped') skips.push(event.count)
    })
    isSlow = false
    await world.sleep(20_000)
    assert.equal(limitsOf(a), ['retention'])
    const { lag, skipped } = await topic.group('work').status()
    assert.equal([lag, acked + skipped, skips], [0, 240, [skipped]])
  }))

test.run()
