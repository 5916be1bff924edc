/** How timeouts follow the measured round trips. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { RoundTrips, stretchedMs } from '../../../node/network/host/round-trips.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('host')

test('a timeout follows the round trip between its minimum and an upper limit', () => {
  assert.is(stretchedMs(1_000, 6, 1), 1_000)
  assert.is(stretchedMs(1_000, 6, 400), 2_400)
  assert.is(stretchedMs(1_000, 6, 60_000), 6 * limits.roundTripMsMax)
})

test('the round trip to a lost peer is kept for a while', () => {
  const clock = handClock()
  const [near, far] = ['near', 'far'] as [PeerId, PeerId]
  const friends = [
    { id: near, rttMs: 1 },
    { id: far, rttMs: 400 },
  ]
  const roundTrips = new RoundTrips(clock, () => friends)
  assert.is(roundTrips.longestMs([near, far]), 400)
  friends.pop()
  clock.pass(limits.roundTripKeptMs / 2)
  assert.is(roundTrips.longestMs([near, far]), 400)
  clock.pass(limits.roundTripKeptMs)
  assert.is(roundTrips.longestMs([near, far]), 1)
})

test.run()
