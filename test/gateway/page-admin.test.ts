/** Manages a cluster through the web console of one peer, and checks each effect through a second peer. */
import type { Page } from 'playwright-core'
import * as assert from 'uvu/assert'
import type { Peer } from '../../node/base/types.ts'
import { barriers } from '../helper/browser.ts'
import { acquainted, addressesOf, carried, peerOf } from '../helper/mesh.ts'
import { createQueue } from '../helper/queue.ts'
import { until } from '../helper/until.ts'
import { ask, browserSuite, button, looks, markup, open, rowOf, said } from './console.ts'

const test = browserSuite('gateway/page')

async function becomes<T>(read: () => Promise<T>, expected: T): Promise<void> {
  const isEqual = async () => JSON.stringify(await read()) === JSON.stringify(expected)
  await until(isEqual, 20_000).catch(async () => assert.equal(await read(), expected))
}

const link = (page: Page, name: string) => page.getByRole('link', { name, exact: true })

test('the overview names an absent peer and its missing replicas, and only the shared disk after the removal', async (tools) => {
  const server = { production: true, mesh: 'overview' }
  const first = await peerOf(tools.use, { ...server, name: 'berlin', data: tools.dir() })
  const join = await addressesOf(first)
  const second = await peerOf(tools.use, { ...server, name: markup, data: tools.dir(), join })
  const third = await peerOf(tools.use, { ...server, name: 'oslo', data: tools.dir(), join })
  await acquainted([first, second, third])
  await first.topic('orders').publish(1)
  await first.queue('jobs').send('job')
  await carried(first, 'orders', 3)
  await until(async () => (await first.inventory()).queues[0].copies === 3, 60_000, 'three replicas of jobs')
  const { page, wrong } = await open(tools, looks[0], [first])
  const health = page.getByRole('region', { name: 'Health' })
  const tile = (name: string, value: RegExp) =>
    page.locator('.tiles > div', { hasText: name }).getByText(value).waitFor()
  await health.getByText('Healthy', { exact: true }).waitFor()
  await Promise.all([tile('Peers running', /^3 of 3$/), tile('Free disk', /iB$/), tile('Backlog', /^1$/)])
  await link(page, markup).waitFor()
  const chart = page.getByRole('figure').filter({ hasText: 'Backlog' })
  assert.equal(await chart.locator('.y-axis span').allTextContents(), ['2', '1', '0'])
  assert.match((await chart.locator('.x-axis').textContent()) ?? '', /^(\d\d:\d\d:\d\d){3}$/)

  await third.close()
  await health.getByText('Unhealthy').waitFor({ timeout: 60_000 })
  await health.getByText(/Replicas are missing for .*topic orders \(2 of 3\)/).waitFor()
  await Promise.all([tile('Peers running', /^2 of 3$/), tile('Missing replicas', /^2$/)])
  assert.equal(await barriers(page), [])

  await rowOf(page, 'Peers', 'oslo').getByRole('link').click()
  await button(page, 'Remove from the cluster…').click()
  await button(page, 'Cancel').click()
  assert.ok((await second.peers()).every(({ isRemoving }) => !isRemoving))
  await ask(page, 'Remove from the cluster…', 'Remove the peer')
  await said(page, 'The peer oslo was removed from the cluster.')
  await becomes(async () => (await second.peers()).map(({ name }) => name), [markup, 'berlin'])
  // After a minute, a message without a consumer would be a finding.
  await first.queue('jobs').purge()
  await link(page, 'overview').click()
  await health.getByText(/keep their copies on one disk/).waitFor()
  await health.getByText(/Replicas are missing/).waitFor({ state: 'detached' })
  assert.equal(wrong, [])
})

