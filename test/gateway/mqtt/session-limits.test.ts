/** The limits that end abandoned sessions. */
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { serveMqtt } from '../../../node/mqtt.ts'
import { codeOf, eventsOf, meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('gateway/mqtt')

test(
  'an offline session ends after the longest expiry or above the longest backlog, also without its peer',
  async ({ use }) => {
    const [a, b, c] = await meshOf(use, 3)
    const events = [eventsOf(b), eventsOf(c)]
    const leave = async (limits, clientId, options = {}) => {
      const { endpoint } = use(await serveMqtt({ peer: a, listen: '127.0.0.1:0', ...limits }))
      const client = await connectAsync(endpoint, { clientId, clean: false, ...options })
      await client.subscribeAsync(`${clientId}/#`, { qos: 1 })
      await client.endAsync()
      return client.connackPacket.properties?.sessionExpiryInterval
    }
    const asking = (sessionExpiryInterval) => ({ protocolVersion: 5, properties: { sessionExpiryInterval } })
    await leave({ sessionExpiryMs: 1_000 }, 'three')
    assert.is(await leave({ sessionExpiryMs: 1_000 }, 'five', asking(3_600)), 1)
    assert.is(await leave({ sessionExpiryMs: 3_600_000 }, 'modest', asking(3_600)), undefined)
    for (const name of ['full', 'over']) await leave({ maxBacklog: 2 }, name)
    for (const subject of ['full/1', 'full/2', 'over/1', 'over/2', 'over/3']) await b.subjects().publish(subject, 1)
    const sessions = async () => (await b.inventory()).sessions.map(({ name, backlog }) => `${name} ${backlog}`)
    await until(async () => (await b.peers()).length === 3 && (await c.subjects().subscribers()).length > 0, 20_000)
    await a.drain()
    await a.close()
    await until(async () => String(await sessions()) === 'mqtt/full 2,mqtt/modest 0', 40_000)
    await until(
      () => events.flat().some(({ limit, reason }) => limit === 'retention' && reason.includes('mqtt/over')),
      5_000,
    )
    for (const limits of [{ sessionExpiryMs: 999 }, { maxBacklog: 0 }])
      assert.is(await codeOf(serveMqtt({ peer: b, listen: '127.0.0.1:0', ...limits })), 'InvalidOption')
  },
  { deadlineMs: 90_000 },
)

test.run()
