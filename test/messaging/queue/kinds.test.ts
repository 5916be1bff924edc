/** The registry stores that a topic is a queue, or that it holds dead letters. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('kinds')
const patient = { deadlineMs: 120_000 }
const kindsOf = (host, name) =>
  on(host, async (peer) => (await peer.topics()).find((each) => each.name === name)?.kinds)
const queuesOf = (host) => on(host, async (peer) => (await peer.queues()).map(({ name }) => name))
const receiveOne = async (queue) => {
  await queue.send(1)
  return (await queue.receive({ waitMs: 10_000 }))[0]
}

test(
  'all peers know the kinds of a topic, until the topic is deleted',
  () =>
    withMesh(2, async ({ hosts: [a, b], until }) => {
      // The control topic of this queue is named by a hash, so it does not reveal the queue.
      const name = 'q'.repeat(240)
      await on(a, async (peer) => (await receiveOne(peer.queue(name, { deadLetter: 'failed' }))).reject())
      await until(async () => (await kindsOf(b, 'failed')) && (await queuesOf(b)).includes(name))
      assert.equal(await kindsOf(b, name), ['queue'])
      await on(a, (peer) => peer.queue(name).delete())
      await on(a, (peer) => peer.topic(name).publish(1))
      assert.equal([await kindsOf(b, name), await kindsOf(b, 'failed')], [undefined, ['dead-letters']])
      await on(b, (peer) => peer.queue('failed').browse())
      assert.equal(await kindsOf(b, 'failed'), ['queue', 'dead-letters'])
    }),
  patient,
)

test(
  'kinds leave room in the registry, and a queue without an entry, as from an older peer, still exists',
  ({ use }) => {
    const { registryEntriesMax } = limits
    use({ close: () => Object.assign(limits, { registryEntriesMax }) })
    return withMesh(2, async ({ hosts: [a, b], until }) => {
      // The two members have one entry each.
      Object.assign(limits, { registryEntriesMax: 4 })
      await on(a, async (peer) => (await receiveOne(peer.queue('jobs'))).reject())
      await until(async () => (await queuesOf(b)).includes('jobs'))
      assert.equal([await kindsOf(b, 'jobs'), await kindsOf(a, 'jobs.dead')], [['queue'], undefined])
      await on(a, (peer) => peer.topic('other').configure({ keep: 1 }))
      assert.equal((await on(a, (peer) => peer.status())).troubles, [])
    })
  },
  patient,
)

test.run()
