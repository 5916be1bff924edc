/** The permissions that the scopes of a token give. */
import * as assert from 'uvu/assert'
import { role } from '../../../cli/options/argument.ts'
import { NamePattern } from '../../../node/base/wire/name-pattern.ts'
import { TokenUser } from '../../../node/broker/token-user.ts'
import { ScopeFinder } from '../../../node/gateway/token/scopes.ts'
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

test('scopes are found inside lists and maps, and in claims whose names have dots', () => {
  for (const [path, claims, found] of [
    ['a.b.c', { a: [{ b: [{ c: 'mq.1 mq.2' }, { c: ['mq.3', 4] }] }, { b: { c: 'mq.4' } }, null, 'mq.5'] }, '1 2 3 4'],
    ['a', { a: { mq: ['1', 'mq.2'], other: ['3', 'mq.4'] } }, '1 2'],
    ['a.b', { a: [{ b: { mq: '1 2' } }] }, '1 2'],
    ['https://example.org/roles', { 'https://example.org/roles': ['mq.1'] }, '1'],
    ['access.my.app.roles', { access: { 'my.app': { roles: ['mq.1'] }, other: { roles: ['mq.2'] } } }, '1'],
    ['a.b', { a: 'mq.1', b: 'mq.2' }, ''],
  ]) {
    const finder = new ScopeFinder({ issuer: '', audience: 'mq', scopeClaims: [path] })
    assert.is(finder.scopesIn(claims).join(' '), found, path)
  }
})

test('a role gives its scopes only to a token that has its whole name', () => {
  const given = ['admin=tag:administrator', 'cn=Order Desk,ou=eu = mq.read:*/a write:*/a', 'admin=read:*/*']
  const roles = given.reduce((before, text) => role(text, before), undefined)
  const finder = new ScopeFinder({ issuer: '', audience: 'mq', scopeClaims: ['groups'], roles })
  assert.equal(finder.scopesIn({ scope: 'profile admin' }), ['tag:administrator', 'read:*/*'])
  assert.equal(finder.scopesIn({ groups: ['cn=Order Desk,ou=eu'] }), ['read:*/a', 'write:*/a'])
  assert.equal(finder.scopesIn({ groups: ['not admin', 'constructor'], roles: ['admin'] }), [])
  for (const wrong of ['admin', 'admin=', '=read:*/*', 'admin= ']) assert.throws(() => role(wrong), /ROLE=SCOPES/)
})

test.run()
