/** One queue, topic or log comes back from a backup, while the rest of the cluster stays as it is. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { restoreOne } from '../../cli/backup/restore-one.ts'
import { createBackup } from '../../node/index.ts'
import { acquainted, addressesOf, peerOf, valuesOf } from '../helper/mesh.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'

const test = suite('restore')

async function firstOf(records, count) {
  const found = []
  for await (const { partition, key, value, headers, time } of records)
    if (found.push({ partition, key, value, headers, time }) === count) return found
}

test(
  'a deleted queue, topic and log come back with their settings and their exact records',
  async ({ use, dir }) => {
    const file = join(dir(), 'peer.tgz')
    const peer = await peerOf(use, { data: dir() })
    await acquainted([peer, await peerOf(use, { data: dir(), join: await addressesOf(peer) })])
    const shop = peer.namespace('shop')
    const jobs = shop.queue('jobs', { maxReceives: 7 })
    await jobs.send('done')
    await (await jobs.receive({ waitMs: 20_000 }))[0].ack()
    await jobs.send('usual', { headers: { from: 'ann' } })
    await jobs.send('urgent', { priority: 9 })
    await jobs.send('later', { delayMs: 3_600_000 })
    const steps = shop.queue('steps', { fifo: true })
    for (const step of [1, 2, 3]) await steps.send(step, { groupId: 'g' })
    await shop.topic('news').configure({ retention: { maxRecords: 1_000 } })
    await shop.topic('news').publishMany([{ value: 'a' }, { value: 'b' }])
    const orders = shop.log('orders', { partitions: 2 })
    await orders.create()
    const raw = { key: Uint8Array.of(255), value: null, headers: [['h', Uint8Array.of(254)]], time: 1_000 }
    await shop.producer('p').transaction((transaction) => transaction.appendRaw(orders, raw, { partition: 1 }))
    const original = await firstOf(orders.readRaw({ from: 'earliest' }), 1)
    await createBackup({ peer, file, cluster: true })

    const { signal } = new AbortController()
    const restore = (kind, name, as = name) => restoreOne(peer, { file, kind, name, as, namespace: 'shop', signal })
    assert.match((await refusal(restore('queue', 'jobs'))).message, 'jobs exists in the cluster')
    assert.match((await refusal(restore('log', 'other'))).message, 'has no log other')
    await Promise.all([jobs.delete(), orders.delete(), shop.topic('news').delete()])
    const restoring = [
      ['queue', 'jobs'],
      ['queue', 'steps', 'copy'],
      ['topic', 'news'],
      ['log', 'orders'],
    ]
    assert.equal(await Promise.all(restoring.map((asked) => restore(...asked))), [3, 3, 2, 1])

    const { settings, ready, delayed } = await shop.queue('jobs').stats()
    assert.equal([settings.maxReceives, ready, delayed], [7, 2, 1])
    const [urgent, usual] = await shop.queue('jobs').receive({ max: 2, waitMs: 20_000 })
    assert.equal([urgent.value, usual.value, usual.headers.from], ['urgent', 'usual', 'ann'])
    const copied = []
    for await (const step of shop.queue('copy').consume()) {
      await step.ack()
      if (copied.push(step.value) === 3) break
    }
    assert.equal([copied, (await shop.queue('copy').stats()).settings.type], [[1, 2, 3], 'key-shared'])
    assert.equal(await valuesOf(shop.topic('news').subscribe({ from: 'earliest' }), 2), ['a', 'b'])
    assert.equal((await shop.topic('news').settings()).retention, { maxRecords: 1_000 })
    assert.equal(await firstOf(shop.log('orders').readRaw({ from: 'earliest' }), 1), original)
  },
  { deadlineMs: 120_000 },
)

test.run()
