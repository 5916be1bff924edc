import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')
const jobs = (peer) => peer.queue('jobs')
const ledBy = ({ peer }) => [...peer.replicatedLog.replicas.partitions.values()].find((each) => each.leadership)
const nextOn = async (host) => (await on(host, (peer) => jobs(peer).consume()[Symbol.asyncIterator]().next())).value

test('a leader that returns from a partition leaves its message to a consumer that it has yet to reach', () =>
  withMesh(3, async ({ world, hosts, until }) => {
    await on(hosts[0], (peer) => jobs(peer).send('job'))
    await world.sleep(30_000)
    const returning = hosts.find(ledBy)
    cutOff(world, returning)
    await world.sleep(25_000)
    const holder = hosts.find((host) => host !== returning && !ledBy(host))
    const message = await nextOn(holder)

    world.network.setCut((from, to) => [returning, holder].every(({ name }) => name === from || name === to))
    await until(() => {
      const leader = hosts.find(ledBy)
      if (leader !== returning) leader?.within(() => ledBy(leader).handOver())
      return leader === returning
    })
    const second = nextOn(returning)
    await world.sleep(1_000)
    cutOff(world)
    await world.sleep(5_000)
    await on(holder, (peer) => jobs(peer).send('next'))
    assert.is((await second).value, 'next')
    await holder.within(() => message.ack())
  }))

test.run()
