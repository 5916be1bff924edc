/** A data folder of release 98695bed opens whole in this version. `write.ts` has written it. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { codeOf, peerOf, valuesOf } from '../../helper/mesh.ts'
import { suite, type TestTools } from '../../helper/suite.ts'

const test = suite('folder of 98695bed')

/** A peer on a copy of the folder, at its second start with this version. */
async function released({ dir, use }: TestTools) {
  const folder = dir()
  execFileSync('tar', ['-xzf', join(import.meta.dirname, 'data.tar.gz'), '-C', folder])
  const data = join(folder, 'data')
  await (await peerOf(use, { data })).close()
  return peerOf(use, { data })
}

test('logs keep their records, offsets, settings and groups, and take more records', async (tools) => {
  const peer = await released(tools)
  const logs = (await peer.logs()).map(({ name, partitions }) => `${name} ${partitions}`)
  assert.equal(logs.sort(), ['accounts 1', 'wide 4'])
  const accounts = peer.log<number>('accounts')
  await accounts.create()
  assert.equal((await accounts.settings()).retention, { maxRecords: 1_000 })
  assert.equal(await accounts.append(40, { key: 'ann', expect: 2 }), { partition: 0, offset: 3 })
  const read: unknown[] = []
  for await (const { offset, value, headers } of accounts.read({ from: 'earliest' }))
    if (read.push(`${offset} ${value} ${headers.by ?? 'now'}`) === 4) break
  assert.equal(read, ['0 10 then', '1 20 then', '2 30 then', '3 40 now'])
  for await (const record of accounts.group('audit').consume()) {
    assert.is(record.offset, 1)
    break
  }
  for (const partition of [0, 1, 2, 3])
    assert.equal(await peer.log('wide').append(9, { partition }), { partition, offset: 1 })
  await peer.log('dropped').create()
  assert.is((await peer.log('dropped').append(2)).offset, 0)
})

test('topics keep their settings, and deleted records stay deleted', async (tools) => {
  const peer = await released(tools)
  const { compact, keep } = await peer.topic('prices').settings()
  assert.equal([compact, keep], [true, 2])
  assert.equal([...(await peer.topic('prices').table())], [['tea', 12]])
  assert.not((await peer.topics()).some(({ name }) => name === 'typo' || name === 'removed'))
  assert.equal(await valuesOf(peer.topic('reused').subscribe({ from: 'earliest' }), 1), ['after'])
})

test('exchanges keep their bindings, and queues their settings and open jobs', async (tools) => {
  const peer = await released(tools)
  const orders = await peer.exchange<string>('orders')
  await orders.publish('new', { route: 'eu.paid', mandatory: true })
  assert.is(await codeOf(orders.publish('lost', { route: 'us.paid', mandatory: true })), 'NoRoute')
  const eu = peer.queue<string>('eu')
  const { settings, records } = await eu.stats()
  assert.equal([settings.maxReceives, records], [4, 2])
  const jobs: string[] = []
  for await (const job of eu.consume()) {
    await job.ack()
    if (jobs.push(job.value) === 2) break
  }
  assert.equal(jobs, ['open', 'new'])
})

test.run()
