/** The time to live that a message from RabbitMQ gets. */
import * as assert from 'uvu/assert'
import { lifeMsOf } from '../../../cli/migrate/rabbitmq/life.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('migrate')
const now = 1_800_000_000_000
const ago = (seconds) => now / 1_000 - seconds
const retry = { 'message-ttl': 60_000, 'dead-letter-exchange': '' }

test("the broker's own time of arrival shortens any time to live", () => {
  assert.is(lifeMsOf({ expiration: '5000', headers: { timestamp_in_ms: now - 2_000 } }, {}, now), 3_000)
})

test("an application's time shortens only a life that ends as a dead letter", () => {
  assert.is(lifeMsOf({ timestamp: ago(41) }, retry, now), 20_000)
  assert.is(lifeMsOf({ timestamp: ago(41) }, { 'message-ttl': 60_000 }, now), undefined)
})

test('the latest time counts, and an impossible one does not', () => {
  const headers = { 'x-death': [{ time: new Date(ago(11) * 1_000) }] }
  assert.is(lifeMsOf({ timestamp: ago(41), headers }, retry, now), 50_000)
  for (const timestamp of [ago(3_600), now, undefined]) assert.is(lifeMsOf({ timestamp }, retry, now), undefined)
})

test.run()
