/** The permissions that the scopes of a token give. */
import * as assert from 'uvu/assert'
import { NamePattern } from '../../../node/base/wire/name-pattern.ts'
import { TokenUser } from '../../../node/broker/token-user.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('scopes')
const userOf = (scopes, claims = {}) =>
  new TokenUser({ subject: 'ann', expiresAt: 1, scopes: scopes.split(' '), claims }, Date)

for (const [scope, allowed, refused] of [
  ['read:*/*', ['a', ''], []],
  ['read:%2F/orders', ['orders'], ['orders2', 'my.orders']],
  ['read:*/a.b*', ['a.b', 'a.bc'], ['axb']],
  ['read:*/ab*ba', ['abba', 'ab-ba'], ['aba']],
  ['read:*/a*b*c', ['abc', 'a-b-b-c'], ['acb', 'ac']],
  ['read:*/sensors%2F*', ['sensors/1'], ['sensors']],
  ['read:*/a%2A', ['a*'], ['ab']],
  ['read:*/%C3%A4', ['ä'], ['a']],
  ['read:*/{team}-{vhost}', ['*-/'], ['red-/']],
  ['read:shop/*', [], ['a']],
  ['write:*/*', [], ['a']],
  ['read:*', [], ['a']],
])
  test(`${scope} covers exactly its names, also as a regular expression`, () => {
    const user = userOf(scope, { team: '*' })
    const pattern = new NamePattern(user.readPattern('/'))
    for (const name of [...allowed, ...refused]) {
      assert.is(user.may('read', '/', name), allowed.includes(name), name)
      assert.is(pattern.matches(name), allowed.includes(name), name)
    }
  })

test('scopes give namespaces, routing keys and roles', () => {
  const user = userOf('write:acme%2Fshop/events/eu.* read:test-*/* tag:management')
  assert.equal(user.namespaces, ['acme/shop'])
  assert.equal(
    ['acme/shop', 'test-1', '/'].map((name) => user.mayEnter(name)),
    [true, true, false],
  )
  assert.equal(
    ['eu.paid', 'us.paid'].map((key) => user.mayRoute('write', 'acme/shop', 'events', key)),
    [true, false],
  )
  assert.is(user.mayRoute('read', 'test-1', 'events', 'any'), undefined)
  assert.equal([user.isAdministrator, userOf('tag:administrator').isAdministrator], [false, true])
})

test.run()
