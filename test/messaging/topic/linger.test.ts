import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { BatchLinger } from '../../../node/messaging/topic/linger.ts'
import { simulate } from '../../../sim/index.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('a record waits no longer where the clock is set back', async () => {
  const clock = handClock()
  const linger = new BatchLinger(clock)
  // A friend that is late now and then.
  for (let seq = 1; seq < 200; seq++) {
    linger.onSealed(seq, 100, true)
    clock.pass(seq % 2 === 0 ? 25 : 1)
    linger.onStored('friend' as PeerId, seq, true)
    clock.pass(40)
  }
  linger.onSealed(200, 100, true)
  clock.stand(-60_000)
  let waitedMs = 0
  while (linger.wait({ bytes: 100, isFull: false, isFilling: false }) !== undefined) {
    clock.pass(1)
    assert.ok(++waitedMs <= limits.gatherMsMax)
  }
  assert.ok(waitedMs > 0)
})

test('records do not wait for each other where only the way is shaky', () => {
  const network = { delayMs: 5, jitterMs: 20 }
  return simulate({ peers: 2, network }, async (world) => {
    const [a, b] = world.peers
    const inbox = b.topic<number>('places').subscribe()
    await inbox.ready
    await world.sleep(10_000)
    const places = a.topic<number>('places')
    const count = 500
    void (async () => {
      for (let i = 0; i < count; i++) {
        void places.publish(world.now, { confirm: 0 })
        await world.sleep(10)
      }
    })()
    let [had, tookMs] = [0, 0]
    for await (const { value } of inbox) {
      tookMs += (world.now - value) / count
      if (++had === count) break
    }
    assert.ok(tookMs < network.delayMs + network.jitterMs, `${tookMs} ms on average`)
  })
})

test.run()
