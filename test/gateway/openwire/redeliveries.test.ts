import * as assert from 'uvu/assert'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { Redeliveries } from '../../../node/gateway/jms/redeliveries.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('gateway')

test('the deliveries that a cut may have caused do not count as redeliveries, on any peer', () =>
  withMesh(3, async ({ world, hosts }) => {
    const attemptsOf = (time) =>
      hosts.map((host) => on(host, (peer) => Redeliveries.of(brokerOf(peer, 'jms')).attemptOf({ id: 'a', time }, 8)))
    await on(hosts[0], (peer) => peer.log('busy').create())
    await world.sleep(10_000)
    const sentAt = hosts[0].clock()
    await world.sleep(10_000)
    assert.equal(attemptsOf(sentAt), [8, 8, 8])
    cutOff(world, hosts[1])
    await world.sleep(6_000)
    cutOff(world)
    await world.sleep(20_000)
    assert.equal(attemptsOf(sentAt), [2, 2, 2])
    assert.equal(attemptsOf(hosts[0].clock() - 1_000), [8, 8, 8])
  }))

test.run()
