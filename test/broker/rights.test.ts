/** What a scope refuses a user. */
import * as assert from 'uvu/assert'
import { on, withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, refusalOf } from './client.ts'

const test = suite('rights')

/** May do everything with names that begin with `mine`, in the namespaces `/` and `shop`. */
const user = {
  name: 'ann',
  mayEnter: (namespace) => namespace !== 'secret',
  may: (_right, _namespace, name) => name.startsWith('mine'),
}

test('each action needs its right on each name that it touches', () =>
  withMesh(1, async ({ hosts: [host] }) => {
    const [owner, ann] = [clientOf(host), clientOf(host, { user })]
    for (const [client, name] of [
      [owner, 'other'],
      [ann, 'mine'],
    ]) {
      await client.declare(name, 'durable')
      await client.exchange(name, 'fanout')
    }
    const { exchanges } = ann.scope
    const calls = {
      declare: () => ann.declare('new', 'temporary'),
      'dead-letter exchange': () => ann.declare('mine2', 'durable', { deadLetter: { exchange: 'other' } }),
      'dead-letter queue': () => ann.declare('mine2', 'durable', { deadLetter: { route: 'other' } }),
      send: () => ann.send('other', ['x']),
      'send a copy': () => ann.send('', ['x'], { routes: ['mine', 'other'] }),
      publish: () => ann.send('', ['x'], { exchange: 'other' }),
      take: () => ann.takeAll('other'),
      consume: () => ann.consume('other'),
      purge: () => ann.withQueue('other', (queue) => queue.purge()),
      delete: () => ann.withQueue('other', (queue) => queue.delete()),
      'bind from': () => ann.bind('mine', 'other'),
      'bind to': () => ann.bind('other', 'mine'),
      'link from': () => ann.call(() => exchanges.link('bind', 'mine', 'other', {})),
      'link to': () => ann.call(() => exchanges.link('bind', 'other', 'mine', {})),
      alternate: () => ann.call(() => exchanges.declare('mine2', { type: 'fanout', alternate: 'other' }, {})),
      'delete exchange': () => ann.call(() => exchanges.delete('other', { ifUnused: false })),
    }
    for (const [name, call] of Object.entries(calls)) assert.is(await refusalOf(call()), 'forbidden', name)
    assert.equal(await ann.send('mine', ['x']), ['stored'])
  }))

test('no name reaches another namespace or a topic of the core', () =>
  withMesh(1, async ({ hosts: [host], world }) => {
    assert.throws(() => clientOf(host, { user, namespace: 'secret' }), /forbidden/)
    const secret = clientOf(host, { namespace: 'secret' })
    await secret.declare('plans', 'durable')
    await secret.exchange('plans', 'fanout')
    await secret.bind('plans', 'plans')
    const stored = (await on(host, (peer) => peer.queues()))[0].name
    for (const namespace of ['/', 'shop']) {
      const client = clientOf(host, { namespace })
      for (const name of ['plans', stored, `$groups.${stored}._queue`]) {
        assert.not(await client.exists(name), name)
        assert.equal(await client.send(name, ['x']), ['unroutable'])
        assert.is(await refusalOf(client.send('', ['x'], { exchange: name })), 'not-found')
      }
      await client.declare('leak', 'temporary', { expiresMs: 1, deadLetter: { route: stored } })
      await client.send('leak', ['x'])
      assert.equal(await client.call(() => client.scope.queues.names()), [])
    }
    await world.sleep(1_000)
    assert.is((await secret.counts('plans')).ready, 0)
  }))

test('a take and a browser deliver nothing if the permission ends while they wait', () =>
  withMesh(1, async ({ hosts: [host] }) => {
    let isPermitted = true
    const ann = clientOf(host, { user: { ...user, may: () => isPermitted } })
    await ann.declare('jobs', 'durable')
    await ann.send('jobs', ['x'])
    for (const read of [(queue) => queue.take(), (queue) => Array.fromAsync(queue.browse())]) {
      const revoked = ann.withQueue('jobs', (queue) => {
        const reading = read(queue)
        isPermitted = false
        return reading
      })
      assert.is(await refusalOf(revoked), 'forbidden')
      isPermitted = true
    }
    assert.is((await ann.takeAll('jobs')).length, 1)
  }))

test.run()
