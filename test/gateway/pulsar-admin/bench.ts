/** What the tests of options share: one peer without users, and one peer with the users `root` and `ann`. */
import { servePulsar } from '../../../node/pulsar.ts'
import { servePulsarAdmin } from '../../../node/pulsar-admin.ts'
import { peerOf } from '../../helper/mesh.ts'
import { until } from '../../helper/until.ts'
import { PulsarClient } from '../pulsar/client.ts'
import { adminOf, socketOf } from './client.ts'

export async function servedOn(use, peer, token = undefined) {
  const { endpoint } = use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0' }))
  const { address } = use(await servePulsar({ peer, listen: '127.0.0.1:0' }))
  const admin = adminOf(endpoint, token)
  const connect = (options) => PulsarClient.open(use, address, options)
  const stats = (topic, query = '') => admin(`GET ${pathOf(topic)}/stats${query}`)
  return {
    ...{ peer, endpoint, address, admin, connect, stats },
    client: await connect({ token }),
    socket: (path, query = {}) => socketOf(use, endpoint, `${path}?${new URLSearchParams(query)}`),
    subscription: async (topic, name = 's') => (await stats(topic)).subscriptions?.[name],
  }
}

export async function benchOf({ use }) {
  const [open, locked] = [await peerOf(use), await peerOf(use)]
  await locked.users.add('root', { password: 'secret', administrator: true })
  await locked.users.add('ann', { password: 'secret' })
  await locked.users.setRights('ann', '/', { read: '.*', write: '.*' })
  return { ...(await servedOn(use, open)), locked: await servedOn(use, locked, 'root:secret') }
}

export function pathOf(topic) {
  return `persistent/${topic.includes('/') ? topic : `public/default/${topic}`}`
}

/** Sends messages through a new producer, and resolves with their ids. */
export async function fill(client, topic, ...messages) {
  const producer = await client.producer(topic)
  return Promise.all(messages.map((message) => producer.send(message)))
}

export function eventually(check) {
  return until(check, 30_000, `${check}`)
}
