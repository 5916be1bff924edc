/** Logins on the loopback ports of a new peer that has not yet fetched the users of its cluster. */
import { once } from 'node:events'
import { connect as connectTcp, createServer } from 'node:net'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/gateway/amqp091/server.ts'
import { serveRabbitmqApi } from '../../node/gateway/rabbitmq/server.ts'
import { serveSchemaRegistry } from '../../node/gateway/schema-registry/server.ts'
import { serveSqs } from '../../node/gateway/sqs/server.ts'
import { addressesOf, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway')
const listen = '127.0.0.1:0'

/** Returns a join address whose connections reach the peer only after `open` has been called. */
async function heldAddressOf(use, peer) {
  const [, port] = /\/tcp\/(\d+)/.exec((await addressesOf(peer))[0])
  const { promise: opened, resolve: open } = Promise.withResolvers()
  const proxy = createServer(async (socket) => {
    socket.on('error', () => {})
    await opened
    const upstream = connectTcp(Number(port), '127.0.0.1').on('error', () => socket.destroy())
    socket.pipe(upstream).pipe(socket)
  }).listen(0, '127.0.0.1')
  use(() => void proxy.close())
  await once(proxy, 'listening')
  return { address: `/ip4/127.0.0.1/tcp/${proxy.address().port}`, open }
}

test('a new peer checks logins against the users that it has yet to fetch', async ({ use }) => {
  const old = await peerOf(use)
  await old.users.add('billing', { password: 'secret' })
  await old.users.setRights('billing', '/', { configure: '.*', write: '.*', read: '.*' })
  const { address, open } = await heldAddressOf(use, old)
  const peer = await peerOf(use, { join: [address] })
  const servers = [serveAmqp, serveSqs, serveRabbitmqApi, serveSchemaRegistry]
  const [amqp, sqs, api, schemas] = await Promise.all(servers.map(async (serve) => use(await serve({ peer, listen }))))
  const logIn = (password) =>
    connect(`amqp://billing:${password}@${amqp.address}`).then(
      (connection) => connection.close().then(() => 'accepted'),
      () => 'refused',
    )
  const statusOf = async (url) => (await fetch(url)).status
  const outcomes = Promise.all([
    logIn('secret'),
    logIn('wrong'),
    statusOf(`${sqs.endpoint}/?Action=ListQueues`),
    statusOf(`${api.endpoint}/api/queues`),
    statusOf(`${schemas.endpoint}/subjects`),
  ])
  setTimeout(open, 500)
  assert.equal(await outcomes, ['accepted', 'refused', 403, 401, 401])
})

test.run()
