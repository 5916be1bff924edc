/** The administrators and quotas of tenants, on three simulated peers. */
import * as assert from 'uvu/assert'
import { on, withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'
import { clientOf, refusalOf } from './client.ts'

const test = suite('tenants')

test('an administrator reaches only its own tenant, and the quotas leave other tenants alone', () =>
  withMesh(3, async ({ hosts: [a, b], until }) => {
    await on(a, async ({ users, tenants }) => {
      await users.add('alice')
      await users.add('bob')
      await tenants.create('acme', { administrators: ['alice'], maxStorageBytes: 1, maxBytesPerSecond: 1_000 })
      await tenants.create('zeta', { administrators: ['bob'] })
    })
    const { broker } = b.peer
    await until(() => broker.tenancy.administers('bob', 'zeta/x'))
    const [alice, bob] = ['alice', 'bob'].map((name) => broker.users.accounts.find(name))
    for (const namespace of ['zeta/x', 'acme', 'acme2/x', '/']) assert.throws(() => broker.enter(alice, namespace))
    const [acme, zeta] = [
      clientOf(b, { user: alice, namespace: 'acme/x' }),
      clientOf(b, { user: bob, namespace: 'zeta/x' }),
    ]
    for (const client of [acme, zeta]) {
      await client.declare('q', 'durable')
      assert.equal(await client.send('q', ['first']), ['stored'])
    }
    await until(async () => (await refusalOf(acme.send('q', ['more']))) === 'quota')
    assert.equal(await zeta.send('q', ['more']), ['stored'])
    const waits = on(b, () =>
      ['acme/x', 'acme/y', 'zeta/x'].map((each) => Math.round(broker.usage.charge(each, 2_000))),
    )
    assert.equal(waits, [1_000, 3_000, 0])
    await on(a, ({ users }) => users.remove('alice'))
    assert.equal((await on(a, ({ tenants }) => tenants.get('acme'))).administrators, [])
  }))

test.run()
