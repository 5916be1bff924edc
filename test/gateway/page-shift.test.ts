/** What an operator needs in a night shift, and the slips that the console must survive. */
import { once } from 'node:events'
import { connect } from 'amqplib'
import { Kafka } from 'kafkajs'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/amqp.ts'
import { startGateway } from '../../node/index.ts'
import { serveMqtt } from '../../node/mqtt.ts'
import { barriers, startBrowser, visit } from '../helper/browser.ts'
import { acquainted, addressesOf, peerOf } from '../helper/mesh.ts'
import { createQueue } from '../helper/queue.ts'
import { until } from '../helper/until.ts'
import { ask, browserSuite, button, looks, open, rowOf, said, signIn, wide } from './console.ts'
import { addressOf } from './kafka/tools.ts'

const test = browserSuite('gateway/page')
const everything = { configure: '.*', write: '.*', read: '.*' }

async function alone(tools) {
  const peer = await peerOf(tools.use)
  return { peer, ...(await open(tools, looks[0], [peer])) }
}

test('a queue is paused, and a slip loses none of its messages', async (tools) => {
  const { peer, page, go } = await alone(tools)
  const queue = peer.queue('my-jobs')
  for (let n = 0; n < 30; n++) await queue.send(n)
  await peer.queue('small').configure({ maxLength: 10 })
  await peer.topic('orders').publish(1)
  await go('queues')
  await rowOf(page, 'Queues', 'small').waitFor()
  await button(page, 'New queue…').click()
  await page.getByLabel('Name').fill(' orders ')
  await button(page, 'Create').click()
  await page
    .getByRole('alert')
    .getByText(/exists already/)
    .waitFor()
  await button(page, 'Cancel').click()

  await go('queues/my-jobs')
  await ask(page, 'Pause…', 'Pause')
  await page.getByText('This queue is paused').waitFor()
  assert.is((await queue.configure()).paused, true)
  await ask(page, 'Resume…', 'Resume')
  await ask(page, 'Move…', 'Move 30 messages', { 'Destination queue': 'small' })
  await said(page, '10 messages moved to small. The others remain, because the destination is full.')

  await page.route('**/v1/queue/browse', (route) => route.abort(), { times: 1 })
  await button(page, 'Refresh').click()
  await page.getByRole('alert').getByText('the peer does not respond').waitFor()
  await button(page, 'Refresh').click()
  await page.getByRole('alert').waitFor({ state: 'detached' })

  await page.getByRole('link', { name: 'Settings', exact: true }).click()
  await page.getByLabel('Maximum length').fill('5')
  await button(page, 'Save').click()
  await page.getByText('The oldest 15 messages will be dropped.').waitFor()
  assert.equal([(await queue.stats()).ready, (await peer.queue('small').stats()).ready], [20, 10])
})

test('a seek to a time says how many unacknowledged records it skips', async (tools) => {
  const { peer, page, go } = await alone(tools)
  await peer.topic('orders').publishMany([{ value: 1 }, { value: 2 }, { value: 3 }])
  await peer.topic('orders').group('billing', { from: 'earliest' }).status()
  await go('groups/orders/billing')
  await button(page, 'Seek…').click()
  await page.getByLabel('Continue from').selectOption('time')
  await page.getByLabel(/^Time in \w/).fill('2999-01-01T00:00:01')
  await page.getByText('including at least 3 unacknowledged records').waitFor()
  await button(page, 'Cancel').click()

  const log = peer.log('sales', { partitions: 2 })
  await log.create()
  for (const partition of [0, 1]) await log.append(1, { partition })
  await log.group('billing').seek('earliest')
  await go('logs/sales/groups/billing')
  await page.getByRole('table', { name: 'Partitions of billing' }).waitFor()
  await button(page, 'Seek…').click()
  await page.getByText('About 2 records will be delivered').waitFor()
  await page.getByLabel('Continue from').selectOption('time')
  await page.getByLabel(/^Time in \w/).fill('2999-01-01T00:00:01')
  await page.getByText('including at least 2 unacknowledged records').waitFor()
})

