/** Share groups whose partitions have their leaders on different peers. */
import * as assert from 'uvu/assert'
import { openKafka } from '../../../node/streams.ts'
import { Connection } from '../../../sim/workload/kafka/connection.ts'
import { on } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { random, withGateways } from '../simulated.ts'

const test = suite('kafka share groups in a mesh')

test(
  'a slow member gets the records of every partition, and not only those of the nearest leader',
  () =>
    withGateways(openKafka, async ({ world, brokers }) => {
      const log = (act) => on(brokers[0].host, (peer) => act(peer.log('jobs', { partitions: 3 })))
      await log((jobs) => jobs.create())
      await world.sleep(30_000)
      await on(brokers[0].host, (peer) => peer.rebalance())
      await world.sleep(30_000)
      const { state } = await log((jobs) => jobs.status())
      assert.ok(new Set(state.map(({ leader }) => leader)).size > 1)
      const near = brokers.find(({ host }) => host.peer.id === state[0].leader)
      const connection = new Connection(near, random)
      const [{ topicId }] = (await connection.call(['metadata', 12], { topics: null }, 30_000)).topics
      const ids = { groupId: 'workers', memberId: 'ann' }
      await connection.call(['shareGroupHeartbeat', 1], { ...ids, subscribedTopicNames: ['jobs'] }, 30_000)
      const topics = [{ topicId, partitions: [0, 1, 2].map((partitionIndex) => ({ partitionIndex })) }]
      const fetch = async (shareSessionEpoch) => {
        const request = { ...ids, shareSessionEpoch, topics, maxWaitMs: 500, maxRecords: 500, batchSize: 500 }
        const { responses } = await connection.call(['shareFetch', 2], request, 30_000)
        return responses.flatMap(({ partitions }) => partitions).filter((each) => each.acquiredRecords.length > 0)
          .length
      }
      assert.is(await fetch(0), 0)
      // The first fetch can end before the member has joined on every partition.
      await world.sleep(5_000)
      assert.is(await fetch(1), 0)
      for (const epoch of [2, 3, 4]) {
        await world.sleep(1_000)
        for (const partition of [0, 1, 2]) await log((jobs) => jobs.append('job', { partition }))
        await world.sleep(1_000)
        assert.is(await fetch(epoch), 3)
      }
      // A leader ends an idle request after 2.5 s. That empty response can cross the member's next fetch.
      for (let [epoch, idleMs] = [5, 2_400]; idleMs <= 2_700; epoch++, idleMs += 10) {
        const idle = world.sleep(idleMs)
        await world.sleep(1_000)
        for (const partition of [0, 1, 2]) await log((jobs) => jobs.append('job', { partition }))
        await idle
        assert.is(await fetch(epoch), 3, `after ${idleMs} ms`)
      }
    }),
  { deadlineMs: 240_000 },
)

test.run()
