/** What the tests of options, stats and pairs of features share. */
import { isDeepStrictEqual } from 'node:util'
import * as assert from 'uvu/assert'
import { servePulsar } from '../../../node/pulsar.ts'
import { servePulsarAdmin } from '../../../node/pulsar-admin.ts'
import { acquainted, meshOf, peerOf } from '../../helper/mesh.ts'
import { until } from '../../helper/until.ts'
import { PulsarClient } from '../pulsar/client.ts'
import { adminOf, socketOf } from './client.ts'

export async function servedOn(use, peer, token = undefined, options = {}) {
  const { endpoint } = use(await servePulsarAdmin({ peer, listen: '127.0.0.1:0', ...options }))
  const { address } = use(await servePulsar({ peer, listen: '127.0.0.1:0', ...options }))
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

export async function threeOf({ use }) {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  return Promise.all(peers.map((peer) => servedOn(use, peer)))
}

/** One peer without users, and one peer with the users `root` and `ann`. */
export async function benchOf({ use }) {
  const [open, locked] = [await peerOf(use), await peerOf(use)]
  await locked.users.add('root', { password: 'secret', administrator: true })
  await locked.users.add('ann', { password: 'secret' })
  await locked.users.setRights('ann', '/', { configure: '.*', read: '.*', write: '.*' })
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

/** A new leader knows its consumers and delays only after a moment. */
export async function settlesAt(read, expected) {
  let last: unknown
  const isSettled = async () => {
    last = await read()
    return isDeepStrictEqual(last, expected)
  }
  await until(isSettled, 30_000).catch((error) => {
    assert.equal(last, expected, `${read}`)
    throw error
  })
}

/** The returned function runs stories at the same time. Each has a topic of its own. */
export function storiesOf(test) {
  return (title, prepare, stories) => {
    const tell = async (tools) => {
      const world = await prepare(tools)
      const run = ([name, story], at) =>
        story(world, `t${at}`).catch((error) => `${name}: ${error.stack}\n${error.details ?? ''}`)
      assert.equal((await Promise.all(Object.entries(stories).map(run))).filter(Boolean), [])
    }
    test(title, tell, { deadlineMs: 90_000 })
  }
}

export const upTo = (count) => Array.from({ length: count }, (_, at) => String(at))
export const textsOf = (messages) => messages.map(({ text }) => text)
export const pick = (object, names) => names.split(' ').map((name) => object[name])
export const begin = async (client) => (await client.request('newTransaction', { timeoutMs: 60_000 })).transaction