test('the console names the users of a queue before its deletion, and dead letters that are not kept', async (tools) => {
  const { peer, page, go } = await alone(tools)
  await peer.queue('failed').configure({ maxLength: 10 })
  await peer.queue('mail').configure({ deadLetter: 'failed' })
  await peer.queue('routed').configure({ deadLetterExchange: 'amq.fanout' })
  await peer.schedules.add({ queue: 'failed', value: 1 }, { name: 'nightly', cron: '0 3 * * *' })
  await peer.links.configure('shop', { in: ['queue:failed'] })
  await go('queues')
  await rowOf(page, 'Queues', 'routed').getByRole('link', { name: 'not kept' }).waitFor()
  await go('queues/failed')
  await button(page, 'Delete this queue…').click()
  await page.getByText('It is used by the link shop, the schedule nightly, the dead letters of mail.').waitFor()
})

test('with the keyboard alone, a job and a retained message are found, and a queue is created and paused', async (tools) => {
  const { peer, page, wrong } = await alone(tools)
  await peer.queue('mail').send(1, { jobId: 'order-7' })
  await peer.subjects().publish('rooms/1', 21, { retain: true })
  const hasFocus = (target) => target.evaluate((element) => element === document.activeElement)
  const tabTo = async (target) => {
    await target.waitFor()
    for (let tabs = 0; !(await hasFocus(target)); tabs++) {
      assert.ok(tabs < 100, `the Tab key never reaches ${target}`)
      await page.keyboard.press('Tab')
    }
  }
  const press = (target) => tabTo(target).then(() => page.keyboard.press('Enter'))
  const find = async (text) => {
    await tabTo(page.getByLabel('Find anything'))
    await page.keyboard.type(`${text}\n`)
  }
  await find('order-7')
  await press(button(page, 'Find the job'))
  await rowOf(page, 'Jobs', 'order-7').waitFor()
  await find('rooms/1')
  await press(page.getByRole('link', { name: 'Retained messages of this subject' }))
  await press(button(page, /rooms\/1/))
  await page.locator('[aria-expanded=true]').waitFor()

  await press(page.getByRole('link', { name: 'queues', exact: true }))
  await rowOf(page, 'Queues', 'mail').waitFor()
  await press(button(page, 'New queue…'))
  await page.getByRole('dialog').waitFor()
  await page.keyboard.press('Escape')
  await page.getByRole('dialog').waitFor({ state: 'detached' })
  assert.ok(await hasFocus(button(page, 'New queue…')))
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').waitFor()
  await page.keyboard.type('parcels\n')
  await said(page, 'The queue parcels was created.')
  await press(button(page, 'Pause…'))
  await press(button(page, 'Pause'))
  await said(page, 'The queue parcels is paused.')
  assert.equal(wrong, [])
})

test('a search is fresh and counts each record once, and a malformed id is named', async (tools) => {
  const { peer, page, go } = await alone(tools)
  await peer.topic('orders').publishMany(Array.from({ length: 130 }, (_, n) => ({ value: `hit ${n}` })))
  await go('topics/orders?text=hit')
  await page.getByText('50 found in 50 records').waitFor()
  await button(page, 'Search further').click()
  await page.getByText('100 found in 100 records').waitFor()
  await go('topics/orders?text=late')
  await page.getByText('0 found in 130 records').waitFor()
  await peer.topic('orders').publish('late')
  await button(page, 'Search').click()
  await page.getByText('1 found in 131 records').waitFor()
  await go('records/nonsense')
  await page.getByText('This could not be loaded.').waitFor()
})

