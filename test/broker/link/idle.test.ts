/** Flows without messages wait for events. Only the heartbeats of connections, leases and groups go on. */
import * as assert from 'uvu/assert'
import { LinkConnection } from '../../../node/broker/link/connection.ts'
import { Outbound } from '../../../node/broker/link/outbound.ts'
import { Duties } from '../../../node/messaging/forward/duties.ts'
import { Origins } from '../../../node/messaging/forward/origins.ts'
import { PublicLogGroup } from '../../../node/messaging/log-group/group.ts'
import { suite } from '../../helper/suite.ts'
import { link, linked, summaryOf } from './kit.ts'

const test = suite('idle links')

/** Returns the list of the calls that a flow's work takes. */
function watchWork({ use }) {
  const calls = []
  const isWork = (frame) => frame?.type !== 'ping' && frame?.type !== 'pong'
  for (const [{ name, prototype }, method] of [
    [LinkConnection, 'send'],
    [Outbound, 'problems'],
    [Duties, 'check'],
    [Origins, 'upTo'],
    [PublicLogGroup, 'status'],
  ]) {
    const real = prototype[method]
    prototype[method] = function (...given) {
      if (isWork(given[0])) calls.push(`${name}.${method}`)
      return real.apply(this, given)
    }
    use(() => Object.assign(prototype, { [method]: real }))
  }
  return calls
}

test('idle flows count nothing and send nothing, and a backlog is reported when it comes', (tools) =>
  linked({}, async (world, [hub], [site]) => {
    const calls = watchWork(tools)
    const flows = (way) => [`queue:q${way}`, `topic:t${way}`, `log:l${way}`, `subject:${way}/#`]
    const assertIdle = async () => {
      await world.sleep(40_000)
      calls.length = 0
      await world.sleep(120_000)
      assert.equal([...new Set(calls)], [])
    }
    const hasBacklog = (count) => world.until(async () => (await summaryOf(hub)).flows[0].backlog === count)
    const orders = hub.queue('qin', { maxLength: 1, overflow: 'reject-publish' })
    await orders.stats()
    await link(world, hub, site, { in: flows('in'), out: flows('out') })
    await assertIdle()
    await Promise.all([site.publish('tin', 1), site.log('lin').append(1), site.subjects().publish('in/a', 1)])
    for (const n of [1, 2]) await site.queue('qin').send(n)
    await hasBacklog(1)
    await orders.purge()
    await hasBacklog(0)
    await assertIdle()
  }))

test.run()
