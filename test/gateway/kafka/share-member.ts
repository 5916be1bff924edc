/** A member of a share group that reads one partition with single requests. */
import { blockHeaderOf, recordsOfBlock } from '../../../node/base/wire/block.ts'
import { until } from '../../helper/until.ts'
import { batchesIn } from './client.ts'
import { nameOfCode } from './tools.ts'

const types = { accept: 1, release: 2, reject: 3, renew: 4 }

export async function memberOf(client, memberId, { groupId = 'workers', topic = 'jobs' } = {}) {
  const [{ topicId }] = (await client.send('metadata', { topics: [{ name: topic }] })).topics
  let [epoch, memberEpoch] = [0, 0]
  const topicsOf = (acknowledgementBatches = []) => [{ topicId, partitions: [{ acknowledgementBatches }] }]
  const member = {
    /** A test can replace the connection of the next fetches and acknowledgements. */
    client,
    topicId,
    async beat(more = {}) {
      const request = { groupId, memberId, memberEpoch, subscribedTopicNames: memberEpoch ? null : [topic], ...more }
      const response = await client.send('shareGroupHeartbeat', request)
      if (response.errorCode === 0) memberEpoch = Math.max(0, response.memberEpoch)
      return response
    },
    /** Resolves with the acquired records as `VALUE:DELIVERIES`, separated by spaces, or else with the error. */
    async fetch(more = {}) {
      const limits = { maxWaitMs: 300, maxRecords: 500, batchSize: 500 }
      const request = { groupId, memberId, shareSessionEpoch: epoch++, topics: topicsOf(), ...limits, ...more }
      const { errorCode, responses } = await member.client.send('shareFetch', request)
      const { records = null, acquiredRecords = [], ...result } = responses[0]?.partitions[0] ?? {}
      if (errorCode || result.errorCode) return nameOfCode(errorCode || result.errorCode)
      const all = batchesIn(records).flatMap((batch) => (blockHeaderOf(batch).marker ? [] : recordsOfBlock(batch)))
      const textsOf = ({ firstOffset, lastOffset, deliveryCount }) =>
        all
          .filter(({ offset }) => offset >= firstOffset && offset <= lastOffset)
          .map(({ value }) => `${Buffer.from(value)}:${deliveryCount}`)
      return acquiredRecords.flatMap(textsOf).join(' ')
    },
    /** Fetches until it has `count` records. */
    async take(count, more = {}) {
      const got = []
      const hasAll = async () =>
        got.push(...(await member.fetch(more)).split(' ').filter((each) => /:/.test(each))) >= count
      await until(hasAll, 60_000, `${memberId} has ${count} records`)
      return got.join(' ')
    },
    /** Acknowledges consecutive offsets, each with its own type. */
    ack(firstOffset, ...names) {
      const acknowledgeTypes = names.map((name) => types[name])
      const lastOffset = firstOffset + names.length - 1
      return member.acknowledge([{ firstOffset, lastOffset, acknowledgeTypes }], names.includes('renew'))
    },
    async acknowledge(batches, isRenewAck = false) {
      const request = { groupId, memberId, shareSessionEpoch: epoch++, topics: topicsOf(batches), isRenewAck }
      const { errorCode, responses } = await member.client.send('shareAcknowledge', request)
      return nameOfCode(errorCode || responses[0].partitions[0].errorCode)
    },
    reopen() {
      epoch = 0
      return member.fetch()
    },
    async leave() {
      await client.send('shareAcknowledge', { groupId, memberId, shareSessionEpoch: -1 })
      epoch = 0
      await member.beat({ memberEpoch: -1 })
    },
  }
  return member
}