test('jobs are found, retried and cancelled, and dead letters return from behind an exchange', async (tools) => {
  const { peer, page, go, wrong } = await alone(tools)
  const queue = peer.queue('mail', { keepResultsMs: 600_000 })
  for (const jobId of ['first', 'second']) await queue.send(1, { jobId })
  await (await queue.receive({ waitMs: 20_000 }))[0].reject({ reason: 'no such address' })
  await until(async () => (await queue.stats()).dead === 1)
  await go('queues/mail/jobs?state=failed')
  await rowOf(page, 'Jobs', /first.*no such address/).waitFor()
  await ask(page, 'Retry…', 'Retry the job')
  await said(page, 'The job first is waiting again.')
  await go('queues/mail/jobs?job=second')
  await rowOf(page, 'Jobs', 'second').waitFor()
  await ask(page, 'Cancel…', 'Cancel the job')
  await rowOf(page, 'Jobs', 'cancelled').waitFor()

  await peer.exchange('graves', { type: 'fanout' })
  await peer.queue('grave').bind('graves')
  const bills = peer.queue('bills')
  await bills.configure({ deadLetterExchange: 'graves' })
  for (const value of ['keep', 'return']) {
    await bills.send(value)
    await (await bills.receive({ waitMs: 20_000 }))[0].reject()
  }
  await until(async () => (await peer.queue('grave').stats()).ready === 2)
  await go('dead-letters')
  await rowOf(page, 'Dead letters', '2 from bills: rejected by a consumer').getByRole('link', { name: 'grave' }).click()
  await rowOf(page, 'Messages of grave', /bills.*rejected.*return/)
    .getByRole('checkbox')
    .check()
  await ask(page, 'Redrive the chosen…', 'Redrive 1 dead letter')
  assert.equal(
    (await bills.browse()).map(({ value }) => value),
    ['return'],
  )
  assert.equal(wrong, [])
})

test('a link is created, changed and locked out, and one field finds a client', async (tools) => {
  const { use, dir } = tools
  const hub = await peerOf(use, { data: dir(), linkListen: ['/ip4/127.0.0.1/tcp/0'] })
  const { page, go, wrong } = await open(tools, looks[1], [hub])
  await go('links')
  await page.getByText('This cluster has no links').waitFor()
  await ask(page, 'New link…', 'Create', { Name: 'shop', 'Flows to the site': 'subject:a/#' })
  await peerOf(use, { data: dir(), link: [await page.locator('pre').textContent()] })
  await page.getByText(/^connected/).waitFor()
  assert.equal(await barriers(page), [])
  await ask(page, 'Change the flows…', 'Save', { 'Flows to the hub': 'queue:orders' })
  await rowOf(page, 'Flows', 'queue:orders').waitFor()
  await go('subjects')
  await rowOf(page, 'Sessions', 'link/shop').getByRole('link', { name: 'Belongs to the link shop' }).click()
  await ask(page, 'Delete this link…', 'Delete the link')
  assert.equal(await hub.links.list(), [])
  await go('events')
  await page.getByText('The link shop is connected.').waitFor()

  const mqtt = use(await serveMqtt({ peer: hub, listen: '127.0.0.1:0' }))
  const sensor = await connectAsync(mqtt.endpoint, { clientId: 'fridge-7', reconnectPeriod: 0 })
  use(() => sensor.endAsync(true))
  await page.getByLabel('Find anything').fill('FRIDGE')
  await page.keyboard.press('Enter')
  await rowOf(page, 'Results', /MQTT.* client/)
    .getByRole('link')
    .click()
  await rowOf(page, 'Connections', 'fridge-7').waitFor()
  await ask(page, 'Close…', 'Close the connection')
  await until(() => !sensor.connected)
  assert.equal(wrong, [])
})

test('a site accepts only the flows that its dialog lists', async (tools) => {
  const { use, dir } = tools
  const hub = await peerOf(use, { data: dir(), linkListen: ['/ip4/127.0.0.1/tcp/0'] })
  const { invite } = await hub.links.invite('shop', { out: ['topic:prices'] })
  const site = await peerOf(use, { data: dir(), link: [invite] })
  const unaccepted = async () =>
    (await site.links.list())[0]?.flows
      .filter(({ problem }) => problem?.includes('not consented'))
      .map(({ flow }) => flow)
  const { page, go } = await open(tools, looks[0], [site])
  await hub.links.configure('shop', { in: ['queue:orders'] })
  await go('links/shop')
  await rowOf(page, 'Flows', 'queue:orders').waitFor()
  await ask(page, 'Accept the flows…', 'Accept')
  await hub.links.configure('shop', { in: ['queue:orders', 'topic:salaries'] })
  await rowOf(page, 'Flows', 'topic:salaries').waitFor()
  assert.equal(await unaccepted(), ['topic:salaries'])
})

