/** The users of a mesh: through the API, through AMQP and the management API on other peers, and from a RabbitMQ. */

import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'amqplib'
import * as assert from 'uvu/assert'
import { type AmqpServer, serveAmqp, serveRabbitmqApi } from '../../node/amqp.ts'
import { Access } from '../../node/gateway/access.ts'
import { brokerOf } from '../../node/gateway/contract.ts'
import { readDefinitions } from '../../node/gateway/rabbitmq/definitions.ts'
import { Undo } from '../../node/gateway/rabbitmq/undo.ts'
import { planUsers } from '../../node/gateway/rabbitmq/users.ts'
import { connectPeer, type Peer, startGateway } from '../../node/index.ts'
import { refusalOf } from '../gateway/amqp091/endpoint.ts'
import { acquainted, codeOf, eventsOf, meshOf, peerOf } from '../helper/mesh.ts'
import { suite, type TestTools } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

type Use = TestTools['use']

const test = suite('broker')
const listen = '127.0.0.1:0'
const all = { configure: '.*', write: '.*', read: '.*' }
const slow = { deadlineMs: 60_000 }

async function logIn(use: Use, { address }: AmqpServer, credentials: string, vhost = '') {
  const connection = await connect(`amqp://${credentials}@${address}/${vhost}`)
  connection.on('error', () => undefined)
  use(() => connection.close().catch(() => undefined))
  return { closed: new Promise<string>((resolve) => connection.once('close', (error) => resolve(error?.message))) }
}

async function accessOf(use: Use, peer: Peer, users?: Record<string, string>): Promise<Access> {
  const access = await Access.open('Test', { listen, users }, brokerOf(peer, 'amqp'))
  use(() => access.close())
  return access
}

async function known(peer: Peer, ...others: Peer[]): Promise<void> {
  const textOf = async ({ users }: Peer) => JSON.stringify(await users.list())
  for (const other of others)
    await until(async () => (await textOf(other)) === (await textOf(peer)), 10_000, 'the users')
}

test(
  'a user logs in through any peer, and loses its connections on all of them when it is removed',
  async ({ use }) => {
    const [first, ...others] = await meshOf(use, 3)
    const servers = await Promise.all(others.map(async (peer) => use(await serveAmqp({ peer, listen }))))
    const [server] = servers as [AmqpServer]
    const events = eventsOf(others[0])
    await first.users.add('ann', { password: 'wonderland' })
    for (const namespace of ['/', 'shop']) await first.users.setRights('ann', namespace, all)
    await known(first, ...others)
    const connections = await Promise.all(servers.map((each) => logIn(use, each, 'ann:wonderland')))
    const inShop = await logIn(use, server, 'ann:wonderland', 'shop')
    assert.match(await refusalOf(logIn(use, server, 'ann:wrong')), /ACCESS.REFUSED/)
    await refusalOf(logIn(use, server, 'ann:wonderland', 'other'))
    await first.users.clearRights('ann', 'shop')
    assert.match(await inShop.closed, 'has no permissions')
    await first.users.remove('ann')
    for (const { closed } of connections) assert.match(await closed, "CONNECTION_FORCED - user 'ann' is deleted")
    // The port does not open again with the last user gone.
    assert.match(await refusalOf(logIn(use, server, 'ann:wonderland')), /ACCESS.REFUSED/)
    assert.equal(
      events.flatMap((event) => (event.type === 'login-refused' ? [[event.user, event.address, event.reason]] : [])),
      [
        ['ann', '127.0.0.1', 'the password is wrong'],
        [
          'ann',
          '127.0.0.1',
          'the user has no permission in the namespace other. Give one with `grapevine user set-permissions`',
        ],
        ['ann', '127.0.0.1', 'there is no such user'],
      ],
    )
  },
  slow,
)

