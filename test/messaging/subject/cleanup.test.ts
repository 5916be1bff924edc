import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import { codeOf, peerOf, peerOn, take } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('subject')
const MiB = 2 ** 20

test(
  'messages are removed once every subscriber has them, and an idle or offline subscriber holds back only its own',
  async ({ use }) => {
    let sweeps = 0
    const every = (ms: number, act: () => void) =>
      ms === limits.subjectSweepMs ? systemClock.every(30, () => act(sweeps++)) : systemClock.every(ms, act)
    const peer = await peerOn(use, { clock: { ...systemClock, every } })
    const subjects = peer.subjects({ codec: 'bytes' })
    const stored = async () => (await peer.status()).bytes.stored
    const afterSweeps = (count: number, from = sweeps) => until(() => sweeps > from + count, 30_000)
    for (const name of ['rare', 'bulk', 'idle']) {
      const subscription = subjects.subscribe(`${name}/#`, { name })
      await subscription.ready
      await subscription.close()
    }
    const slow = use(subjects.subscribe('other/#'))
    await slow.ready
    await subjects.publish('rare/first', Buffer.from('kept'))
    for (let at = 0; at < 12; at++) await subjects.publish(`${at % 2 ? 'bulk' : 'other'}/${at}`, randomBytes(MiB))
    await afterSweeps(100)
    assert.is((await take(slow, 6)).at(-1).subject, 'other/10')

    const bulk = use(subjects.subscribe('bulk/#', { name: 'bulk' }))
    const messages = await take(bulk, 6)
    await afterSweeps(100)
    assert.ok((await stored()) > 6 * MiB, 'unacknowledged messages stay')
    await Promise.all(messages.map((message) => message.ack()))
    await until(async () => (await stored()) < 2 * MiB, 60_000, 'the acknowledged messages are removed')
    assert.is((await take(use(subjects.subscribe('rare/#', { name: 'rare' })), 1))[0].subject, 'rare/first')
  },
  { deadlineMs: 120_000 },
)

test('deleting a namespace needs force if it has retained values or subscribers, and deletes them', async ({ use }) => {
  const peer = await peerOf(use)
  const subjects = peer.namespace('shop').subjects()
  await peer.namespaces.create('shop')
  await subjects.publish('$own/price', 1, { retain: true })
  assert.is(await codeOf(peer.namespaces.delete('shop')), 'InvalidOption')
  await use(subjects.subscribe('#', { name: 'audit' })).ready
  await peer.namespaces.delete('shop', { force: true })
  assert.equal([await subjects.retained('$own/#'), await subjects.subscribers()], [[], []])
})

test.run()