test('what an AMQP client has made is described truly, and leads to its connection', async (tools) => {
  const { peer, page, go, wrong } = await alone(tools)
  const { address } = tools.use(await serveAmqp({ peer, listen: '127.0.0.1:0' }))
  const client = (await connect(`amqp://${address}`)).on('error', () => undefined)
  const closed = once(client, 'close').catch(() => undefined)
  const channel = await client.createConfirmChannel()
  await channel.assertQueue('work', { messageTtl: 600_000 })
  await channel.assertQueue('replies', { exclusive: true, autoDelete: true })
  await channel.bindQueue('work', 'amq.headers', '', { size: 5, urgent: true })
  channel.sendToQueue('work', Buffer.from('one'))
  await channel.waitForConfirms()
  await channel.get('work')
  await go('queues/work')
  await page.getByText('AMQP and JMS consumers keep theirs until they disconnect').waitFor()
  await page.getByText('Earlier messages keep the TTL').waitFor()
  const dot = await page
    .locator('.figures li')
    .first()
    .evaluate((item) => getComputedStyle(item, '::before').borderRadius)
  assert.is(dot, '50%')
  await ask(page, 'Unbind…', 'Unbind')
  await said(page, 'The binding from amq.headers to work was removed.')
  await page.getByText('This queue is not bound to any exchange.').waitFor()
  await button(page, /^Record 0,/).click()
  await page.getByRole('link', { name: /\/0$/ }).click()
  await page.locator('pre').getByText('one').waitFor()
  await go('exchanges/amq.headers')
  await button(page, 'Settings…').waitFor()
  assert.is(await button(page, 'Delete this exchange…').count(), 0)
  await go('find?text=replies')
  await rowOf(page, 'Results', 'queue').getByRole('link').click()
  await page.getByText('This queue is temporary.').waitFor()
  await go('queues/work/receivers')
  await page.getByRole('link', { name: /^127\.0\.0\.1:/ }).click()
  await ask(page, 'Close…', 'Close the connection')
  await closed
  assert.equal(wrong, [])
})

test('a Kafka group shows its missing commits, and is not sought into the future or deleted in use', async (tools) => {
  const { peer, page, go } = await alone(tools)
  await peer.log('orders', { partitions: 2 }).create()
  for (const partition of [0, 1, 1]) await peer.log('orders').append(1, { partition })
  const kafka = new Kafka({ brokers: [await addressOf(tools.use, peer)], logLevel: 0 })
  const consumer = kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 200 })
  tools.use(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ autoCommit: false, eachMessage: async () => undefined })
  await consumer.commitOffsets([{ topic: 'orders', partition: 0, offset: '1' }])
  await go('logs/orders/groups/kafka:billing')
  await rowOf(page, 'Partitions of kafka:billing', 'no commit').waitFor()
  await page.getByText('To delete the group, stop its 1 consumer.').waitFor()
  await consumer.disconnect()
  await button(page, 'Seek…').click()
  await page.getByLabel('Continue from').selectOption('latest')
  await page.getByText('will skip 2 unacknowledged records').waitFor()
  await page.getByLabel('Continue from').selectOption('time')
  await page.getByLabel(/^Time in \w/).fill('2999-01-01T00:00:01')
  await button(page, 'Move the group').click()
  await page.getByRole('alert').getByText('in the future').waitFor()
})

test("quotas, long retained values and errors are shown in people's words", async (tools) => {
  const { peer, page, go } = await alone(tools)
  const long = 'x'.repeat(3_000)
  await peer.namespaces.create('shop')
  await peer.namespace('shop').subjects({ codec: 'text' }).publish('state', long, { retain: true })
  await go('subjects/retained?namespace=shop')
  await button(page, /state/).click()
  assert.is(await page.locator('pre').textContent(), long)
  await go('namespaces/shop')
  await page.getByLabel('Maximum storage in MiB').fill('3')
  await page.getByLabel('Maximum rate').fill('0.5')
  await button(page, 'Save').click()
  await said(page, 'The quota of shop was changed.')
  assert.equal((await peer.users.quotas()).shop, { maxStorageBytes: 3 * 2 ** 20, maxBytesPerSecond: 2 ** 19 })
  await button(page, 'Delete this namespace…').click()
  await page.getByText('including 1 retained message').waitFor()
  await button(page, 'Cancel').click()
  await go('topics')
  await page.getByText('There are no topics yet.').waitFor()
  await button(page, 'New topic…').click()
  await page.getByLabel('Name', { exact: true }).fill('orders')
  await page.getByLabel('Retention in days').fill('0')
  await button(page, 'Create').click()
  await page.getByRole('alert').getByText('the retention in days').waitFor()
})

