import * as assert from 'uvu/assert'
import { browserSuite, button, looks, open } from '../../gateway/console.ts'
import { peerOf } from '../../helper/mesh.ts'

const test = browserSuite('schema')

test('the web console shows records as their schemas decode them, and other records as they are', async (tools) => {
  const peer = await peerOf(tools.use)
  const shop = peer.namespace('shop')
  const schema = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] }
  await shop.schemas().register('orders-value', { format: 'avro', schema })
  // The first value is valid UTF-8 and the second is not, so the API returns them in different encodings.
  const values = [Buffer.of(0, 0, 0, 0, 1, 14), Buffer.of(0, 0, 0, 0, 1, 0x80, 1), Buffer.from('plain')]
  const log = shop.log('orders', { codec: 'bytes', partitions: 1 })
  await log.create()
  await log.appendMany(values.map((value) => ({ value })))
  for (const value of values) await shop.queue('jobs', { codec: 'bytes' }).send(value)
  const { page, wrong, go } = await open(tools, looks[0], [peer])
  for (const view of ['logs/vhost-shop.orders', 'queues/vhost-shop.jobs']) {
    await go(view)
    const table = page.getByRole('table', { name: new RegExp(`^(Records|Messages) of ${view.split('.')[1]}`) })
    for (const name of ['{"id":7}', '{"id":64}', 'plain'])
      await table.getByRole('cell', { name, exact: true }).waitFor()
  }
  await button(page, /^Record 0/).click()
  assert.equal(JSON.parse(await page.locator('pre.decoded').textContent()), { id: 7 })
  assert.equal(wrong, [])
})

test.run()