test('an exchange is created, bound, searched for, published to, unbound and deleted', async (tools) => {
  const { peers, page, wrong, go } = await open(tools)
  const [here, there] = peers as [Peer, Peer]
  await createQueue(here.queue('paid'))
  await here.exchange('strays', { type: 'headers' })
  const orders = async () => (await there.exchanges()).find(({ name }) => name === 'orders')
  const routes = async () => (await orders())?.bindings.map(({ name, route }) => `${name} ${route}`)
  await go('exchanges')
  await ask(page, 'New exchange…', 'Create', { Name: 'orders', Type: 'topic' })
  await ask(page, 'Add a binding…', 'Bind', { Destination: 'queue paid', 'Routing key': '*.paid' })
  await becomes(routes, ['paid *.paid'])

  await page.getByText('Publish a message').click()
  await page.getByLabel('Value', { exact: true }).fill('{"order":1}')
  await page.getByLabel('Routing key').fill('eu.created')
  await button(page, 'Publish').click()
  await said(page, 'The message matched no binding')
  await page.getByLabel('Routing key').fill('eu.paid')
  await button(page, 'Publish').click()
  await said(page, 'The message was routed to 1 queue.')
  const received = await there.queue('paid').receive({ max: 10, waitMs: 20_000 })
  assert.equal(
    received.map(({ value }) => value),
    [{ order: 1 }],
  )
  await ask(page, 'Settings…', 'Save', { 'Alternate exchange': 'strays' })
  await becomes(async () => (await orders())?.alternate, 'strays')

  await go('exchanges')
  await page.getByRole('rowheader', { name: 'strays' }).waitFor()
  await page.getByRole('searchbox').fill('*.PAID')
  await page.getByRole('rowheader', { name: 'strays' }).waitFor({ state: 'detached' })
  await rowOf(page, 'Exchanges', 'orders').getByRole('link', { name: 'paid' }).click()
  await ask(page, 'Unbind…', 'Unbind')
  await becomes(routes, [])

  const headers = async () => (await there.exchanges()).flatMap(({ bindings }) => bindings.map((each) => each.headers))
  await ask(page, 'Bind to an exchange…', 'Bind', { Exchange: 'strays', Headers: `urgent\nnote=${markup}` })
  await becomes(async () => (await headers()).map((each) => [each?.urgent, each?.note]), [[true, markup]])
  await rowOf(page, 'Bindings', `note=${markup}`).waitFor()
  await ask(page, 'Unbind…', 'Unbind')
  await becomes(headers, [])

  await go('exchanges/orders')
  await ask(page, 'Delete this exchange…', 'Delete the exchange')
  await becomes(orders, undefined)
  assert.equal(wrong, [])
})

test('a queue shows and changes its rules, and is not listed as a topic', async (tools) => {
  const { peers, page, wrong, go } = await open(tools)
  const [here, there] = peers as [Peer, Peer]
  await here.topic('orders').publish(1)
  await here.exchange('retries', { type: 'fanout' })
  // A queue has a topic only if that was there first, or is read.
  await here.topic('jobs').publish('job')
  const jobs = here.queue('jobs', { maxReceives: 0, maxLength: 500, overflow: 'reject-publish' })
  await jobs.configure({ expiresMs: 5_400_000, deadLetterExchange: 'retries', unusedMs: 86_400_000 })
  await go('topics')
  await link(page, 'orders').waitFor()
  await page.getByLabel('Include the').waitFor()
  assert.is(await link(page, 'jobs').count(), 0)
  await page.getByLabel('Include the').check()
  await link(page, 'jobs').waitFor()

  await go('queues/jobs/settings')
  const rule = (text: string) => page.getByRole('definition').filter({ hasText: text }).waitFor()
  await rule('None. A message is redelivered until it is acknowledged.')
  await rule('Published to the exchange retries with their own routing key.')
  await rule('A message becomes a dead letter unless it is delivered within 1 h 30 min.')
  await rule('500 waiting messages')
  await rule('new messages are rejected')
  await rule('The queue is deleted after 1 d without use.')

  await page.getByLabel('Message TTL').fill('')
  await page.getByLabel('Dead-letter routing key').fill(markup)
  await page.getByLabel('Maximum length').fill('20')
  await page.getByLabel('Single active consumer').check()
  await button(page, 'Save').click()
  await rule(`with the routing key ${markup}.`)
  const rules = {
    maxReceives: 0,
    maxLength: 20,
    overflow: 'reject-publish',
    deadLetterExchange: 'retries',
    deadLetterRoute: markup,
    unusedMs: 86_400_000,
    singleActive: true,
  }
  await becomes(() => there.queue('jobs').configure(), rules)
  assert.equal(wrong, [])
})

