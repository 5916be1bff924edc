import * as assert from 'uvu/assert'
import { barriers } from '../helper/browser.ts'
import { peerOf } from '../helper/mesh.ts'
import { browserSuite, looks, open } from './console.ts'

const test = browserSuite('gateway/page')

test('the console shows the state, the backlog and the oldest message of each link', async (tools) => {
  const hub = await peerOf(tools.use)
  await hub.links.configure('shop-7', { in: ['subject:shops/{link}/#'], out: ['queue:tasks'] })
  for (const n of [1, 2, 3]) await hub.queue('tasks').send(n)
  const { page, wrong, go } = await open(tools, looks[0], [hub])
  const row = (table, hasText) =>
    page.getByRole('table', { name: table, exact: true }).getByRole('row').filter({ hasText }).waitFor()
  await row('Waiting messages', 'Waiting for link shop-7')
  await go('links')
  await row('Links', /shop-7hubinvited3\d/)
  assert.equal(await barriers(page), [])
  await page.getByRole('link', { name: 'shop-7' }).click()
  await row('Flows', /queue:tasksto the site3\d/)
  await row('Flows', 'subject:shops/shop-7/#to the hub')
  assert.equal([await barriers(page), wrong], [[], []])
})

test.run()
