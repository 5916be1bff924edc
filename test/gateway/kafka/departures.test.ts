import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { Departures } from '../../../node/gateway/kafka/departures.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('gateway')
const endpointOf = (peer: string, address: string, isRunning: boolean) => ({ peer: peer as PeerId, address, isRunning })

test('a Kafka broker stays listed for a while after it was last running, even if no client asked meanwhile', () => {
  const [clock, other] = [handClock(), endpointOf('other', 'other:9092', true)]
  const departures = new Departures(() => [other], clock)
  assert.equal(departures.recent(), [])
  clock.pass(10 * limits.kafkaDepartedMs)
  other.isRunning = false
  clock.pass(limits.kafkaDepartedMs - 1)
  assert.equal(departures.recent(), [other])
  clock.pass(1)
  assert.equal(departures.recent(), [])
  departures.close()
  assert.is(clock.timers, 0)
})

test('a peer that has just started lists the Kafka brokers that it has not met yet, unless they were replaced', () => {
  const [clock, unmet] = [handClock(), endpointOf('unmet', 'one:9092', false)]
  const all = [unmet, endpointOf('replaced', 'two:9092', false), endpointOf('replacement', 'two:9092', true)]
  const departures = new Departures(() => all, clock)
  assert.equal(departures.recent(), [unmet])
  clock.pass(limits.kafkaDepartedMs)
  assert.equal(departures.recent(), [])
})

test.run()
