/** Kafka's share groups: locks, outcomes, configs, permissions, limits and administration. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { operations } from '../../../node/gateway/kafka/session.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { memberOf } from './share-member.ts'
import { addressOf, addUser, alter, changeLimits, connect, create, nameOfCode, produce } from './tools.ts'

const test = suite('kafka share groups')
const groupId = 'workers'
const recordsOf = (text) => text.split(' ').map((value) => ({ value }))

async function start(use, configs = {}, options = {}) {
  const peer = await peerOf(use, options)
  const address = await addressOf(use, peer)
  const admin = await connect(use, address)
  await create(admin, 'jobs')
  assert.is(await alter(admin, 'group', groupId, { 'share.auto.offset.reset': 'earliest', ...configs }), 'OK')
  const join = async (name, options = {}) => {
    const member = await memberOf(await connect(use, address, options.user), name, options)
    await member.beat()
    return member
  }
  return { peer, address, admin, join, send: (text, options?) => produce(admin, 'jobs', recordsOf(text), options) }
}

async function positionOf(admin) {
  const [{ topics }] = (await admin.send('describeShareGroupOffsets', { groups: [{ groupId, topics: null }] })).groups
  return topics.map(({ topicName, partitions: [{ startOffset, lag }] }) => `${topicName} ${startOffset}+${lag}`).join()
}

test('only a released record returns, and only its holder can acknowledge a record', async ({ use }) => {
  const { join, send, admin } = await start(use)
  const [ann, bob] = [await join('ann'), await join('bob')]
  await send('a b c d')
  assert.is(await ann.take(4), 'a:1 b:1 c:1 d:1')
  assert.is(await bob.fetch(), '')
  assert.is(await bob.ack(0, 'accept'), 'INVALID_RECORD_STATE')
  assert.is(await ann.ack(0, 'accept', 'release', 'reject'), 'OK')
  assert.is(await ann.ack(2, 'accept', 'accept'), 'INVALID_RECORD_STATE')
  assert.is(await bob.take(1), 'b:2')
  assert.is(await positionOf(admin), 'jobs 1+2')
  assert.equal([await ann.ack(3, 'accept'), await bob.ack(1, 'accept')], ['OK', 'OK'])
  assert.is(await positionOf(admin), 'jobs 4+0')
})

test('a record is given up at the delivery limit', async ({ use }) => {
  const { join, send, admin } = await start(use, { 'share.delivery.count.limit': 3 })
  const ann = await join('ann')
  await send('poison')
  for (const count of [1, 2, 3]) {
    assert.is(await ann.take(1), `poison:${count}`)
    assert.is(await ann.ack(0, 'release'), 'OK')
  }
  assert.is(await ann.fetch(), '')
  assert.is(await positionOf(admin), 'jobs 1+0')
})

test('a record that always fails takes no other record of its batch to the delivery limit', async ({ use }) => {
  const { join, send, admin } = await start(use)
  const ann = await join('ann')
  await send(Array.from({ length: 20 }, (_, at) => at).join(' '))
  const [sizes, accepted] = [[], []]
  while ((await positionOf(admin)) !== 'jobs 20+0') {
    const offsets = (await ann.take(1)).split(' ').map((each) => Number.parseInt(each, 10))
    const type = offsets.includes(1) ? 'release' : 'accept'
    assert.is(await ann.ack(offsets[0], ...offsets.map(() => type)), 'OK')
    sizes.push(offsets.length)
    if (type === 'accept') accepted.push(...offsets)
  }
  assert.is(accepted.length, 19)
  // These are the sizes of Kafka 4.3.
  assert.equal(sizes, [20, 20, 20, 10, ...Array(10).fill(1), 10])
})

test('a slow member gets a full response from a backlog of small batches', async ({ use }) => {
  changeLimits(use, { logFillMs: 60_000 })
  const { join, send } = await start(use)
  const ann = await join('ann')
  for (let at = 0; at < 300; at++) await send('a')
  for (let poll = 0; poll < 3; poll++) {
    const { length } = (await ann.take(1, { maxRecords: 100, shareAcquireMode: 1, maxWaitMs: 20_000 })).split(' ')
    assert.is(length, 100)
    await sleep(4 * limits.kafkaShareWaitMs)
  }
})

test('a user who may not see the topic of a group cannot describe that group', async ({ use }) => {
  const { join, peer, address } = await start(use)
  await join('ann')
  await addUser(peer, 'root', { isAdministrator: true, namespace: '/' })
  await addUser(peer, 'bob', { namespace: '/' })
  const [root, bob] = [await connect(use, address, 'root'), await connect(use, address, 'bob')]
  const outcome = async () =>
    nameOfCode((await bob.send('shareGroupDescribe', { groupIds: [groupId] })).groups[0].errorCode)
  assert.is(await outcome(), 'OK')
  const acl = { principal: 'User:bob', host: '*', operation: operations.all, resourcePatternType: 3, permissionType: 2 }
  await root.send('createAcls', { creations: [{ ...acl, resourceType: 2, resourceName: 'jobs' }] })
  assert.is(await outcome(), 'TOPIC_AUTHORIZATION_FAILED')
})

test('a lock expires unless it is renewed', async ({ use }) => {
  const { join, send, admin } = await start(use)
  const [ann, bob] = [await join('ann'), await join('bob')]
  await alter(admin, 'broker', '', { 'group.share.record.lock.duration.ms': 4_000 })
  await send('a b')
  await ann.take(2)
  // A renewal lasts for the duration that applies by then.
  await alter(admin, 'group', groupId, { 'share.record.lock.duration.ms': 60_000 })
  assert.is(await ann.ack(0, 'renew'), 'OK')
  assert.is(await bob.take(1), 'b:2')
  assert.equal([await ann.ack(1, 'accept'), await ann.ack(0, 'accept')], ['INVALID_RECORD_STATE', 'OK'])
  await alter(admin, 'group', groupId, { 'share.renew.acknowledge.enable': 'false' })
  assert.is(await bob.ack(1, 'renew'), 'INVALID_RECORD_STATE')
})

test('the end of a session or of its connection releases the records', async ({ use }) => {
  const { join, send } = await start(use)
  const [ann, bob, eve] = [await join('ann'), await join('bob'), await join('eve')]
  await send('a')
  await ann.take(1)
  await ann.leave()
  assert.is(await bob.take(1), 'a:2')
  bob.client.close()
  assert.is(await eve.take(1), 'a:3')
})

test('a member acknowledges on a second connection, also while its fetch waits on the first', async ({ use }) => {
  const { join, send, admin, address } = await start(use)
  const ann = await join('ann')
  await send('a b')
  await ann.take(2)
  const waiting = ann.fetch({ maxWaitMs: 20_000 })
  await sleep(200)
  ann.client = await connect(use, address)
  assert.is(await ann.ack(0, 'accept', 'release'), 'OK')
  assert.is(await waiting, 'b:2')
  ann.client.close()
  ann.client = await connect(use, address)
  assert.is(await ann.ack(1, 'accept'), 'OK')
  assert.is(await positionOf(admin), 'jobs 2+0')
})

test('a session that is opened on another connection keeps its locks, and ends with that one', async ({ use }) => {
  const { join, send, address } = await start(use)
  const [ann, bob] = [await join('ann'), await join('bob')]
  await send('a b')
  await ann.take(2)
  const first = ann.client
  const waiting = ann.fetch({ maxWaitMs: 60_000 })
  await sleep(200)
  ann.client = await connect(use, address)
  assert.equal([await ann.reopen(), await waiting], ['', ''])
  first.close()
  assert.is(await bob.fetch(), '')
  assert.is(await ann.ack(0, 'accept'), 'OK')
  ann.client.close()
  assert.is(await bob.take(1), 'b:2')
})

test("another user cannot use or replace a member's session", async ({ use }) => {
  const { join, send, peer, address } = await start(use)
  await send('a')
  for (const name of ['ann', 'eve']) await addUser(peer, name, { isAdministrator: true, namespace: '/' })
  const [ann, eve] = [await join('ann', { user: 'ann' }), await connect(use, address, 'eve')]
  await ann.take(1)
  const closing = await eve.send('shareAcknowledge', { groupId, memberId: 'ann', shareSessionEpoch: -1 })
  assert.is(nameOfCode(closing.errorCode), 'SHARE_SESSION_NOT_FOUND')
  assert.is(await (await memberOf(eve, 'ann')).fetch(), '')
  assert.is(await ann.ack(0, 'accept'), 'OK')
})

test('a member that does not fetch holds back no record, and an exact limit splits a batch', async ({ use }) => {
  const { join, send } = await start(use)
  const [ann, bob, idle] = [await join('ann'), await join('bob'), await join('idle')]
  assert.is(await idle.fetch(), '')
  await send('a b c d e')
  const two = { maxRecords: 2, shareAcquireMode: 1 }
  assert.is(await ann.take(2, two), 'a:1 b:1')
  assert.is(await bob.take(2, two), 'c:1 d:1')
  assert.is(await ann.take(1, two), 'e:1')
})

test('a new leader lends new records while an absent member may have earlier ones', async ({ use, dir }) => {
  const data = dir()
  const before = await start(use, {}, { data })
  await before.send('held')
  // This member falls silent without leaving, like one whose peer was killed.
  const { shareGroups } = brokerOf(before.peer, 'test').enter(anybody, '/').logs.find('jobs', 'read').partition(0)
  const terms = { mode: 'shared', name: 'lost', leaseMs: 600_000, priority: 0, unackedMax: 9, consumersMax: 9 }
  const lost = shareGroups.borrower(
    { group: groupId, terms, start: 'earliest', isTemporary: false },
    { hasRoom: () => true, onLent() {}, onEnded: assert.unreachable },
  )
  await lost.open()
  lost.grant(1)
  await until(() => lost.held.length > 0)
  lost.close()
  await before.peer.close()

  const { join, send, admin } = await start(use, {}, { data })
  const ann = await join('ann')
  assert.is(await positionOf(admin), 'jobs 0+1')
  await send('new')
  assert.is(await ann.take(1), 'new:1')
  assert.is(await ann.ack(1, 'release'), 'OK')
  assert.is(await ann.take(1), 'new:2')
  assert.is(await ann.ack(1, 'accept'), 'OK')
  assert.equal([await ann.fetch(), await positionOf(admin)], ['', 'jobs 0+1'])
})

test('a partition lends no further batch at the limit of locks', async ({ use }) => {
  const { join, send } = await start(use, { 'share.partition.max.record.locks': 100 })
  const [ann, bob] = [await join('ann'), await join('bob')]
  await send(Array(100).fill('early').join(' '))
  await send('late')
  await ann.take(100)
  assert.is(await bob.fetch(), '')
  await ann.ack(0, 'accept')
  assert.is(await bob.take(1), 'late:1')
})

test('the isolation level decides about open and aborted transactions', async ({ use }) => {
  const { join, send, admin } = await start(use, { 'share.isolation.level': 'read_committed' })
  await alter(admin, 'group', 'all', { 'share.auto.offset.reset': 'by_duration:PT1H' })
  const [careful, eager] = [await join('careful'), await join('eager', { groupId: 'all' })]
  const transactionalId = 'shop'
  const init = { transactionalId, transactionTimeoutMs: 100_000, producerId: -1, producerEpoch: -1 }
  const { producerId, producerEpoch } = await admin.send('initProducerId', init)
  const own = { transactionalId, producer: producerId, epoch: producerEpoch, sequence: 0, isTransactional: true }
  assert.is(await send('aborted', own), 'OK')
  await send('plain')
  assert.is(await eager.take(2), 'aborted:1 plain:1')
  assert.is(await careful.fetch(), '')
  // An administrator ends the transaction, as `kafka-transactions.sh abort` does.
  const markers = [{ producerId, producerEpoch, topics: [{ name: 'jobs', partitionIndexes: [0] }] }]
  assert.is((await admin.send('writeTxnMarkers', { markers })).markers[0].topics[0].partitions[0].errorCode, 0)
  assert.is(await careful.take(1), 'plain:1')
  await eager.ack(0, 'release')
  assert.is(await eager.take(1), 'aborted:2')
})

test('a group starts at the end by default, and gets the records of the JavaScript API', async ({ use }) => {
  const { join, send, peer } = await start(use, { 'share.auto.offset.reset': null })
  await send('old')
  const ann = await join('ann')
  const group = peer.log('jobs').group('share:workers')
  await until(async () => (await ann.fetch()) === '' && (await group.status()).members.length === 1)
  await peer.log('jobs').append(1)
  await send('new')
  await peer.log('jobs').append(2)
  assert.is(await ann.take(3), '1:1 new:1 2:1')
  assert.is((await group.status()).lag, 3)
})

test('an administrator moves and deletes a group only while it has no members', async ({ use }) => {
  const { join, send, admin } = await start(use)
  const move = { groupId, topics: [{ topicName: 'jobs', partitions: [{ startOffset: 1 }] }] }
  const changes = {
    move: async () => (await admin.send('alterShareGroupOffsets', move)).errorCode,
    clear: async () => (await admin.send('deleteShareGroupOffsets', move)).errorCode,
    remove: async () => (await admin.send('deleteGroups', { groupsNames: [groupId] })).results[0].errorCode,
  }
  const listed = async () => (await admin.send('listGroups', {})).groups.map((each) => Object.values(each).join(' '))
  const ann = await join('ann')
  await send('a b')
  await ann.take(2)
  await ann.ack(0, 'accept', 'accept')
  assert.equal(await listed(), ['workers share Stable share'])
  for (const change of Object.values(changes)) assert.is(nameOfCode(await change()), 'NON_EMPTY_GROUP')
  await ann.leave()
  assert.is(await changes.move(), 0)
  assert.is(await ann.take(1), 'b:1')
  await ann.leave()
  assert.is(await changes.clear(), 0)
  assert.is(await positionOf(admin), '')
  await ann.beat()
  assert.is(await ann.take(2), 'a:1 b:1')
  await ann.ack(0, 'accept', 'accept')
  await ann.leave()
  assert.is(await changes.remove(), 0)
  assert.equal(await listed(), [])
  assert.is(await ann.take(2), 'a:1 b:1')
})

test('a member learns of added partitions, and is removed when it is silent', async ({ use }) => {
  const { join, admin } = await start(use)
  const ann = await join('ann')
  assert.is((await ann.beat()).assignment, null)
  await admin.send('createPartitions', { topics: [{ name: 'jobs', count: 2, assignments: null }] })
  assert.equal((await ann.beat()).assignment.topicPartitions, [{ topicId: ann.topicId, partitions: [0, 1] }])
  changeLimits(use, { coordinatorSessionMs: 100 })
  await until(
    async () => (await admin.send('shareGroupDescribe', { groupIds: [groupId] })).groups[0].groupState === 'Empty',
  )
  assert.is(nameOfCode((await ann.beat()).errorCode), 'UNKNOWN_MEMBER_ID')
})

test('members, sessions and their partitions are limited', async ({ use }) => {
  changeLimits(use, { kafkaShareMembersMax: 1, kafkaShareSessionsMax: 1, kafkaSharePartitionsMax: 1 })
  const { join } = await start(use)
  const ann = await join('ann')
  const bob = await memberOf(ann.client, 'bob')
  assert.is(nameOfCode((await bob.beat()).errorCode), 'GROUP_MAX_SIZE_REACHED')
  assert.is(await ann.fetch(), '')
  assert.is(await bob.fetch(), 'SHARE_SESSION_LIMIT_REACHED')
  const topics = [{ topicId: ann.topicId, partitions: [{ partitionIndex: 1 }] }]
  assert.is(await ann.fetch({ topics }), 'SHARE_SESSION_LIMIT_REACHED')
})

test('a member needs the right to read its group and its topic, also in an open session', async ({ use }) => {
  const { join, send, peer, address } = await start(use)
  await send('a')
  await addUser(peer, 'root', { isAdministrator: true, namespace: '/' })
  await addUser(peer, 'ann', { namespace: '/', allowed: '^jobs$' })
  const root = await connect(use, address, 'root')
  const acl = { principal: 'User:ann', host: '*', operation: operations.read, resourcePatternType: 3 }
  const ann = await join('ann', { user: 'ann' })
  assert.is(nameOfCode((await ann.beat()).errorCode), 'GROUP_AUTHORIZATION_FAILED')
  assert.is(await ann.fetch(), 'GROUP_AUTHORIZATION_FAILED')
  await root.send('createAcls', { creations: [{ ...acl, resourceType: 3, resourceName: groupId, permissionType: 3 }] })
  const again = await join('ann', { user: 'ann' })
  assert.is(await again.take(1), 'a:1')
  const cleared = await again.client.send('deleteShareGroupOffsets', { groupId })
  assert.is(nameOfCode(cleared.errorCode), 'GROUP_AUTHORIZATION_FAILED')
  await root.send('createAcls', { creations: [{ ...acl, resourceType: 2, resourceName: 'jobs', permissionType: 2 }] })
  assert.is(await again.ack(0, 'accept'), 'TOPIC_AUTHORIZATION_FAILED')
  assert.is(await again.fetch(), 'TOPIC_AUTHORIZATION_FAILED')
})

test('a fetch that waits gets no record after the right to its group has ended', async ({ use }) => {
  const { join, peer, address } = await start(use)
  await addUser(peer, 'root', { isAdministrator: true, namespace: '/' })
  await addUser(peer, 'ann', { namespace: '/' })
  const [ann, root] = [await join('ann', { user: 'ann' }), await connect(use, address, 'root')]
  assert.is(await ann.fetch(), '')
  const fetching = ann.fetch({ maxWaitMs: 20_000 })
  const acl = { principal: 'User:ann', host: '*', operation: operations.read, resourcePatternType: 3 }
  await root.send('createAcls', { creations: [{ ...acl, resourceType: 3, resourceName: groupId, permissionType: 2 }] })
  await produce(root, 'jobs', recordsOf('a'))
  assert.is(await fetching, 'GROUP_AUTHORIZATION_FAILED')
})

test('the JavaScript API creates a share group, and moves or deletes it only without members', async ({ use }) => {
  const { join, send, peer, admin } = await start(use)
  await send('a b')
  const group = peer.log('jobs').group('share:workers')
  await group.seek(1)
  assert.is(await positionOf(admin), 'jobs 1+1')
  const ann = await join('ann')
  assert.is(await ann.take(1), 'b:1')
  for (const change of [() => group.seek('earliest'), () => group.delete()])
    assert.match(await change().catch(String), 'stop its consumers')
  await ann.leave()
  await group.delete()
  assert.equal([(await admin.send('listGroups', {})).groups, (await peer.inventory()).subscriptions], [[], []])
})

test('the inventory shows a share group with its backlog and its members', async ({ use }) => {
  const { join, send, peer } = await start(use)
  const ann = await join('ann')
  await send('a b c')
  await ann.take(3)
  await ann.ack(0, 'accept')
  const [{ name, source, backlog, consumers }] = (await peer.inventory()).subscriptions
  assert.equal([name, source, backlog], ['share:workers', 'jobs', 2])
  assert.equal(
    consumers.map(({ protocol, unacknowledged }) => [protocol, unacknowledged]),
    [['Kafka', 2]],
  )
})

test.run()