test('a peer that holds its connections but does not answer is reported', async (tools) => {
  const { page } = await alone(tools)
  const resumed = Promise.withResolvers()
  await page.route('**/v1/**', (route) => resumed.promise.then(() => route.continue()))
  const notice = page.getByRole('alert').getByText('The peer does not respond')
  await notice.waitFor()
  resumed.resolve()
  await notice.waitFor({ state: 'detached' })
})

test('an open tab follows a change of role, and says why its session has ended', async ({ use }) => {
  const peer = await peerOf(use)
  await peer.users.add('ann', { password: 'ann', administrator: true })
  await peer.users.setRights('ann', 'shop', everything)
  await createQueue(peer.namespace('shop').queue('my queue'))
  const { address } = use(await startGateway({ peer }))
  const page = await visit(await startBrowser(use), `http://${address}/#/namespaces/shop`, [], { viewport: wide })
  await signIn(page, 'ann')
  await page.getByRole('link', { name: 'users' }).waitFor()
  await peer.users.setAdministrator('ann', false)
  await page.getByRole('link', { name: 'users' }).waitFor({ state: 'detached' })
  await rowOf(page, 'Permissions', 'ann').waitFor()
  await page.getByRole('link', { name: 'my queue' }).click()
  await button(page, 'Delete this queue…').click()
  assert.not.match(await page.locator('body').innerText(), 'vhost-')

  const other = await page.context().newPage()
  await other.goto(`http://${address}`)
  await button(other, 'Sign out ann').click()
  await page.getByText(/This session has ended: .*signed out/).waitFor()
})

test('an administrator signs in to a cluster without a majority, and is led through its repair', async ({
  use,
  dir,
}) => {
  const server = { production: true, mesh: 'repair' }
  const first = await peerOf(use, { ...server, name: 'berlin', data: dir() })
  const join = await addressesOf(first)
  const lost = [
    await peerOf(use, { ...server, name: 'oslo', data: dir(), join }),
    await peerOf(use, { ...server, name: 'rome', data: dir(), join }),
  ]
  await acquainted([first, ...lost])
  await first.users.add('boss', { password: 'boss', administrator: true })
  await first.log('orders').create()
  await first.log('orders').append(1)
  const { address } = use(await startGateway({ peer: first }))
  await Promise.all(lost.map((peer) => peer.close()))
  const page = await visit(await startBrowser(use), `http://${address}`, [], { viewport: wide })
  page.setDefaultTimeout(60_000)
  await signIn(page, 'boss')
  await page.getByRole('alert').getByText('cannot reach a majority').waitFor()
  await page.evaluate(() => location.assign('#/logs/orders/groups/billing'))
  await page.getByText('The leaders of the log have not reported the state of this group.').waitFor()
  await page.evaluate(() => location.assign('#/logs/orders'))
  await button(page, 'Recover…').waitFor()
  assert.equal(await page.getByRole('button', { name: /…$/ }).allTextContents(), ['Recover…'])
  await page.evaluate(() => location.assign('#/logs/unheard'))
  await page.getByText('This log is not known while the peer has no majority.').waitFor()
  await page.evaluate(() => location.assign('#/overview'))
  const repair = page.getByRole('region', { name: 'Repair' })
  for (const name of ['oslo', 'rome']) {
    await repair.locator('.bar', { hasText: name }).getByRole('button').click()
    await page.getByLabel('Force the removal').check()
    await button(page, 'Remove the peer').click()
    await button(page, 'Remove the peer').waitFor({ state: 'detached' })
  }
  await until(async () => (await first.peers()).length === 1, 60_000, 'the removals')
  await page.getByRole('alert').waitFor({ state: 'detached' })
})

test.run()
