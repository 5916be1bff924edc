import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('an acknowledgement that waits for its copy ends with the deletion of its topic', () =>
  withMesh(3, async ({ world, hosts: [admin, reader] }) => {
    await on(admin, (peer) => peer.topic('orders').publish(1))
    const subscription = on(reader, (peer) => peer.topic('orders').subscribe({ name: 'mail', from: 'earliest' }))
    const records = subscription[Symbol.asyncIterator]()
    const { value: record } = await reader.within(() => records.next())
    await world.sleep(2_000)

    cutOff(world, reader)
    const outcome = reader.within(() => record.ack()).catch(({ code }) => code)
    await world.sleep(100)
    const deleting = on(admin, (peer) => peer.topic('orders').delete())
    await world.sleep(8_000)
    cutOff(world)
    await deleting
    assert.is(await outcome, undefined)
    assert.is(await reader.within(() => records.next()).catch(({ code }) => code), 'TopicDeleted')
  }))

test.run()
