/** Programs for RabbitMQ that are connected to different peers. */
import * as assert from 'uvu/assert'
import { meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { channelTo, endpointOf, received, refusalOf, textsOf } from './endpoint.ts'

const test = suite('amqp')

test('queues and exchanges of one peer are there on the other, durable or not', async ({ use }) => {
  const [a, b] = await meshOf(use, 2)
  const [here, there] = [await channelTo(use, await endpointOf(use, a)), await channelTo(use, await endpointOf(use, b))]
  await here.assertExchange('logs', 'topic')
  await here.assertQueue('kept')
  await here.assertQueue('brief', { durable: false, maxLength: 1_000_000 })
  await here.assertQueue('mine', { exclusive: true })
  for (const queue of ['kept', 'brief', 'mine']) await here.bindQueue(queue, 'logs', `${queue}.#`)
  await until(() => there.checkExchange('logs').then(() => true), 5_000, 'the exchange')
  for (const queue of ['kept', 'brief', 'mine']) {
    there.publish('logs', `${queue}.a`, Buffer.from('routed'))
    there.sendToQueue(queue, Buffer.from('sent'))
    await there.waitForConfirms()
    const reader = queue === 'mine' ? here : there
    assert.equal(textsOf(await received(reader, queue, 2)).sort(), ['routed', 'sent'], queue)
    reader.ackAll()
  }
  assert.match(await refusalOf(there.assertQueue('mine', { exclusive: true })), /405/)
})

test.run()
