/** Presses every control of every view, as three kinds of user. */
import * as assert from 'uvu/assert'
import { startGateway } from '../../node/index.ts'
import { startBrowser, visit } from '../helper/browser.ts'
import { peerOf } from '../helper/mesh.ts'
import { createQueue } from '../helper/queue.ts'
import { until } from '../helper/until.ts'
import { browserSuite, signIn, wide } from './console.ts'

const test = browserSuite('gateway/page')

/** Ann may use the names that begin with `ann`, and only see the others. */
async function fill(peer) {
  await peer.users.add('boss', { password: 'boss', administrator: true })
  await peer.users.add('viewer', { password: 'viewer', readOnly: true })
  for (const name of ['ann', 'bob']) {
    await peer.users.add(name, { password: name })
    await peer.users.setRights(name, 'shop', { configure: '^ann', write: '^ann', read: '^ann' })
  }
  await peer.links.configure('site', { in: ['queue:orders'] })
  const shop = peer.namespace('shop')
  for (const name of ['ann', 'other']) {
    const queue = shop.queue(`${name}-queue`, { keepResultsMs: 600_000 })
    await createQueue(shop.queue(`${name}-spare`))
    for (const jobId of ['failed', 'waiting', 'next']) await queue.send(1, { jobId })
    await (await queue.receive({ waitMs: 20_000 }))[0].reject()
    await shop.topic(`${name}-topic`).publish(1)
    await shop.topic(`${name}-topic`).group('readers', { from: 'earliest' }).status()
    await shop.log(`${name}-log`).create()
    await shop.log(`${name}-log`).append(1)
    for await (const record of shop.log(`${name}-log`).group('readers', { from: 'earliest' }).consume()) {
      await record.reject()
      break
    }
    await shop.exchange(`${name}-exchange`, { type: 'direct' })
    await queue.bind(`${name}-exchange`, { route: 'a' })
    await shop.subjects().publish(`${name}/state`, 1, { retain: true })
    await shop.schemas().register(`${name}-value`, { format: 'avro', schema: '"string"' })
    await peer.schedules.add({ queue: `vhost-shop.${name}-queue`, value: 1 }, { delayMs: 600_000 })
  }
}

/** An object's own view comes after the views that need the object. */
function viewsOf(owners) {
  const ofObjects = owners.flatMap((name) => {
    const stored = `vhost-shop.${name}`
    return [
      `dead-letters/${stored}-queue.dead`,
      ...['/jobs?state=failed', '/jobs', '/dead', '/webhook', '/settings', ''].map(
        (part) => `queues/${stored}-queue${part}`,
      ),
      `groups/${stored}-topic/readers`,
      ...['/readers', '/settings', ''].map((part) => `topics/${stored}-topic${part}`),
      ...['/groups/readers', '/settings', ''].map((part) => `logs/${stored}-log${part}`),
      `exchanges/${stored}-exchange`,
      `schemas/shop/${name}-value`,
    ]
  })
  const lists =
    'overview peers links topics queues dead-letters exchanges logs groups subjects schedules webhooks clients'
  return [
    ...lists.split(' '),
    ...[
      'subjects/retained?namespace=shop',
      ...ofObjects,
      'links/site',
      'users',
      'users/bob',
      'settings',
      'namespaces',
      'namespaces/shop',
    ],
  ]
}

const texts = { cron: '0 9 * * *', url: 'http://127.0.0.1:9/hook', confirm: 'shop', subject: 'ann/new' }

/** Fills the required fields that are empty. A new name begins with `ann`. */
function complete(form, [given, name]) {
  for (const field of form.querySelectorAll('[required]'))
    if (field.value === '' && field.tagName !== 'SELECT')
      field.value = given[field.name] ?? (field.type === 'number' ? '1' : name)
  return form.checkValidity()
}

