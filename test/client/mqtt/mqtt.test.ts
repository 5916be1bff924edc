/** The package `mqtt`, through three peers. */
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { clusterOf } from '../../gateway/mqtt/client.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('client/mqtt')

test(
  'clients that fail over to other servers in mid-stream pass each message with QoS 2 once and in order',
  async ({ use }) => {
    const { servers } = await clusterOf(use)
    const places = servers.map(({ address }) => ({ host: '127.0.0.1', port: Number(address.split(':')[1]) }))
    const connect = async (clientId: string, protocol: string, more = {}) => {
      const client = await connectAsync({
        servers: places,
        protocol,
        clientId,
        clean: false,
        reconnectPeriod: 50,
        ...more,
      })
      use(() => client.endAsync(true))
      return client.on('error', () => undefined)
    }
    const receiver = await connect('receiver', 'ws', { protocolVersion: 5, properties: { sessionExpiryInterval: 600 } })
    const sender = await connect('sender', 'mqtt')
    const received = []
    receiver.on('message', (_topic, payload) => received.push(Number(payload)))
    await receiver.subscribeAsync('numbers/#', { qos: 2 })
    const numbers = Array.from({ length: 600 }, (_, at) => at)
    const sending = (async () => {
      for (let at = 0; at < numbers.length; at += 20)
        await Promise.all(
          numbers.slice(at, at + 20).map((n) => sender.publishAsync(`numbers/${n}`, `${n}`, { qos: 2 })),
        )
    })()
    for (const [at, count] of [100, 300].entries()) {
      await until(() => received.length >= count, 60_000)
      await servers[at].close()
    }
    await sending
    await until(() => received.length >= numbers.length, 60_000)
    assert.equal(received, numbers)
  },
  { deadlineMs: 180_000 },
)

test.run()
