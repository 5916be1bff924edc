/** Short forms of the requests that the tests of the gateway send most. */
import { createHash } from 'node:crypto'
import { limits } from '../../../node/base/limits.ts'
import { blockHeaderOf, recordsOfBlock } from '../../../node/base/wire/block.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { codes } from '../../../node/gateway/kafka/errors.ts'
import { serveKafka } from '../../../node/kafka.ts'
import { batchesIn, batchOf, KafkaClient } from './client.ts'

const resourceTypes = { topic: 2, broker: 4, group: 32 }
export const nameOfCode = (code) => Object.keys(codes).find((name) => codes[name] === code) ?? 'OK'

/** Changes limits until the test ends. */
export function changeLimits(use, changed) {
  const before = { ...limits }
  Object.assign(limits, changed)
  use(() => void Object.assign(limits, before))
}

export async function addressOf(use, peer, options = {}) {
  return use(await serveKafka({ peer, listen: '127.0.0.1:0', ...options })).address
}

/** Creates a user with the password `secret`, in RabbitMQ's form, which is quick to check. */
export async function addUser(peer, name, { isAdministrator = false, namespace = undefined, allowed = '.*' } = {}) {
  const salt = Buffer.alloc(4)
  const salted = Buffer.concat([salt, createHash('sha256').update(salt).update('secret').digest()]).toString('base64')
  await brokerOf(peer, 'test').users.addHashed(name, isAdministrator, { algorithm: 'sha256', salted })
  if (namespace) await peer.users.setRights(name, namespace, { configure: allowed, write: allowed, read: allowed })
}

export async function connect(use, address, user?) {
  const client = use(await KafkaClient.connect(address))
  if (user === undefined) return client
  await client.send('saslHandshake', { mechanism: 'PLAIN' })
  const { errorCode } = await client.send('saslAuthenticate', { authBytes: Buffer.from(`\0${user}\0secret`) })
  if (errorCode !== 0) throw new Error(nameOfCode(errorCode))
  return client
}

const listOf = (configs) => Object.entries(configs).map(([name, value]) => ({ name, value: value && String(value) }))

export async function create(client, name, configs = {}, more = {}) {
  const topic = { name, numPartitions: 1, replicationFactor: -1, configs: listOf(configs), ...more }
  return nameOfCode((await client.send('createTopics', { topics: [topic] })).topics[0].errorCode)
}

/** A value of null deletes the config. */
export async function alter(client, type, resourceName, changed) {
  const configs = listOf(changed).map((config) => ({ ...config, configOperation: Number(config.value === null) }))
  const resources = [{ resourceType: resourceTypes[type], resourceName, configs }]
  return nameOfCode((await client.send('incrementalAlterConfigs', { resources })).responses[0].errorCode)
}

/** Returns the configs that do not have Kafka's default, or else the error. */
export async function configsOf(client, type, resourceName) {
  const resources = [{ resourceType: resourceTypes[type], resourceName }]
  const [{ errorCode, configs }] = (await client.send('describeConfigs', { resources })).results
  if (errorCode !== 0) return nameOfCode(errorCode)
  return Object.fromEntries(
    configs.flatMap(({ name, value, configSource }) => (configSource === 5 ? [] : [[name, value]])),
  )
}

export async function produce(client, name, records, options = {}) {
  const topicData = [{ name, partitionData: [{ index: 0, records: batchOf(records, options) }] }]
  const { transactionalId = null } = options
  const { responses } = await client.send('produce', { acks: -1, timeoutMs: 30_000, topicData, transactionalId }, 12)
  return nameOfCode(responses[0].partitionResponses[0].errorCode)
}

export async function fetchFrom(client, topic, fetchOffset, more = {}) {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 2 ** 24 }] }]
  return (await client.send('fetch', { topics, ...more }, 12)).responses[0].partitions[0]
}

export async function offsetAt(client, name, timestamp) {
  const { topics } = await client.send('listOffsets', { topics: [{ name, partitions: [{ timestamp }] }] })
  return topics[0].partitions[0].offset
}

export async function batchesOf(client, topic) {
  return batchesIn((await fetchFrom(client, topic, await offsetAt(client, topic, -2))).records)
}

/** Returns the records of a topic as `KEY=VALUE`, separated by spaces. */
export async function contentsOf(client, topic) {
  const records = (await batchesOf(client, topic)).flatMap((batch) =>
    blockHeaderOf(batch).marker ? [] : recordsOfBlock(batch),
  )
  return records.map(({ key, value }) => `${key && Buffer.from(key)}=${value && Buffer.from(value)}`).join(' ')
}
