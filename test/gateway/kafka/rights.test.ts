/** Kafka's ACLs and SCRAM credentials. */
import { pbkdf2Sync } from 'node:crypto'
import kafkajs from 'kafkajs'
import * as assert from 'uvu/assert'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { operations } from '../../../node/gateway/kafka/session.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import {
  addressOf,
  addUser,
  alter,
  changeLimits,
  configsOf,
  connect,
  create,
  fetchFrom,
  nameOfCode,
  produce,
} from './tools.ts'

const test = suite('kafka rights')
const types = { topic: 2, group: 3, cluster: 4, transaction: 5 }
const deny = { permissionType: 2 }

const aclOf = (user, operation, type, resourceName, more = {}) => ({
  resourceType: types[type],
  resourceName,
  resourcePatternType: 3,
  principal: `User:${user}`,
  host: '*',
  operation: operations[operation],
  permissionType: 3,
  ...more,
})

async function start(use, options = {}) {
  const peer = await peerOf(use, options)
  const address = await addressOf(use, peer)
  if ((await peer.users.list()).length === 0) await addUser(peer, 'root', { isAdministrator: true, namespace: '/' })
  const root = await connect(use, address, 'root')
  const grant = async (...creations) =>
    (await root.send('createAcls', { creations })).results.map(({ errorCode }) => nameOfCode(errorCode))
  return { peer, address, root, grant }
}

const codeOf = ({ errorCode }) => nameOfCode(errorCode)
const requests = {
  topic: {
    read: async (client, name) => codeOf(await fetchFrom(client, name, 0)),
    write: (client, name) => produce(client, name, [{}]),
    create: (client, name) => create(client, name),
    alter: async (client, name) =>
      codeOf((await client.send('createPartitions', { topics: [{ name, count: 2 }] })).results[0]),
    describe: async (client, name) => codeOf((await client.send('metadata', { topics: [{ name }] })).topics[0]),
    describeConfigs: (client, name) => configsOf(client, 'topic', name),
    alterConfigs: (client, name) => alter(client, 'topic', name, { 'retention.ms': 9_000 }),
    delete: async (client, name) => codeOf((await client.send('deleteTopics', { topics: [{ name }] })).responses[0]),
  },
  group: {
    read: async (client, groupId) => codeOf(await client.send('heartbeat', { groupId })),
    describe: async (client, groupId) =>
      codeOf((await client.send('offsetFetch', { groups: [{ groupId }] })).groups[0]),
    alterConfigs: (client, name) => alter(client, 'group', name, {}),
    describeConfigs: (client, name) => configsOf(client, 'group', name),
    delete: async (client, name) => codeOf((await client.send('deleteGroups', { groupsNames: [name] })).results[0]),
  },
  transaction: {
    write: async (client, transactionalId) =>
      codeOf(await client.send('initProducerId', { transactionalId, transactionTimeoutMs: 9 })),
    describe: async (client, key) => codeOf(await client.send('findCoordinator', { key, keyType: 1 }, 3)),
  },
  cluster: {
    alter: async (client) => codeOf((await client.send('createAcls', { creations: [{}] })).results[0]),
    describe: async (client) => codeOf(await client.send('describeLogDirs', {})),
    alterConfigs: (client) => alter(client, 'broker', '', {}),
  },
}

async function allowedTo(client, type, name) {
  const allowed = []
  for (const [operation, send] of Object.entries(requests[type]))
    if (!String(await send(client, name)).includes('AUTHORIZATION')) allowed.push(operation)
  return allowed.sort()
}

test('an ACL grants only its operation, and what Kafka derives from it, on its resource', async ({ use }) => {
  const { peer, address, root, grant } = await start(use)
  const implied = {
    read: 'describe',
    write: 'describe',
    delete: 'describe',
    alter: 'describe',
    alterConfigs: 'describeConfigs',
  }
  for (const type of Object.keys(requests))
    for (const operation of Object.keys(requests[type])) {
      const user = `${type}-${operation}`
      const name = type === 'cluster' ? 'kafka-cluster' : user
      await addUser(peer, user)
      if (type === 'topic') await create(root, name)
      await grant(aclOf(user, operation, type, name))
      const client = await connect(use, address, user)
      const expected = [operation, implied[operation]].filter((each) => each in requests[type]).sort()
      assert.equal([user, await allowedTo(client, type, name)], [user, expected])
      for (const other of Object.keys(requests))
        if (other !== type) assert.equal(await allowedTo(client, other, name), [])
      if (type !== 'cluster') assert.equal(await allowedTo(client, type, `${name}x`), [])
      // Other protocols ask the account itself.
      assert.not.ok(brokerOf(peer, 'test').users.accounts.find(user).mayEnter('/'))
    }
})

