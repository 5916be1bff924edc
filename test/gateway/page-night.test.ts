/**
 * An operator signs in to the console over TLS, and finds what is stuck among many queues. Names and bodies contain
 * markup. `GRAPEVINE_SCREENSHOTS` names a folder for pictures of the views.
 */
import { join } from 'node:path'
import { connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { serveAmqp } from '../../node/amqp.ts'
import { startGateway } from '../../node/index.ts'
import { serveMqtt } from '../../node/mqtt.ts'
import { barriers, startBrowser, visit } from '../helper/browser.ts'
import { peerOf } from '../helper/mesh.ts'
import { certificates } from './certificates.ts'
import { browserSuite, button, markup, rowOf, said, signIn, wide } from './console.ts'

const test = browserSuite('gateway/page')
const queueCount = process.env.GRAPEVINE_SOAK ? 5_000 : 250
const everything = { configure: '.*', write: '.*', read: '.*' }

test(`among ${queueCount} queues, the console shows each user what is stuck and who holds it`, async ({ use }) => {
  const peer = await peerOf(use, { name: 'berlin' })
  await peer.users.add('viewer', { password: 'viewer', readOnly: true })
  await peer.users.add('boss', { password: 'boss', administrator: true })
  await peer.users.add('ann', { password: 'ann' })
  await peer.users.setRights('ann', 'shop', everything)
  for (let first = 0; first < queueCount; first += 50)
    await Promise.all(Array.from({ length: 50 }, (_, at) => peer.queue(`idle-${first + at}`).send(at)))

  const amqp = use(await serveAmqp({ peer, listen: '127.0.0.1:0' }))
  const client = await connect(`amqp://ann:ann@${amqp.address}/shop`, { clientProperties: { connection_name: markup } })
  const channel = await client.createConfirmChannel()
  await channel.assertQueue(markup)
  for (let n = 0; n < 5; n++) channel.sendToQueue(markup, Buffer.from(markup))
  await channel.waitForConfirms()
  await channel.prefetch(2)
  await channel.consume(markup, () => undefined, { consumerTag: `<b>worker</b>` })

  const mqtt = use(await serveMqtt({ peer, listen: '127.0.0.1:0' }))
  const sensor = await connectAsync(mqtt.endpoint, {
    username: 'shop:ann',
    password: 'ann',
    clientId: markup,
    clean: false,
  })
  await sensor.subscribeAsync('rooms/#', { qos: 1 })
  await sensor.endAsync()
  const shop = peer.namespace('shop')
  await shop.subjects({ codec: 'text' }).publish('rooms/<i>1', markup, { retain: true })

  const schema = { type: 'record', name: 'Mail', doc: markup, fields: [{ name: 'to', type: 'string' }] }
  const { id } = await shop.schemas().register('mail-value', { format: 'avro', schema })
  const mail = shop.queue<Uint8Array>('mail', { codec: 'bytes' })
  for (const to of ['<a>', '<b>', '<c>']) {
    await mail.send(Buffer.from([0, 0, 0, 0, id, 2 * to.length, ...Buffer.from(to)]))
    await (await mail.receive({ waitMs: 20_000 }))[0]?.reject()
  }

  const { remote = '' } = use(await startGateway({ peer, remote: { listen: '127.0.0.1:0', tls: certificates.old } }))
  const wrong: string[] = []
  const page = await visit(await startBrowser(use), remote, wrong, { viewport: wide, ignoreHTTPSErrors: true })
  page.on('dialog', (dialog) => wrong.push(`a dialog: ${dialog.message()}`))
  const go = (view: string) => page.goto(`${remote}/#/${view}`)
  const look = async (name: string) => {
    assert.is(await page.locator('main :is(img, b, i)').count(), 0, `${name} has turned text into markup`)
    const folder = process.env.GRAPEVINE_SCREENSHOTS
    if (folder) await page.screenshot({ path: join(folder, `${name}.png`), fullPage: name !== 'queues' })
  }
  await signIn(page, 'viewer', 'wrong')
  await page.getByRole('alert').getByText('the password is wrong').waitFor()
  assert.equal(await barriers(page), [])
  await look('sign-in')
  assert.match(wrong.splice(0).join(), '401')

  await signIn(page, 'viewer')
  const stuck = rowOf(page, 'Waiting messages', 'Prefetch full')
  assert.match(
    await stuck.innerText(),
    /<img src=x.*<b>worker<\/b> at 127\.0\.0\.1:\d+ \(ann\) on berlin holds 2 of 2/s,
  )
  await page.getByText('Checking…').waitFor({ state: 'detached' })
  await look('overview')
  await go('queues')
  await page.getByText(`Showing 200 of ${(queueCount + 3).toLocaleString('en')}.`).waitFor()
  assert.is(await button(page, 'New queue…').count(), 0)
  await look('queues')
  await button(page, 'Show more').click()
  await page.getByText('Showing 200 of').waitFor({ state: 'detached' })
  await page.getByRole('searchbox').fill('onerror')
  await page.getByRole('link', { name: markup }).click()
  await page.getByText('Your user may not see these messages.').waitFor()
  for (const [view, table, text] of [
    ['consumers', 'Consumers', /<b>worker<\/b>.*127\.0\.0\.1:\d+annberlin22/],
    ['clients', 'Connections', markup],
    ['subjects', 'Sessions', /onerror.*rooms\/#offline for/],
    ['schemas', 'Schemas', 'mail-value'],
  ] as const) {
    await go(view)
    await rowOf(page, table, text).waitFor()
    await look(view)
  }
  await page.getByRole('link', { name: 'mail-value' }).click()
  await page.locator('pre').getByText(markup).waitFor()
  await look('schema')
  await button(page, /^Sign out viewer/).click()
  await page.getByText('This browser is not signed in.').waitFor()

  await go('overview')
  await signIn(page, 'ann')
  await stuck.waitFor()
  assert.not.match(await page.locator('body').innerText(), /idle-|Users|Peers/)
  await go('subjects/retained')
  await rowOf(page, 'Retained messages', markup).getByText('rooms/<i>1').waitFor()
  await look('retained')
  await go('queues/vhost-shop.mail/dead')
  await rowOf(page, 'Messages of mail.dead (shop)', '{"to":"<b>"}').getByRole('checkbox').check()
  assert.equal(await barriers(page), [])
  await look('dead-letters')
  await button(page, 'Redrive the chosen…').click()
  await button(page, 'Redrive 1 dead letter').click()
  await said(page, '1 dead letter redriven')
  const endsOf = async (name: string) =>
    (await shop.queue<Uint8Array>(name, { codec: 'bytes' }).browse()).map(({ value }) =>
      Buffer.from(value.slice(6)).toString(),
    )
  assert.equal([await endsOf('mail'), await endsOf('mail.dead')], [['<b>'], ['<a>', '<c>']])
  assert.equal(wrong, [])

  await peer.users.setPassword('ann', 'new')
  await page.getByText(/This session has ended: .*password/).waitFor()
  await signIn(page, 'boss')
  await button(page, 'Sign out boss').waitFor()
  const closed = new Promise((resolve) => client.on('error', () => undefined).once('close', resolve))
  await go('clients')
  await rowOf(page, 'Connections', markup).getByRole('button', { name: 'Close…' }).click()
  await button(page, 'Close the connection').click()
  await closed
  await go('events')
  await page.getByText('boss at 127.0.0.1 made a change: POST /v1/connection/close').waitFor()
})

test.run()
