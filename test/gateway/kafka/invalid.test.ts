/** Requests that Kafka refuses, and requests about what Grapevine lacks. The differential test compares many more. */
import * as assert from 'uvu/assert'
import { eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { addressOf, connect, create, nameOfCode, produce } from './tools.ts'

const test = suite('kafka invalid requests')

async function start(use, options = {}) {
  const peer = await peerOf(use, options)
  return { peer, client: await connect(use, await addressOf(use, peer)) }
}

test('an id is checked before a timeout', async ({ use }) => {
  const { client } = await start(use)
  assert.is(nameOfCode((await client.send('joinGroup', {}, 2)).errorCode), 'INVALID_GROUP_ID')
  assert.is(nameOfCode((await client.send('initProducerId', { transactionalId: '' })).errorCode), 'INVALID_REQUEST')
})

test('no client quota is listed, and setting one is refused', async ({ use }) => {
  const { client } = await start(use)
  const entity = [{ entityType: 'user', entityName: 'ann' }]
  const alter = async (remove) => {
    const entries = [{ entity, ops: [{ key: 'producer_byte_rate', value: 1_000, remove }] }]
    return nameOfCode((await client.send('alterClientQuotas', { entries })).entries[0].errorCode)
  }
  assert.equal([await alter(false), await alter(true)], ['INVALID_REQUEST', 'OK'])
  const { errorCode, entries } = await client.send('describeClientQuotas', {}, 0)
  assert.equal([errorCode, entries], [0, []])
})

test('a consumer without a group id keeps offsets', async ({ use }) => {
  const { client } = await start(use)
  await create(client, 'orders')
  const topics = [{ name: 'orders', partitions: [{ committedOffset: 5 }] }]
  await client.send('offsetCommit', { groupId: '', topics })
  const { groups } = await client.send('offsetFetch', { groups: [{ groupId: '', topics: null }] })
  assert.is(groups[0].topics[0].partitions[0].committedOffset, 5)
})

for (const strict of [false, true])
  test(`what Kafka refuses is refused, ${strict ? 'and so are too many replicas' : 'but too many replicas are only reported'}`, async ({
    use,
  }) => {
    const { client, peer } = await start(use, { strict })
    const events = eventsOf(peer)
    await create(client, 'a.b_c')
    await create(client, '__consumer_offsets')
    const outcomes = [
      await create(client, 'a_b.c'),
      await create(client, 'wide', {}, { replicationFactor: 3 }),
      await produce(client, '__consumer_offsets', [{ value: 'a' }]),
    ]
    const refusals = ['INVALID_TOPIC_EXCEPTION', 'INVALID_REPLICATION_FACTOR', 'INVALID_TOPIC_EXCEPTION']
    assert.equal(outcomes, strict ? refusals : refusals.with(1, 'OK'))
    assert.is(events.filter(({ type }) => type === 'option-unmet').length, strict ? 0 : 1)
  })

test('the error for an invalid config names the valid values', async ({ use }) => {
  const client = await connect(use, await addressOf(use, await peerOf(use)))
  const configs = [{ name: 'share.delivery.count.limit', configOperation: 0, value: '1' }]
  const resources = [{ resourceType: 32, resourceName: 'workers', configs }]
  const { responses } = await client.send('incrementalAlterConfigs', { resources })
  assert.match(responses[0].errorMessage, 'it must be a whole number from 2 to 10')
})

test.run()