test('a denial overrides everything, also for a waiting fetch, and ACLs survive a restart', async ({ use, dir }) => {
  const data = dir()
  const { peer, address, root, grant } = await start(use, { data })
  await addUser(peer, 'ann', { namespace: '/', allowed: '^shop' })
  await addUser(peer, 'bob')
  await addUser(peer, 'eve', { namespace: 'elsewhere' })
  for (const name of ['shop.a', 'shop.b', 'news']) await create(root, name)
  await grant(
    aclOf('*', 'read', 'topic', 'ne', { resourcePatternType: 4 }),
    aclOf('ann', 'read', 'topic', 'shop.b', { ...deny, host: '::ffff:7f00:1' }),
    aclOf('ann', 'all', 'topic', '*', { ...deny, host: '192.0.2.1' }),
  )
  const [ann, bob, eve] = await Promise.all(['ann', 'bob', 'eve'].map((user) => connect(use, address, user)))
  assert.equal(await allowedTo(bob, 'topic', 'news'), ['describe', 'read'])
  assert.is(await requests.topic.read(eve, 'news'), 'UNKNOWN_TOPIC_OR_PARTITION')
  assert.equal(
    [await requests.topic.read(ann, 'shop.b'), await produce(ann, 'shop.b', [{}])],
    ['TOPIC_AUTHORIZATION_FAILED', 'OK'],
  )
  await grant(aclOf('ann', 'read', 'group', 'g'))
  const beat = {
    groupId: 'g',
    memberId: 'm',
    rebalanceTimeoutMs: 1_000,
    subscribedTopicRegex: '.*',
    topicPartitions: [],
  }
  assert.is((await ann.send('consumerGroupHeartbeat', beat)).assignment.topicPartitions.length, 2)

  const waiting = fetchFrom(ann, 'shop.a', 0, { minBytes: 1, maxWaitMs: 20_000 })
  await grant(aclOf('*', 'read', 'topic', 'shop.a', deny))
  await produce(root, 'shop.a', [{ value: 'secret' }])
  assert.is(codeOf(await waiting), 'TOPIC_AUTHORIZATION_FAILED')

  await peer.users.remove('ann')
  await peer.close()
  const again = await start(use, { data })
  await addUser(again.peer, 'ann')
  const later = await connect(use, again.address, 'ann')
  assert.equal(
    [await allowedTo(later, 'group', 'g'), await allowedTo(later, 'topic', 'news')],
    [[], ['describe', 'read']],
  )
})

test('ACLs are limited in number, and deleting one makes room', async ({ use }) => {
  changeLimits(use, { kafkaAclsMax: 2 })
  const { root, grant } = await start(use)
  const [a, b, c] = ['a', 'b', 'c'].map((name) => aclOf('ann', 'read', 'topic', name))
  assert.equal(await grant(a, b, c, a), ['OK', 'OK', 'INVALID_REQUEST', 'OK'])
  const filter = {
    resourceTypeFilter: 1,
    resourceNameFilter: 'a',
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  }
  assert.is((await root.send('deleteAcls', { filters: [filter] })).filterResults[0].matchingAcls.length, 1)
  assert.equal(await grant(c, { ...a, host: 'here' }), ['OK', 'INVALID_REQUEST'])
})

test('an administrator creates, lists and deletes SCRAM credentials', async ({ use }) => {
  const { peer, address, root, grant } = await start(use)
  const salt = Buffer.from('salt')
  const upsertion = (password, iterations = 4_096) => {
    return {
      name: 'ann',
      mechanism: 1,
      iterations,
      salt,
      saltedPassword: pbkdf2Sync(password, salt, iterations, 32, 'sha256'),
    }
  }
  const change = async (request, client = root) =>
    codeOf((await client.send('alterUserScramCredentials', request)).results[0])
  const logsIn = async (password) => {
    const sasl = { mechanism: 'scram-sha-256', username: 'ann', password }
    const admin = new kafkajs.Kafka({ brokers: [address], sasl, retry: { retries: 0 }, logLevel: 0 }).admin()
    return admin.connect().then(
      () => admin.disconnect().then(() => true),
      () => false,
    )
  }
  for (const iterations of [4_095, 16_385])
    assert.is(await change({ upsertions: [upsertion('one', iterations)] }), 'UNACCEPTABLE_CREDENTIAL')
  assert.is(await change({ upsertions: [upsertion('one', 16_384)] }), 'OK')
  await grant(aclOf('ann', 'read', 'topic', 't'))
  const { results } = await root.send('describeUserScramCredentials', { users: null })
  assert.equal(
    results.map(({ user, credentialInfos }) => [user, credentialInfos]),
    [['ann', [{ mechanism: 1, iterations: 16_384 }]]],
  )
  assert.equal([await logsIn('one'), await logsIn('two')], [true, false])
  await peer.users.setPassword('ann', 'secret')
  assert.equal([await logsIn('one'), await logsIn('secret')], [false, true])
  assert.is(
    await change({ upsertions: [upsertion('two')] }, await connect(use, address, 'ann')),
    'CLUSTER_AUTHORIZATION_FAILED',
  )
  const deletions = [{ name: 'ann', mechanism: 1 }]
  assert.equal(
    [await change({ deletions }), await change({ deletions }), await logsIn('secret')],
    ['OK', 'RESOURCE_NOT_FOUND', false],
  )
})

test.run()