test('a login follows changes of the rights, and does not pass to a later user of its name', async ({ use }) => {
  const peer = await peerOf(use)
  const { logins } = await accessOf(use, peer)
  const logInWith = (password: string) => logins.logIn({ name: 'ann', password }, '127.0.0.1')
  await peer.users.add('ann', { password: 'one' })
  const login = await logInWith('one')
  assert.ok(login)
  const { user } = login
  const rights = () => [user.mayEnter('a/b'), user.may('read', 'a/b', 'jobs'), user.may('write', 'a/b', 'jobs')]
  assert.equal(rights(), [false, false, false])
  await peer.users.setRights('ann', 'a/b', { read: '^jobs$' })
  assert.equal([...rights(), user.mayEnter('/')], [true, true, false, false])
  await peer.users.setPassword('ann', 'two')
  assert.equal([await logInWith('one'), (await logInWith('two'))?.user, login.isValid()], [undefined, user, true])
  await peer.users.remove('ann')
  await peer.users.add('ann')
  assert.equal(await peer.users.list(), [
    { name: 'ann', administrator: false, hasPassword: false, sqs: false, rights: [] },
  ])
  await peer.users.setRights('ann', 'a/b', all)
  assert.equal([...rights(), login.isValid()], [false, false, false, false])
  assert.equal([await logInWith('two'), await logInWith('')], [undefined, undefined])
})

test('only users who allow it have a secret for SQS, and users of a file may do everything', async ({ use }) => {
  const peer = await peerOf(use)
  const access = await accessOf(use, peer, { root: 'of the file' })
  await peer.users.add('ann', { password: 'hashed' })
  await peer.users.add('bob', { password: 'kept', sqs: true })
  await peer.users.setPassword('bob', 'kept too')
  const names = ['ann', 'bob', 'root']
  assert.equal(
    names.map((name) => access.passwordOf(name)),
    [undefined, 'kept too', 'of the file'],
  )
  assert.equal(
    names.map((name) => access.userOf(name)?.may('read', '/', 'jobs')),
    [undefined, false, true],
  )
  await peer.users.setPassword('bob', 'hashed', { sqs: false })
  assert.is(access.passwordOf('bob'), undefined)
})

test(
  'a user who is taken out of the file loses its connections, and other users keep theirs',
  async ({ use, dir }) => {
    const users = join(dir(), 'users')
    writeFileSync(users, 'ann:one\nbob:two\n', { mode: 0o600 })
    const peer = await peerOf(use)
    const server = use(await serveAmqp({ peer, listen, users }))
    const [ann] = [await logIn(use, server, 'ann:one'), await logIn(use, server, 'bob:two')]
    writeFileSync(users, 'bob:two\n')
    assert.match(await ann.closed, "user 'ann' is deleted")
    assert.equal(
      (await brokerOf(peer, 'amqp').connections.list()).map(({ user }) => user),
      ['bob'],
    )
  },
  slow,
)

test('a connected program manages users, and wrong calls are refused without showing the password', async ({ use }) => {
  const peer = await peerOf(use)
  const { address: api, token } = use(await startGateway({ peer }))
  const { users } = use(await connectPeer({ api, token }))
  await users.add('ann', { password: 'one', administrator: true })
  await users.setPassword('ann', 'two', { sqs: true })
  for (const namespace of ['/', 'shop']) await users.setRights('ann', namespace, { write: '^a' })
  await users.clearRights('ann', 'shop')
  const rights = [{ namespace: '/', configure: '', write: '^a', read: '' }]
  assert.equal(await users.list(), [{ name: 'ann', administrator: true, hasPassword: true, sqs: true, rights }])
  for (const each of [users, peer.users]) {
    const calls = [
      each.add('ann'),
      each.add(''),
      each.add('bob', { sqs: true }),
      each.add('b b', { password: 'one', sqs: true }),
      each.remove('bob'),
      each.setPassword('ann', ''),
      each.setRights('ann', '', all),
      each.setRights('ann', '/', { read: '(a)\\1' }),
    ]
    assert.equal(new Set(await Promise.all(calls.map(codeOf))), new Set(['InvalidOption']))
    assert.not.match(await refusalOf(each.add('bob', { password: 'secret'.repeat(200) })), 'secret')
  }
  await users.remove('ann')
  assert.equal(await peer.users.list(), [])
})

