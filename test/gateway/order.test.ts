/** The local API keeps the order of a client's records, and of the records that a consumer refuses. */
import * as assert from 'uvu/assert'
import { connectPeer } from '../../node/client/client.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { createPeer } from '../../node/index.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway')

for (const type of ['exclusive', 'failover'] as const)
  test(`a refused record of an ${type} group comes again before those that were sent behind it`, async ({ use }) => {
    const peer = use(await createPeer({ discover: false }))
    const gateway = use(await startGateway({ peer }))
    const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
    const jobs = remote.topic<number>('jobs')
    await jobs.publishMany([0, 1, 2, 3, 4, 5].map((value) => ({ value })))
    const values: number[] = []
    const group = jobs.group('work', { type, from: 'earliest' })
    for await (const record of group.consume({ concurrency: 4 })) {
      values.push(record.value)
      if (record.value === 2 && record.attempt === 1) await record.nack()
      else await record.ack()
      if (record.value === 5) break
    }
    assert.equal(values, [0, 1, 2, 2, 3, 4, 5])
  })

test('appends, batches and sends that are not awaited keep their order, even if the client drains', async ({ use }) => {
  const peer = use(await createPeer({ discover: false }))
  const gateway = use(await startGateway({ peer }))
  const remote = use(await connectPeer({ api: gateway.address, token: gateway.token }))
  const [log, queue] = [remote.log('numbers'), remote.queue('jobs', { maxLength: 100, overflow: 'reject-publish' })]
  const numbers = Array.from({ length: 12 }, (_, at) => at)
  await log.create()
  await Promise.all(numbers.map((value) => queue.send(value)))
  assert.equal(
    (await queue.browse({ max: 12 })).map(({ value }) => value),
    numbers,
  )
  const appends = numbers.map((value) => (value % 4 < 2 ? log.appendMany([{ value }]) : log.append(value)))
  await Promise.all([...appends, remote.drain()])
  const values = []
  for await (const { value } of peer.log('numbers').read({ from: 'earliest' })) if (values.push(value) === 12) break
  assert.equal(values, numbers)
})

test.run()
