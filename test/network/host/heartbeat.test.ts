import * as assert from 'uvu/assert'
import { Heartbeat } from '../../../node/network/host/heartbeat.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host')

test('gossip has heartbeats until it has forgotten the last thing that happened', () => {
  const clock = handClock()
  let beats = 0
  const heartbeat = new Heartbeat(clock, () => beats++)
  const beatsIn = (seconds: number) => {
    const before = beats
    for (let second = 0; second < seconds; second++) {
      clock.pass(1_000)
      heartbeat.beat()
    }
    return beats - before
  }
  assert.is(beatsIn(120), 120)
  assert.is(beatsIn(600), 1)
  heartbeat.onActivity()
  assert.is(beatsIn(60), 60)
  heartbeat.onActivity()
  assert.is(beatsIn(600), 121)
})

test.run()
