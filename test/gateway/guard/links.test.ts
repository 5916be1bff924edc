/** Who may change links, and bind subjects to logs. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { ask, everything, start } from './tools.ts'

const test = suite('gateway/guard/links')

test('only an administrator of the cluster changes links, and only the token joins a hub', async ({ use }) => {
  const options = { linkListen: ['/ip4/127.0.0.1/tcp/0'] }
  const { peer, base, post } = await start(use, { ann: everything, tenant: everything }, {}, options)
  await peer.users.add('boss', { password: 'secret', administrator: true })
  await peer.users.add('viewer', { password: 'secret', readOnly: true })
  await peer.tenants.create('acme', { administrators: ['tenant'] })
  const link = { name: 'shop', in: ['queue:orders'] }
  const { invite } = JSON.parse((await post('boss', 'links/invite', link)).text)
  const before = await peer.links.list()
  const wider = { name: 'shop', out: ['subject:#'] }
  const changes = { configure: wider, invite: wider, accept: wider, join: { invite }, delete: { name: 'shop' } }
  for (const user of ['ann', 'tenant', 'viewer']) {
    for (const [verb, body] of Object.entries(changes))
      assert.is((await post(user, `links/${verb}`, body)).status, 403, `${verb} as ${user}`)
    assert.is((await ask(base, user, 'GET /v1/links')).status, user === 'viewer' ? 200 : 403, user)
  }
  assert.equal(await peer.links.list(), before)
  assert.is((await post('boss', 'links/join', { invite })).status, 403)
  for (const verb of ['configure', 'delete'])
    assert.is((await post('boss', `links/${verb}`, changes[verb])).status, 200)
})

test('a binding to a log needs the permissions on both the filter and the log', async ({ use }) => {
  const own = { configure: '^ann-', write: '^ann-', read: '^ann-' }
  const { peer, post } = await start(use, { ann: own, bob: { ...everything, configure: '^$' }, eve: everything })
  for (const path of ['subject/bind-log', 'subject/unbind-log']) {
    for (const [user, filter, log, status] of [
      ['ann', 'theirs', 'ann-log', 403],
      ['ann', 'ann-a/#', 'ann-log', 403],
      ['ann', 'ann-a', 'theirs', 403],
      ['bob', 'a/#', 'theirs', 403],
      ['ann', 'ann-a', 'ann-log', 200],
      ['eve', 'a/#', 'all', 200],
    ])
      assert.is((await post(user, path, { filter, log })).status, status, `${path} ${user} ${filter} ${log}`)
    assert.is((await peer.subjects().logBindings()).length, path === 'subject/bind-log' ? 2 : 0)
  }
})

test.run()
