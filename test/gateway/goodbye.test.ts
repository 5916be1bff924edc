/** Where a protocol answers a client's goodbye, the client closes the socket first. */
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import amqplib from 'amqplib'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/amqp.ts'
import { limits } from '../../node/base/limits.ts'
import { serveStomp } from '../../node/stomp.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { closeConnection, connectionTo } from './amqp10/client.ts'
import { StompClient } from './stomp/client.ts'

const test = suite('goodbye')

const protocols = {
  'AMQP 0-9-1': [serveAmqp, async (address) => (await amqplib.connect(`amqp://${address}`)).close()],
  'AMQP 1.0': [serveAmqp, async (address) => closeConnection(await connectionTo(address))],
  STOMP: [serveStomp, async (address, use) => (await StompClient.to(use, { address })).ask('DISCONNECT')],
}

/** Relays one connection, but not the client's end of it. So only the peer can end `upstream`. */
async function relayTo(server, use) {
  const upstream = connect(server.address.split(':')[1], '127.0.0.1')
  const relay = createServer((client) => {
    use(() => client.destroy())
    client.on('error', () => {}).pipe(upstream, { end: false })
    upstream.on('data', (data) => client.write(data))
  })
  use(() => upstream.destroy())
  use(() => relay.close())
  await once(relay.listen(0, '127.0.0.1'), 'listening')
  return { upstream, address: `127.0.0.1:${relay.address().port}` }
}

for (const [name, [serve, visit]] of Object.entries(protocols)) {
  const sayGoodbye = async (use, waitMs) => {
    const { clientCloseMs } = limits
    use(() => Object.assign(limits, { clientCloseMs }))
    Object.assign(limits, { clientCloseMs: waitMs })
    const server = use(await serve({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
    const { upstream, address } = await relayTo(server, use)
    await visit(address, use)
    return { server, upstream }
  }

  test(`${name}: the socket stays open after the reply, but does not hold up a closing server`, async ({ use }) => {
    const { server, upstream } = await sayGoodbye(use, 600_000)
    await sleep(200)
    assert.not(upstream.readableEnded)
    await server.close()
    await until(() => upstream.readableEnded)
  })

  test(`${name}: the peer ends the connection of a client that does not`, async ({ use }) => {
    const { upstream } = await sayGoodbye(use, 50)
    await until(() => upstream.readableEnded)
  })
}

test.run()
