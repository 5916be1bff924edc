/** The effects of the configs of share groups, as rows for `testEffects`. */
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { until } from '../../helper/until.ts'
import { memberOf } from './share-member.ts'
import { alter, create, produce } from './tools.ts'

const groupId = 'workers'
const isGiven = (given) => Object.keys(given).length > 0

/** Observes a member of a group that starts at the first of `count` records, unless `start` is null. */
const asMember =
  (type, observe, { count = 1, start = 'earliest' } = {}) =>
  async (given, { clientOf, name }) => {
    const client = await clientOf(name)
    await create(client, 'jobs')
    await produce(client, 'jobs', Array(count).fill({ value: 'a' }))
    assert.is(await alter(client, 'group', groupId, { 'share.auto.offset.reset': start }), 'OK')
    assert.is(await alter(client, type, type === 'group' ? groupId : '', given), 'OK')
    return observe(await memberOf(client, 'ann'), given)
  }

async function positionOf({ client }) {
  const groups = [{ groupId, topics: [{ topicName: 'jobs', partitions: [0] }] }]
  return (await client.send('describeShareGroupOffsets', { groups })).groups[0].topics[0].partitions[0].startOffset
}

/** Waits long for a record that the run expects, and briefly for one that it does not expect. */
const nextOf = (member, isExpected) => (isExpected ? member.take(1) : member.fetch({ maxWaitMs: 1_000 }))

/** The configs that brokers also have, with the prefix `group.`. */
function commonEffects(type) {
  const lockMsOf = async ({ client }) =>
    (await client.send('shareFetch', { groupId, memberId: 'ann' })).acquisitionLockTimeoutMs
  const countDeliveries = async (member) => {
    let count = 0
    for (; (await positionOf(member)) < 1; count++) {
      await member.take(1)
      await member.ack(0, 'release')
    }
    return count
  }
  const takeMore = async (member, given) => {
    await member.take(100)
    await produce(member.client, 'jobs', [{ value: 'b' }])
    return nextOf(member, !isGiven(given))
  }
  return {
    'share.record.lock.duration.ms': [20_000, asMember(type, lockMsOf), 20_000, 30_000],
    'share.delivery.count.limit': [2, asMember(type, countDeliveries), 2, 5],
    'share.partition.max.record.locks': [100, asMember(type, takeMore, { count: 100 }), '', 'b:1'],
  }
}

export const shareEffectsOfBrokers = Object.fromEntries(
  Object.entries(commonEffects('broker')).map(([name, effect]) => [`group.${name}`, effect]),
)

async function startOf(member) {
  await until(async () => (await member.fetch()) !== '' || (await positionOf(member)) >= 0, 30_000)
  return positionOf(member)
}

async function takeUncommitted(member, given) {
  const { client } = member
  await member.take(1)
  const init = { transactionalId: 'p', transactionTimeoutMs: 100_000, producerId: -1, producerEpoch: -1 }
  const { producerId: producer, producerEpoch: epoch } = await client.send('initProducerId', init)
  await produce(client, 'jobs', [{ value: 'b' }], { ...init, producer, epoch, sequence: 0, isTransactional: true })
  return nextOf(member, !isGiven(given))
}

async function renew(member) {
  await member.take(1)
  return member.ack(0, 'renew')
}

/** Needs a short `limits.coordinatorSessionMs`. */
async function stateAfterSilence({ client, beat }, given) {
  const stateOf = async () => (await client.send('shareGroupDescribe', { groupIds: [groupId] })).groups[0].groupState
  await beat()
  await (isGiven(given) ? sleep(1_500) : until(async () => (await stateOf()) === 'Empty', 30_000))
  return stateOf()
}

const intervalOf = async (member) => (await member.beat()).heartbeatIntervalMs

export const shareEffectsOfGroups = {
  ...commonEffects('group'),
  'share.auto.offset.reset': ['earliest', asMember('group', startOf, { start: null }), 0, 1],
  'share.isolation.level': ['read_committed', asMember('group', takeUncommitted), '', 'b:1'],
  'share.renew.acknowledge.enable': ['false', asMember('group', renew), 'INVALID_RECORD_STATE', 'OK'],
  'share.heartbeat.interval.ms': [7_000, asMember('group', intervalOf), 7_000, 2_000],
  'share.session.timeout.ms': [60_000, asMember('group', stateAfterSilence), 'Stable', 'Empty'],
}