async function pressAll({ use }, user, owners) {
  const peer = await peerOf(use)
  await fill(peer)
  const { address } = use(await startGateway({ peer }))
  const wrong = []
  const page = await visit(await startBrowser(use), `http://${address}`, wrong, { viewport: wide })
  const counts = { accepted: 0, names: 0, changes: 0 }
  const refused = []
  const open = new Set()
  // These two take seconds, and no control waits for them.
  page.on('request', (request) => /\/v1\/(mesh|health)/.test(request.url()) || open.add(request))
  for (const end of ['requestfinished', 'requestfailed']) page.on(end, (request) => open.delete(request))
  page.on('response', (response) => {
    const request = response.request()
    const path = new URL(response.url()).pathname
    if ([401, 403].includes(response.status()) || response.status() === 500)
      refused.push(`${path} ${request.postData()}`)
    if (request.method() === 'POST' && response.ok() && path !== '/v1/may') counts.accepted++
  })
  const settle = async () => {
    for (let quiet = 0; quiet < 3; await page.waitForTimeout(20)) quiet = open.size === 0 ? quiet + 1 : 0
  }
  await signIn(page, user)
  await page.getByRole('heading', { name: 'Overview' }).waitFor()
  // The reload has cut off the requests of the sign-in.
  open.clear()

  const notice = page.locator('.notice')
  const submit = async (form, what) => {
    if (!(await form.evaluate(complete, [texts, `ann${counts.names++}`]))) return
    if ((await notice.textContent()) !== '') await notice.getByRole('button').dispatchEvent('click')
    const { accepted } = counts
    await form.locator('[type=submit]').click()
    await until(
      async () => (await notice.textContent()) !== '' || (await page.locator('main [role=alert]').count()) > 0,
      30_000,
      what,
    )
    if ((await notice.textContent()) === '') return
    counts.changes++
    assert.ok(counts.accepted > accepted, `${what} reports a change that the API has not accepted`)
  }
  const pressed = new Set()
  const pressNext = async (view, deletes) => {
    const controls = page.locator('main :is(button, summary):visible:enabled, main summary')
    const labels = await controls.allTextContents()
    const isNew = (label) => !pressed.has(`${view.split(/\W/)[0]} ${view.includes('other')} ${label}`)
    const at = labels.findIndex(
      (label) => isNew(label) && /^(Delete|Purge)/.test(label) === deletes && !/^\d/.test(label),
    )
    if (at < 0) return false
    const what = `${view.split(/\W/)[0]} ${view.includes('other')} ${labels[at]}`
    pressed.add(what)
    const control = controls.nth(at)
    const own = control.locator('xpath=ancestor::form')
    if (labels[at] === 'Save' || (await own.locator('textarea').count()) > 0) await submit(own, what)
    else await control.click()
    await settle()
    const dialog = page.locator('dialog[open] form')
    if ((await dialog.count()) > 0) await submit(dialog, what)
    if ((await dialog.count()) > 0) await page.keyboard.press('Escape')
    return true
  }
  const views = viewsOf(owners)
  const deleted = views.filter((view) => !/\/(jobs|dead|webhook|settings)/.test(view) && view.includes('/'))
  for (const [deletes, list] of [
    [false, views],
    [true, deleted],
  ])
    for (const view of list)
      do {
        await page.evaluate((hash) => location.assign(hash), `#/${view}`)
        await settle()
      } while (await pressNext(view, deletes))
  assert.equal(refused, [])
  assert.equal(
    wrong.filter((text) => !text.includes('Failed to load resource')),
    [],
  )
  return { peer, pressed: [...pressed], changes: counts.changes }
}

test('no control is refused to an administrator', async (tools) => {
  const { peer, changes } = await pressAll(tools, 'boss', ['ann'])
  assert.ok(changes >= 40, `${changes} changes`)
  assert.equal(await peer.links.list().then((all) => all.filter(({ name }) => name === 'site')), [])
  assert.not.ok((await peer.namespaces.list()).some(({ name }) => name === 'shop'))
})

test('a read-only user is offered no change', async (tools) => {
  const { pressed, changes } = await pressAll(tools, 'viewer', ['ann'])
  assert.equal([pressed.filter((label) => label.endsWith('…')), changes], [[], 0])
})

test('no control is refused to a user of one namespace', async (tools) => {
  const { peer, pressed, changes } = await pressAll(tools, 'ann', ['ann', 'other'])
  assert.ok(changes >= 25, `${changes} changes`)
  assert.equal(
    pressed.filter((label) => /true .*…$/.test(label)),
    [],
  )
  const { queues } = await peer.namespaces.get('shop')
  assert.equal(
    [queues.includes('ann-queue'), queues.includes('other-queue'), queues.some((name) => /^ann\d+$/.test(name))],
    [false, true, true],
  )
})

test.run()
