import * as assert from 'uvu/assert'
import { apiBrokerOf } from '../../../node/gateway/http/broker.ts'
import { meshOf, take } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('topic')

test('named subscriptions are listed on other peers, with what they have not acknowledged', async ({ use }) => {
  const [here, there] = await meshOf(use, 2)
  const broker = apiBrokerOf(here)
  const orders = there.topic<number>('orders')
  const publish = (count: number) => orders.publishMany(Array.from({ length: count }, (_, value) => ({ value })))
  assert.equal(await broker.subscriptions('orders'), [])
  await publish(10)
  const all = use(orders.subscribe({ name: 'archive', from: 'earliest' }))
  for (const message of await take(all, 3)) await message.ack()
  const later = use(orders.subscribe({ name: 'later' }))
  await later.ready
  await publish(4)
  const [first, second] = await take(later, 2)
  await second?.ack()
  assert.ok(first)
  const isTold = async () => {
    const lags = (await broker.subscriptions('orders')).map(({ name, lag }) => `${name} ${lag}`)
    return lags.join() === 'archive 11,later 3'
  }
  await until(isTold, 15_000, 'both are listed as they are')
})

test.run()
