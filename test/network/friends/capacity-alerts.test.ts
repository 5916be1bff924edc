/** Where others find no room, somebody hears of it. */
import * as assert from 'uvu/assert'
import { CapacityAlerts } from '../../../node/network/friends/capacity-alerts.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')

test('a peer that is full for long says so once, until it was not for a while', () => {
  const clock = handClock()
  const told: string[] = []
  const capacity = new CapacityAlerts(clock, (limit) => {
    told.push(limit)
    return () => void told.push('over')
  })
  const look = (seconds: number, isFull: boolean) => {
    for (let i = 0; i < seconds; i++) {
      if (isFull) capacity.reached('connectionsMax')
      capacity.endPast()
      clock.pass(1_000)
    }
  }
  look(15, true)
  look(200, false)
  assert.equal(told, [], 'a burst')
  look(200, true)
  assert.equal(told, ['connectionsMax'])
  look(200, false)
  assert.equal(told, ['connectionsMax', 'over'])
})

test.run()
