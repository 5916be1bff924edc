/** The console has a control for each change that the HTTP API offers, or this file says why not. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { startGateway } from '../../node/gateway/http/server.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway/page routes')

const reasons = {
  'They only read.': 'log/latest queue/stats queue/room queue/job/children schema/by-id schema/check exchanges/export',
  'Consumers and producers call them.':
    'queue/ack queue/settle queue/mark request commit log/append-many subject/publish-many producer/log producer/start producer/append producer/verify producer/end schema/register',
  'Another control does the same.': 'users/set-administrator users/set-read-only users/set-quota',
  "They need the peer's token and give access to the cluster, so they stay on the peer's machine.":
    'link secret/rotate secret/invite backup backup/cluster',
  'They deploy an application, from definitions that are kept in files.':
    'definitions/apply exchanges/import schema/require log/bind log/unbind log/terminate subject/bind subject/unbind subject/bind-log subject/unbind-log tenant/create tenant/configure tenant/delete',
}

test('each POST route of the OpenAPI document has a control, or a reason to have none', async ({ use }) => {
  const { address, token } = use(await startGateway({ peer: await peerOf(use) }))
  const response = await fetch(`http://${address}/v1/openapi.json`, { headers: { authorization: `Bearer ${token}` } })
  const routes = Object.entries((await response.json()).paths).flatMap(([path, { post }]) => (post ? path : []))
  const files = globSync(join(import.meta.dirname, '../../node/gateway/page/*.{ts,tsx}'))
  const source = files.map((file) => readFileSync(file, 'utf8')).join()
  const excused = Object.values(reasons).flatMap((list) => list.split(' ').map((name) => `/v1/${name}`))
  const hasControl = (path) => source.includes(`'${path}'`)
  assert.ok(routes.length > 80)
  assert.equal(
    routes.filter((path) => !hasControl(path) && !excused.includes(path)),
    [],
  )
  assert.equal(
    excused.filter((path) => !routes.includes(path) || hasControl(path)),
    [],
    'these reasons are outdated',
  )
})

test.run()
