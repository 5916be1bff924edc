/** Backups of a peer that stores only a part of its cluster's data, and restored peers that are out of date. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { createBackup, restoreBackup, verifyBackup } from '../../../node/index.ts'
import { acquainted, addressesOf, peerOf, valuesOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('backup')
const slow = { deadlineMs: 120_000 }

test(
  'a backup names what its peer lacks, and a backup of the cluster lacks nothing',
  async ({ use, dir }) => {
    const [data, restored, file] = [dir(), dir(), join(dir(), 'peer.tgz')]
    const holder = await peerOf(use, { data })
    await holder.log('orders', { partitions: 2, replicas: 1 }).create()
    await holder.log('orders').append('first', { partition: 1 })
    await holder.topic('news').publish('today')
    await holder.queue('jobs').send('job')
    const peer = await peerOf(use, { data: dir(), role: 'guest', keep: 0, join: await addressesOf(holder) })
    await until(
      async () => (await peer.logs()).length === 1 && (await peer.topics()).some(({ name }) => name === 'news'),
    )

    await createBackup({ peer, file })
    assert.equal((await verifyBackup({ file })).missing, [
      { kind: 'queue', name: 'jobs' },
      { kind: 'topic', name: 'news' },
      { kind: 'log', name: 'orders', partitions: [0, 1] },
    ])
    assert.equal((await createBackup({ peer, file, cluster: true })).missing, [])
    await Promise.all([peer.close(), holder.close()])

    await restoreBackup({ file, data: restored })
    const back = await peerOf(use, { data: restored })
    await back.removePeer(holder.id, { force: true })
    assert.is((await back.log('orders').append('second', { partition: 1 })).offset, 1)
    assert.equal(await valuesOf(back.topic('news').subscribe({ from: 'earliest' }), 1), ['today'])
    assert.is((await back.queue('jobs').receive({ waitMs: 20_000 }))[0]?.value, 'job')
  },
  slow,
)

test(
  'a restored peer is not ready, and delivers nothing, until it has the acknowledgements of another member',
  async ({ use, dir }) => {
    const [data, restored, file] = [dir(), dir(), join(dir(), 'peer.tgz')]
    const other = await peerOf(use, { data })
    const original = await peerOf(use, { data: dir(), join: await addressesOf(other) })
    await acquainted([other, original])
    await original.queue('jobs').send('done')
    await createBackup({ peer: original, file })
    await original.close()
    await (await other.queue('jobs').receive({ waitMs: 20_000 }))[0].ack()
    await other.queue('jobs').send('open')
    await other.close()

    await restoreBackup({ file, data: restored })
    const back = await peerOf(use, { data: restored })
    const early = await back
      .queue('jobs')
      .receive({ waitMs: 500 })
      .catch(({ code }) => code)
    assert.equal([early, await back.isCaughtUp(1)], ['NoMajority', false])
    assert.match((await back.status()).troubles.map(({ reason }) => reason).join(), 'was restored from a backup')
    const receiving = back.queue('jobs').receive({ waitMs: 60_000 })
    await peerOf(use, { data, join: await addressesOf(back) })
    assert.is((await receiving)[0]?.value, 'open')
    assert.is(await back.isCaughtUp(30_000), true)
  },
  slow,
)

test.run()