test('a log is created, browsed, appended to and deleted, and its group is moved and deleted', async (tools) => {
  const { peers, page, wrong, go } = await open(tools)
  const accounts = (peers[1] as Peer).log<unknown>('accounts')
  await go('logs')
  await ask(page, 'New log…', 'Create', { Name: 'accounts', Partitions: '2' })
  await page.getByText('There are no records here.').waitFor()
  await accounts.appendMany(
    Array.from({ length: 60 }, (_, i) => ({ value: { deposit: i } })),
    { partition: 1 },
  )
  await page.getByRole('combobox', { name: 'Partition' }).selectOption('1')
  await page.getByRole('cell', { name: '{"deposit":59}' }).waitFor()
  await button(page, 'Older records').click()
  await page.getByRole('cell', { name: '{"deposit":0}' }).waitFor()
  await page.getByLabel('Value contains').fill('42')
  await button(page, 'Search').click()
  await page.getByText('1 found in 60 records').waitFor()

  await go('logs/accounts')
  await page.getByText('Append a record').click()
  await page.getByLabel('Value', { exact: true }).fill(JSON.stringify(markup))
  await page.locator('.compose').getByLabel('Key').fill('ann')
  await button(page, 'Append').click()
  await page.getByRole('cell', { name: markup }).waitFor()
  assert.is((await accounts.latest('ann', { linearizable: true }))?.value, markup)

  const audit = accounts.group('audit', { from: 'earliest' })
  for await (const record of audit.consume()) {
    await record.ack()
    break
  }
  await go('groups')
  await rowOf(page, 'Groups', 'accounts').getByRole('link', { name: 'audit' }).click()
  await ask(page, 'Seek…', 'Move the group', { 'Continue from': 'latest' })
  await becomes(async () => (await audit.status()).lag, 0)
  await ask(page, 'Delete…', 'Delete the group')
  await becomes(async () => (await accounts.status()).groups, [])
  await go('logs/accounts/partitions')
  await ask(page, 'Delete this log…', 'Delete all records')
  await becomes(async () => (await peers[1]?.logs())?.length, 0)
  assert.equal(wrong, [])
})

test('users, permissions, namespaces and quotas are managed on a phone', async (tools) => {
  const { peers, page, wrong, go } = await open(tools, looks[1])
  const there = peers[1] as Peer
  const user = async () => (await there.users.list())[0]
  const rights = async () => (await user())?.rights.map(({ namespace, write, read }) => [namespace, write, read])
  const quota = async () => (await there.users.quotas()).shop
  await go('namespaces')
  await ask(page, 'New namespace…', 'Create', { Name: 'shop', 'Maximum queues': '10' })
  await becomes(quota, { maxQueues: 10 })
  await page.getByRole('heading', { name: 'Quota' }).waitFor()
  await page.getByLabel('Maximum queues').fill('')
  await page.getByLabel('Maximum connections').fill('50')
  await button(page, 'Save').click()
  await becomes(quota, { maxConnections: 50 })

  await go('users')
  await ask(page, 'New user…', 'Create', { Name: markup })
  await page.getByRole('heading', { name: markup }).waitFor()
  await ask(page, 'Change the password…', 'Save', { 'New password': 'made up' })
  await ask(page, 'Change the role…', 'Save', { Role: 'administrator' })
  await becomes(async () => [(await user())?.hasPassword, (await user())?.administrator], [true, true])
  await ask(page, 'Add permissions…', 'Save', { Namespace: 'shop', Write: '' })
  await becomes(rights, [['shop', '', '.*']])
  await ask(page, 'Edit…', 'Save', { Read: '^orders$' })
  await becomes(rights, [['shop', '', '^orders$']])
  await ask(page, 'Clear…', 'Clear the permissions')
  await becomes(rights, [])
  await ask(page, 'Delete this user…', 'Delete the user')
  await becomes(user, undefined)

  await createQueue(there.namespace('shop').queue('my jobs'))
  await go('namespaces/shop')
  await link(page, 'my jobs').waitFor()
  await button(page, 'Delete this namespace…').click()
  await page.getByText('including 1 queue').waitFor()
  await page.getByLabel('Type the name').fill('other')
  await button(page, 'Delete the namespace').click()
  await page.getByRole('alert').filter({ hasText: 'Type shop to confirm' }).waitFor()
  assert.equal(await barriers(page), [])
  await button(page, 'Cancel').click()
  await ask(page, 'Delete this namespace…', 'Delete the namespace', { 'Type the name': 'shop' })
  await becomes(async () => (await there.namespaces.list()).map(({ name }) => name), ['/'])
  assert.equal(wrong, [])
})

test.run()