test('users of a RabbitMQ keep their passwords and permissions, and a second import changes nothing', async ({
  use,
}) => {
  const peer = await peerOf(use)
  const { logins } = await accessOf(use, peer)
  const salt = Buffer.from('908dc60a', 'hex')
  const userOf = (name: string, algorithm: string, tags: unknown = []) => ({
    name,
    tags,
    hashing_algorithm: `rabbit_password_hashing_${algorithm}`,
    password_hash: Buffer.concat([salt, createHash(algorithm).update(salt).update('test12').digest()]).toString(
      'base64',
    ),
  })
  await peer.users.add('taken', { password: 'ours' })
  const definitions = readDefinitions({
    users: [
      userOf('guest', 'sha256', 'administrator'),
      userOf('ann', 'sha512'),
      userOf('old', 'md5'),
      userOf('taken', 'sha256'),
      { name: 'plain', password: 'test12', tags: ['monitoring'] },
    ],
    permissions: [
      ...['ann', 'old', 'taken'].map((user) => ({ user, vhost: 'shop', ...all })),
      { user: 'ann', vhost: '/', ...all, read: '(?x)jobs' },
    ],
  })
  for (const before of [1, 4]) {
    const plan = await planUsers(brokerOf(peer, 'amqp'), definitions)
    assert.is((await peer.users.list()).length, before)
    await plan.apply(new Undo())
    assert.equal(plan.counts, { users: 3, permissions: 1 })
    assert.equal(
      plan.skipped.map(({ what, name }) => `${what} ${name}`),
      ['user old', 'user taken', 'permission old', 'permission taken', 'permission ann'],
    )
  }
  const outcomeOf = async (name: string, password = 'test12', address = '::ffff:127.0.0.1') => {
    const login = await logins.logIn({ name, password }, address)
    return login && [login.isAdministrator, login.user.mayEnter('shop')]
  }
  assert.equal(await Promise.all(['guest', 'ann', 'plain', 'taken'].map((name) => outcomeOf(name))), [
    [true, false],
    [false, true],
    [false, false],
    undefined,
  ])
  assert.equal(
    [await outcomeOf('ann', 'wrong'), await outcomeOf('guest', 'test12', 'elsewhere')],
    [undefined, undefined],
  )
})

test(
  'an administrator lists and closes the connections of another peer',
  async ({ use }) => {
    const [here, there] = await meshOf(use, 2)
    await acquainted([here, there])
    await here.users.add('root', { password: 'one', administrator: true })
    await here.users.add('ann', { password: 'two' })
    await here.users.setRights('ann', 'shop', all)
    await known(here, there)
    const server = use(await serveAmqp({ peer: there, listen }))
    const api = use(await serveRabbitmqApi({ peer: here, listen }))
    const ask = (method: string, path: string, credentials = 'root:one') =>
      fetch(`${api.endpoint}/api${path}`, {
        method,
        headers: { authorization: `Basic ${btoa(credentials)}`, 'x-reason': 'tidying' },
      })
    const list = async (path: string) => (await (await ask('GET', path)).json()) as Record<string, string>[]
    // More than one answer of a peer holds.
    const connections = await Promise.all(Array.from({ length: 55 }, () => logIn(use, server, 'ann:two', 'shop')))
    const listed = await list('/vhosts/shop/connections')
    assert.is(new Set(listed.map(({ name }) => name)).size, 55)
    const [{ name = '', user, node, state } = {}] = listed
    assert.equal([user, node, state], ['ann', there.id, 'running'])
    const path = `/connections/${encodeURIComponent(name)}`
    assert.equal([(await ask('DELETE', path, 'ann:two')).status, (await ask('DELETE', path)).status], [401, 204])
    assert.match(await Promise.race(connections.map(({ closed }) => closed)), 'CONNECTION_FORCED - tidying')
    assert.is((await ask('GET', path)).status, 404)
    assert.is((await ask('DELETE', '/connections/username/ann')).status, 204)
    await Promise.all(connections.map(({ closed }) => closed))
    assert.equal(await list('/connections/username/ann'), [])
  },
  slow,
)

test.run()
