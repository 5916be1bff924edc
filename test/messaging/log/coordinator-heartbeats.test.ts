/** When the coordinator may answer a heartbeat without a commit, on simulated peers. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { brokerOf } from '../../../node/gateway/contract.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { coordinatorAmong } from './transaction-tools.ts'

const test = suite('coordinator heartbeats')
const member = { id: 'a', instance: null, client: '', host: '', peer: '', rebalanceMs: 60_000, names: [] }
const anyone = { mayEnter: () => true, may: () => true }

const ask = (host, ...request) =>
  on(host, (peer) =>
    brokerOf(peer, 'test')
      .enter(anyone, '/')
      .coordinator.forGroup(...request),
  )

/** Each function joins a group, and resolves with a function that sends the member's heartbeat. */
const protocols = {
  async classic(host, group) {
    const terms = { sessionMs: 60_000, protocolType: 'other', protocols: [{ name: 'p', metadata: '' }], logs: [] }
    const { generation } = await ask(host, group, 'join', { ...member, ...terms, id: '', newId: member.id })
    await ask(host, group, 'sync', { ...member, generation, protocolType: null, protocol: null, shares: [] })
    return () => ask(host, group, 'heartbeat', { ...member, generation })
  },

  async consumer(host, group) {
    const beat = (generation) =>
      ask(host, group, 'beat', { ...member, generation, pattern: null, assignor: null, owned: [] })
    const { generation } = await beat(0)
    return () => beat(generation)
  },
}

test(
  'a heartbeat waits for the changes of its own group only, and gets no answer without a majority',
  () =>
    withMesh(3, async ({ world, hosts }) => {
      await protocols.classic(hosts[0], 'first')
      await world.sleep(10_000)
      const host = await coordinatorAmong(hosts)
      const beats = await Promise.all(Object.entries(protocols).map(([name, join]) => join(host, name)))
      for (const beat of beats) await beat()
      const isAnswered = (asking) => Promise.race([codeOf(asking), world.sleep(500)]).then((code) => code === 'none')
      const areAnswered = () => Promise.all(beats.map((beat) => isAnswered(beat())))

      // The coordinator has just heard the majority, but nothing can be committed any more.
      cutOff(world, host)
      assert.not(await isAnswered(protocols.consumer(host, 'other')))
      assert.equal(await areAnswered(), [true, true])

      cutOff(world)
      await world.sleep(20_000)
      assert.is(await coordinatorAmong(hosts), host)
      assert.equal(await areAnswered(), [true, true])
      // Nothing is waiting for a commit, and the coordinator's lease has not ended.
      cutOff(world, host)
      await world.sleep(limits.logHeardMs)
      assert.equal(await areAnswered(), [false, false])
      cutOff(world)
    }),
  { deadlineMs: 120_000 },
)

test.run()
