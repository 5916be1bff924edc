/** Walks through the web console, in both themes and at the width of a phone. */
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/base/types.ts'
import { barriers } from '../helper/browser.ts'
import { createQueue } from '../helper/queue.ts'
import { sizes, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'
import { temporaryOf } from '../messaging/queue/temporary-queues.ts'
import { browserSuite, button, looks, markup, open, said } from './console.ts'
import { endpointOf, queueIn } from './sqs/endpoint.ts'

const test = browserSuite('gateway/page')

/** A record that consumers refused as often as they may. */
async function withDeadLetter(peer: Peer, name: string): Promise<void> {
  const queue = peer.queue<string>(name, { maxReceives: 1 })
  await queue.send('refused')
  const [received] = await queue.receive({ waitMs: 20_000 })
  await received?.nack()
  await until(async () => (await queue.stats()).dead === 1, 20_000, 'a dead letter')
}

for (const [part, look] of sizes(test, ...looks))
  part(
    `a queue is created, filled, looked through, moved and purged: ${look.colorScheme}, ${look.viewport.width} wide`,
    async (tools) => {
      const { peers, page, wrong, go } = await open(tools, look)
      await createQueue(peers[0].queue('others'))
      await page.getByRole('link', { name: 'queues', exact: true }).click()
      await page.getByRole('link', { name: 'others' }).waitFor()
      await button(page, 'New queue…').click()
      await page.getByLabel('Name').fill('jobs')
      assert.equal(await barriers(page), [])
      await button(page, 'Create').click()
      await page.getByRole('heading', { name: 'jobs', exact: true }).waitFor()

      await page.getByText('Send a message').click()
      const send = async (value: string, delay = '0') => {
        await page.getByLabel('Value', { exact: true }).fill(value)
        await page.getByLabel('Headers').fill(`note=${markup}`)
        await page.getByLabel('Delay').fill(delay)
        await button(page, 'Send').click()
        await page.getByRole('cell', { name: value }).waitFor()
      }
      await send('{"job":1}')
      await send(markup)
      await send('{"job":"later"}', '600')
      await page.getByRole('cell', { name: /delayed until/ }).waitFor()
      await button(page, /^Record 1/).click()
      assert.is(await page.locator('pre').textContent(), markup)
      await page.getByRole('definition').filter({ hasText: markup }).waitFor()

      await button(page, 'Move…').click()
      await page.getByLabel('Destination queue').selectOption('others')
      await button(page, 'Move 2 messages').click()
      await said(page, '2 messages moved to others.')
      const others = (peers[1] as Peer).queue('others', { codec: 'text' })
      const moved = new Map<string, string | undefined>()
      const receive = async () => {
        for (const { value, headers } of await others.receive({ max: 2, waitMs: 1_000 })) moved.set(value, headers.note)
        return moved.size === 2
      }
      await until(receive, 20_000, 'both are received')
      assert.equal([moved.get('{"job":1}'), moved.get(markup)], [markup, markup])

      await button(page, 'Purge…').click()
      await button(page, 'Remove 1 message').click()
      await said(page, '1 message removed from jobs.')
      await page.getByText('The queue is empty.').waitFor()

      await withDeadLetter(peers[0] as Peer, 'mail')
      await go('queues/mail/dead')
      await button(page, 'Redrive…').click()
      await button(page, 'Redrive 1 dead letter').click()
      await said(page, '1 dead letter redriven to mail.')
      const [again] = (await peers[0]?.queue<string>('mail').receive({ waitMs: 20_000 })) ?? []
      assert.is(again?.value, 'refused')
      assert.equal(wrong, [])
    },
  )

for (const [part, look] of sizes(test, ...looks))
  part(`programs that use a protocol are shown: ${look.colorScheme}, ${look.viewport.width} wide`, async (tools) => {
    const { peers, page, wrong, go } = await open(tools, look)
    await go('clients')
    await page.getByText('This peer serves no protocol').waitFor()
    const endpoint = await endpointOf(tools.use, peers[0])
    await queueIn(endpoint, 'jobs')
    await page.getByText(`Clients connect to ${endpoint.server.endpoint}. 1 connection is open.`).waitFor()
    const row = page.getByRole('row').filter({ hasText: /aws-sdk-js/ })
    await row.getByRole('cell', { name: 'CreateQueue' }).waitFor()
    assert.equal(await barriers(page), [])
    const [scrolled, visible] = await page.evaluate(() => [document.body.scrollWidth, innerWidth])
    assert.ok(Number(scrolled) <= Number(visible), 'nothing is cut off at the side')
    assert.equal(wrong, [])
  })

for (const [part, look] of sizes(test, ...looks))
  part(
    `exchanges are drawn with what is bound to them: ${look.colorScheme}, ${look.viewport.width} wide`,
    async (tools) => {
      const { peers, page, wrong, go } = await open(tools, look)
      const [here] = peers as [Peer]
      await go('exchanges')
      await page.getByText('There are no exchanges yet.').waitFor()
      const orders = await here.exchange('orders', { type: 'topic', alternate: 'strays' })
      const audit = await here.exchange('audit', { type: 'fanout' })
      await here.exchange('strays', { type: 'fanout' })
      await here.queue('eu').bind('orders', { route: 'eu.*' })
      await audit.bind('orders', { route: '#' })
      await here.queue('log').bind('audit')
      const temporary = await temporaryOf(here)?.declare(undefined)
      await temporary?.bind('audit')
      await page.getByRole('row').filter({ hasText: 'eu.*' }).getByRole('link', { name: 'eu', exact: true }).waitFor()

      const drawing = page.getByRole('region', { name: 'Drawing' })
      await drawing
        .getByRole('listitem')
        .filter({ hasText: 'temporary queues of' })
        .getByRole('link', { name: here.id.slice(-6) })
        .waitFor()
      const lines = drawing.locator('svg path')
      await until(async () => (await lines.count()) === 5, 10_000, 'a line for each binding, and for all else')
      assert.equal(await barriers(page), [])
      const [scrolled, visible] = await page.evaluate(() => [document.body.scrollWidth, innerWidth])
      assert.ok(Number(scrolled) <= Number(visible), 'nothing is cut off at the side')

      await drawing.getByRole('link', { name: 'audit' }).click()
      await page.getByRole('heading', { name: 'audit', exact: true }).waitFor()
      await until(async () => (await lines.count()) === 2, 10_000, 'its own bindings')
      await drawing.getByRole('link', { name: 'log' }).click()
      await page.getByRole('heading', { name: 'log', exact: true }).waitFor()
      await orders.delete()
      assert.equal(wrong, [])
    },
  )

test('a topic is published to, searched and gone through from its end', async (tools) => {
  const { peers, page, wrong, go } = await open(tools)
  const orders = peers[0]?.topic<unknown>('orders')
  await orders?.publishMany(
    Array.from({ length: 120 }, (_, i) => ({ value: { order: i }, key: `k${i % 60}`, headers: { part: `${i % 2}` } })),
  )
  await go('topics/orders')
  await page.getByRole('cell', { name: '{"order":119}' }).waitFor()
  assert.is(await page.getByRole('cell', { name: '{"order":69}' }).count(), 0)
  await button(page, 'Older records').click()
  await page.getByRole('cell', { name: '{"order":69}' }).waitFor()

  const search = page.getByRole('search')
  await search.getByLabel('Key').fill('k7')
  await button(page, 'Search').click()
  await page.getByText('2 found in 120 records').waitFor()
  await search.getByLabel('Header').fill('part=1')
  await search.getByLabel('Value contains').fill('67')
  await button(page, 'Search').click()
  await page.getByText('1 found in 120 records').waitFor()
  // The search is in the address.
  await page.reload()
  await page.getByText('1 found in 120 records').waitFor()
  await page.goBack()
  await page.getByText('2 found in 120 records').waitFor()

  await go('topics/orders?from=3')
  await page.getByRole('row').nth(1).getByRole('cell', { name: '{"order":3}' }).waitFor()
  await go('topics/orders')
  await page.getByText('Publish a record').click()
  await page.getByLabel('Value', { exact: true }).fill('{"order":"by hand"}')
  await page.locator('.compose').getByLabel('Key').fill(markup)
  await button(page, 'Publish').click()
  await page.getByRole('row').nth(1).getByText(markup).waitFor()

  await button(page, /^Record 120/).click()
  await page.getByRole('link', { name: /\/120$/ }).click()
  await page.getByRole('heading', { name: 'Replicas' }).waitFor()
  await page.getByText('published here').waitFor()
  assert.equal(wrong, [])
})

test('a group shows what its consumers have, and is moved to another position', async (tools) => {
  const { peers, page, wrong, go } = await open(tools)
  const [here, there] = peers as [Peer, Peer]
  const orders = here.topic<number>('orders')
  await orders.publishMany(Array.from({ length: 20 }, (_, value) => ({ value })))
  const consumer = there.topic<number>('orders').group('billing', { from: 'earliest' }).consume({ concurrency: 30 })
  const had: number[] = []
  const consume = async () => {
    for await (const record of consumer) {
      had.push(record.value)
      await record.ack()
    }
  }
  const consuming = consume()
  await until(() => had.length === 20, 20_000, 'all are consumed')
  await go('topics/orders/readers')
  await page.getByRole('link', { name: 'billing' }).click()
  await page
    .getByRole('table', { name: 'Consumers of billing' })
    .getByRole('link', { name: there.id.slice(-6) })
    .waitFor()
  await button(page, 'Seek…').click()
  await page.getByText('About 20 records will be delivered').waitFor()
  assert.equal(await barriers(page), [])
  await button(page, 'Move the group').click()
  await said(page, 'billing continues from the beginning.')
  await until(() => had.length === 40, 20_000, 'all are consumed again')
  assert.equal(wrong, [])
  await there.drain()
  await consuming
})

test('topics, groups, subscriptions and queues are created, set and deleted', async (tools) => {
  const { peers, page, wrong, go } = await open(tools, looks[1])
  const [here, there] = peers as [Peer, Peer]
  await go('topics')
  await button(page, 'New topic…').click()
  await page.getByLabel('Name').fill('orders')
  await page.getByLabel('days').fill('7')
  await button(page, 'Create').click()
  await page.getByRole('heading', { name: 'orders', exact: true }).waitFor()
  await page.getByRole('link', { name: 'Settings', exact: true }).click()
  await page.getByLabel('Retention in records').fill('1000')
  await button(page, 'Save').click()
  await page.getByText('are not among the newest 1,000 records, even unread ones').waitFor()
  await button(page, 'Save and remove').click()
  await said(page, 'The settings of orders were changed on all peers.')
  const retention = { maxAgeMs: 7 * 86_400_000, maxRecords: 1_000 }
  await until(async () => (await there.topic('orders').settings()).retention.maxRecords === 1_000, 10_000, 'both know')
  assert.equal(await there.topic('orders').settings(), { retention, keep: undefined })

  await here.topic('orders').publish(1)
  const subscription = there.topic('orders').subscribe({ name: 'archive', from: 'earliest' })
  await subscription.ready
  await subscription.close()
  await go('topics/orders/readers')
  await button(page, 'New group…').click()
  await page.getByLabel('Name').fill('billing')
  await button(page, 'Create').click()
  await page.getByRole('link', { name: 'billing' }).click()
  await button(page, 'Settings…').click()
  await page.getByLabel('Delivery limit').fill('9')
  await button(page, 'Save').click()
  await page.getByText('after 9 deliveries').waitFor()
  await button(page, 'Delete…').click()
  await page.getByText('The group has 1 unacknowledged record.').waitFor()
  await button(page, 'Delete the group').click()
  await said(page, 'The group billing was deleted.')
  await page.getByText('There are no consumer groups yet.').waitFor()

  await go('topics/orders/readers')
  await page.getByRole('rowheader', { name: 'archive' }).waitFor()
  await button(page, 'Delete…').click()
  await button(page, 'Delete').click()
  await page.getByText('No group and no named subscription reads this topic.').waitFor()

  await go('topics/orders/settings')
  await button(page, 'Delete this topic…').click()
  await button(page, 'Delete 1 record').click()
  await said(page, 'The topic orders was deleted.')
  await page.getByText('There are no topics yet.').waitFor()
  await until(async () => (await there.topics()).length === 0, 10_000, 'it is gone everywhere')

  await here.queue('jobs').send('job')
  await go('queues/jobs/settings')
  await page.getByLabel('Visibility timeout').fill('90')
  await button(page, 'Save').click()
  await page.getByText('is redelivered after 1 min 30 s').waitFor()
  await button(page, 'Delete this queue…').click()
  await button(page, 'Delete 1 message').click()
  await page.getByRole('heading', { name: 'Queues' }).waitFor()
  await page.getByRole('link', { name: 'jobs', exact: true }).waitFor({ state: 'detached' })
  assert.equal(wrong, [])
})

async function checkViews(tools: TestTools, { colorScheme, viewport }: (typeof looks)[number]): Promise<void> {
  const { peers, page, wrong, go } = await open(tools)
  const [here] = peers as [Peer]
  await here.topic('a-topic-with-a-rather-long-name.in-three.levels').publish({ text: 'word '.repeat(100) })
  await here.topic('orders').publish({ link: 'x'.repeat(500) }, { key: 'k'.repeat(300) })
  await withDeadLetter(here, 'mail')
  await here.topic('orders').group('billing', { from: 'earliest' }).status()
  await here.exchange('shop', { type: 'topic' })
  await here.queue('mail').bind('shop', { route: 'word.'.repeat(40) })
  await here.users.add('ann')
  await here.users.setRights('ann', 'shop', { read: 'x'.repeat(200) })
  await here.log('accounts', { partitions: 2 }).create()
  await here.log('accounts').append(10, { partition: 1 })
  for await (const record of here.log('accounts').group('audit', { from: 'earliest' }).consume()) {
    await record.reject()
    break
  }
  await go('logs/accounts/partitions')
  await page.getByRole('cell', { name: 'caught up' }).first().waitFor()
  await page.getByRole('link', { name: 'Groups (1)' }).click()
  await page.getByRole('link', { name: 'audit' }).click()
  await button(page, 'Redrive…').click()
  await button(page, 'Redrive').click()
  await said(page, '1 dead letter redriven to audit.')
  const views = {
    overview: 'Overview',
    // The former addresses of the peers.
    mesh: 'Peers',
    [`mesh/${here.id}`]: 'Topics and queues',
    topics: 'Topics',
    'topics/orders': 'orders',
    'topics/orders/readers': 'orders',
    'topics/orders/settings': 'orders',
    queues: 'Queues',
    'queues/mail': 'mail',
    'queues/mail/dead': 'mail',
    'queues/mail/receivers': 'mail',
    'queues/mail/settings': 'mail',
    'queues/mail/jobs': 'mail',
    'queues/mail/webhook': 'mail',
    'dead-letters': 'Dead letters',
    'dead-letters/mail.dead': 'mail.dead',
    schedules: 'Schedules',
    webhooks: 'Webhooks',
    'find?text=a': 'Search',
    exchanges: 'Exchanges',
    'exchanges/shop': 'Routing',
    logs: 'Logs',
    'logs/accounts': 'accounts',
    'logs/accounts/partitions': 'accounts',
    'logs/accounts/groups/audit': 'Partitions',
    groups: 'Groups',
    'groups/orders/billing': 'billing',
    subjects: 'Subjects and MQTT',
    schemas: 'Schemas',
    consumers: 'Consumers',
    users: 'Users',
    'users/ann': 'Permissions',
    namespaces: 'Namespaces',
    'namespaces/shop': 'Quota',
    events: 'Events',
    settings: 'Settings',
  }
  await page.emulateMedia({ colorScheme })
  await page.setViewportSize(viewport)
  for (const [view, heading] of Object.entries(views)) {
    await go(view)
    await page.getByRole('heading', { name: heading, exact: true }).waitFor()
    assert.equal(await barriers(page), [], `${view}, ${colorScheme}`)
    const spare = await page.evaluate(() => innerWidth - document.documentElement.scrollWidth)
    assert.ok(spare >= 0, `${view} is ${-spare} too wide`)
  }
  assert.equal(wrong, [])
}

// CI has the phone, on which a view is most likely to be too wide.
for (const [part, look] of sizes(test, looks[1], looks[0]))
  part(`every view can be read by everybody, and fits: ${look.colorScheme}, ${look.viewport.width} wide`, (tools) =>
    checkViews(tools, look),
  )

test('what happened before the page was opened is told in words', async (tools) => {
  const { peers, page, go } = await open(tools)
  await go('events')
  const other = peers[1] as Peer
  await page
    .getByRole('listitem')
    .filter({ hasText: new RegExp(`${other.id.slice(-6)}\\)? connected\\.`) })
    .waitFor()
})

test.run()
