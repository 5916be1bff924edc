/** Consumers that hold many messages for long. All times are virtual. */
import * as assert from 'uvu/assert'
import { withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, numbers } from './client.ts'

const test = suite('broker')

test('a full consumer with a prefetch above 1,000 leaves all other messages of a queue to the next', () =>
  withMesh(3, async ({ hosts, world }) => {
    const client = clientOf(hosts[0])
    await client.declare('jobs', 'durable')
    await client.send('jobs', numbers(4_000))
    const full = await client.consume('jobs', { credit: 2_500, isAcking: false })
    await world.sleep(5_000)
    const next = await client.consume('jobs', { credit: 2_500 })
    await world.sleep(10_000)
    assert.is([...full.texts(), ...next.texts()].join(), numbers(4_000).join())
  }))

test('a client that stopped reading gets no message of a queue that another has finished meanwhile', () =>
  withMesh(3, async ({ hosts, world }) => {
    const client = clientOf(hosts[0])
    await client.declare('jobs', 'durable')
    const got = []
    let hasRoom = false
    const sink = { hasRoom: () => hasRoom, onDelivery: (delivery) => got.push(delivery), onCancelled() {} }
    const stopped = await client.withQueue('jobs', (queue) => queue.consume({ credit: 1, priority: 0 }, sink))
    await client.send('jobs', ['job'])
    await world.sleep(5_000)
    const other = await client.consume('jobs')
    await world.sleep(60_000)
    hasRoom = true
    await client.call(() => stopped.resume())
    await world.sleep(1_000)
    assert.equal([other.texts(), got.length], [['job'], 0])
  }))

test.run()
