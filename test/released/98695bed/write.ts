/**
 * Writes `data.tar.gz`: a data folder of release 98695bed, with logs, registry entries, exchanges and queues.
 * `node test/released/98695bed/write.ts CHECKOUT FILE`, where CHECKOUT is that release with its dependencies.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Grapevine from '../../../node/index.ts'

const [checkout = '', file = ''] = process.argv.slice(2)
const { createPeer }: typeof Grapevine = await import(pathToFileURL(resolve(checkout, 'node/index.ts')).href)
const scratch = mkdtempSync(join(tmpdir(), 'released-'))
const peer = await createPeer({ data: join(scratch, 'data'), discover: false })

const accounts = peer.log<number>('accounts', { retention: { maxRecords: 1_000 } })
await accounts.create()
for (const value of [10, 20, 30]) await accounts.append(value, { key: 'ann', headers: { by: 'then' } })
for await (const record of accounts.group('audit', { from: 'earliest' }).consume()) {
  await record.ack()
  break
}
const wide = peer.log<number>('wide', { partitions: 4 })
await wide.create()
for (const partition of [0, 1, 2, 3]) await wide.append(partition, { partition })
await peer.log('dropped').create()
await peer.log('dropped').append(1)
await peer.log('dropped').delete()

const prices = peer.topic<number>('prices')
await prices.configure({ compact: true, keep: 2 })
await prices.publishMany([10, 12].map((value) => ({ key: 'tea', value })))
await peer.topic('typo').publish('gone')
await peer.topic('typo').delete()
await peer.topic('reused').publish('before')
await peer.topic('reused').delete()
await peer.topic('reused').publish('after')

const orders = await peer.exchange<string>('orders', { type: 'topic' })
const eu = peer.queue<string>('eu', { maxReceives: 4 })
await eu.bind('orders', { route: 'eu.*' })
await eu.bind('orders', { route: 'us.*' })
await eu.unbind('orders', { route: 'us.*' })
await orders.publish('done', { route: 'eu.created' })
for (const job of await eu.receive({ waitMs: 10_000 })) await job.ack()
await orders.publish('open', { route: 'eu.created' })
await peer.queue('removed').send('gone')
await peer.queue('removed').delete()

await peer.drain()
await peer.close()
// The reserve is 8 MiB of nothing, and is made again.
execFileSync('tar', ['-czf', resolve(file), '--exclude', 'reserve', '-C', scratch, 'data'])
rmSync(scratch, { recursive: true })
