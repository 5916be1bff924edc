import * as assert from 'uvu/assert'
import { serveSchemaRegistry } from '../../../node/schema-registry.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('schema')
const clientOf =
  (endpoint: string, headers = {}) =>
  async (method: string, path: string, body?: object) =>
    (await fetch(`${endpoint}/${path}`, { method, headers, body: JSON.stringify(body) })).json()

test("Confluent's API registers, finds, compares and deletes schemas", async ({ use }) => {
  const { endpoint } = use(await serveSchemaRegistry({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
  const ask = clientOf(endpoint)
  const [int, text] = [{ schema: '"int"' }, { schema: '"string"' }]
  assert.is((await ask('POST', 'subjects/a-value/versions', int)).id, 1)
  assert.is((await ask('POST', 'subjects/a-value', int)).version, 1)
  assert.is((await ask('GET', 'schemas/ids/1')).schema, int.schema)
  assert.is((await ask('POST', 'compatibility/subjects/a-value/versions/latest', text)).is_compatible, false)
  assert.is((await ask('POST', 'subjects/a-value/versions', text)).error_code, 409)
  await ask('PUT', 'config/a-value', { compatibility: 'NONE' })
  assert.is((await ask('POST', 'subjects/a-value/versions', text)).version, 2)
  assert.equal(await ask('DELETE', 'subjects/a-value'), [1, 2])
  assert.is((await ask('GET', 'subjects/a-value/versions')).error_code, 40401)
})

test('schemas keep their numbers when they are imported, and the mode READONLY refuses changes', async ({ use }) => {
  const { endpoint } = use(await serveSchemaRegistry({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
  const ask = clientOf(endpoint)
  const old = { schema: '"int"', id: 100_007, version: 3 }
  assert.is((await ask('POST', 'subjects/a-value/versions', old)).error_code, 42205)
  assert.equal(await ask('PUT', 'mode', { mode: 'IMPORT' }), { mode: 'IMPORT' })
  assert.is((await ask('POST', 'subjects/a-value/versions', old)).id, 100_007)
  assert.is((await ask('POST', 'subjects/b-value/versions', { ...old, schema: '"long"' })).error_code, 42205)
  await ask('PUT', 'mode', { mode: 'READWRITE' })
  const { id, version } = await ask('POST', 'subjects/a-value/versions', { schema: '"long"', id: 0, version: -1 })
  assert.equal([id, version], [100_008, 4])
  assert.is(await ask('GET', 'subjects/a-value/versions/3/schema'), 'int')
  assert.is(await ask('GET', 'schemas/ids/100008/schema'), 'long')
  assert.is((await ask('GET', 'schemas')).length, 2)
  await ask('PUT', 'mode/last-value', { mode: 'IMPORT' })
  assert.is((await ask('POST', 'subjects/last-value/versions', { schema: '"null"', id: 2 ** 31 - 1 })).id, 2 ** 31 - 1)
  assert.match((await ask('POST', 'subjects/next-value/versions', { schema: '"float"' })).message, 'the highest id')
  await ask('PUT', 'mode/a-value', { mode: 'READONLY' })
  assert.is((await ask('DELETE', 'subjects/a-value')).error_code, 42205)
  assert.equal(await ask('DELETE', 'mode/a-value'), { mode: 'READONLY' })
  assert.equal(await ask('GET', 'mode/a-value?defaultToGlobal=true'), { mode: 'READWRITE' })
})

test('bad requests get the errors of the API', async ({ use }) => {
  const { endpoint } = use(await serveSchemaRegistry({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
  const ask = clientOf(endpoint)
  const cases = [
    ['POST', 'subjects/a/versions', { schema: '{' }, 42201],
    ['POST', 'subjects/a/versions', { schema: 'x', schemaType: 'XML' }, 42201],
    ['POST', 'subjects/a/versions', undefined, 42201],
    ['GET', 'subjects/a/versions/first', undefined, 42202],
    ['GET', 'subjects/%zz/versions', undefined, 400],
    ['GET', 'schemas/ids/one', undefined, 404],
    ['GET', 'schemas/ids/1', undefined, 40403],
    ['PUT', 'config', { compatibility: 'SOME' }, 42203],
    ['PUT', 'mode', { mode: 'SOME' }, 42204],
    ['GET', 'exporters', undefined, 404],
  ] as const
  for (const [method, path, body, code] of cases) assert.is((await ask(method, path, body)).error_code, code, path)
})

test('a user logs in, sees only its own namespace, and needs permissions on the name', async ({ use }) => {
  const peer = await peerOf(use)
  const users = { ann: ['shop', '^orders$', '^orders$'], bob: ['shop', '', '^orders$'], eve: ['other', '.*', '.*'] }
  for (const [name, [namespace, write, read]] of Object.entries(users)) {
    await peer.users.add(name, { password: `password of ${name}` })
    await peer.users.setRights(name, namespace, { configure: '', write, read })
  }
  const { endpoint } = use(await serveSchemaRegistry({ peer, listen: '127.0.0.1:0' }))
  const login = (name: string, password = `password of ${name}`) =>
    clientOf(endpoint, { authorization: `Basic ${btoa(`${name}:${password}`)}` })
  const [ann, bob, eve, int] = [login('ann'), login('bob'), login('eve'), { schema: '"int"' }]
  for (const ask of [clientOf(endpoint), login('ann', 'wrong')])
    assert.is((await ask('GET', 'subjects')).error_code, 401)
  const hidden = await peer.schemas({ namespace: 'shop' }).register('wages-value', { format: 'avro', schema: '"long"' })
  const { id } = await ann('POST', 'subjects/orders-value/versions', int)
  assert.is((await peer.schemas({ namespace: 'shop' }).get('orders-value')).id, id)
  assert.equal([await bob('GET', 'subjects'), await eve('GET', 'subjects')], [['orders-value'], []])
  assert.is((await bob('GET', `schemas/ids/${id}`)).schema, int.schema)
  assert.is((await bob('GET', `schemas/ids/${hidden.id}`)).error_code, 40403)
  assert.is((await eve('GET', `schemas/ids/${id}`)).error_code, 40403)
  const forbidden = [
    bob('POST', 'subjects/orders-key/versions', int),
    bob('GET', 'subjects/wages-value/versions'),
    ann('DELETE', 'subjects/orders-value'),
    ann('PUT', 'config', { compatibility: 'NONE' }),
    ann('PUT', 'mode/orders-value', { mode: 'IMPORT' }),
  ]
  await peer.users.add('root', { password: 'password of root' })
  await peer.users.setRights('root', 'shop', { configure: '^orders$', write: '', read: '' })
  const root = login('root')
  const references = [{ name: 'a', subject: 'orders-value', version: 1 }]
  await peer.schemas({ namespace: 'shop' }).register('secret-value', { format: 'avro', schema: '"int"', references })
  assert.match(
    (await root('DELETE', 'subjects/orders-value')).message,
    /^One or more references exist .*=orders-value,version=1}.$/,
  )
  assert.is((await root('PUT', 'config/orders-key', { alias: 'wages-value' })).alias, 'wages-value')
  forbidden.push(
    ann('GET', 'subjects/orders-key/versions'),
    ann('POST', 'subjects/orders-key/versions', int),
    root('DELETE', 'subjects/orders-key'),
    root('POST', 'subjects/orders-value/versions', int),
    root('PUT', 'config', { normalize: true }),
  )
  for (const { error_code: code } of await Promise.all(forbidden)) assert.is(code, 40301)
})

test("deleted schemas, pages and missing settings get Confluent's answers", async ({ use }) => {
  const { endpoint } = use(await serveSchemaRegistry({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
  const ask = clientOf(endpoint)
  for (const subject of ['live', 'gone'])
    for (const schema of ['"int"', '"long"']) await ask('POST', `subjects/${subject}/versions`, { schema })
  const table = [
    ['DELETE', 'subjects/gone', [1, 2]],
    ['DELETE', 'subjects/live/versions/1', 1],
    ['GET', 'subjects?deletedOnly=true', ['gone']],
    ['GET', 'subjects?subjectPrefix=:*:', ['live']],
    ['PUT', 'config/live', { normalize: true }, { normalize: true }],
    ['GET', 'subjects?deleted=true&limit=1', ['gone']],
    ['GET', 'subjects?deleted=true&offset=1&limit=-1', ['live']],
    ['GET', 'subjects/live/versions?deletedOnly=true&deleted=true', [1]],
    ['GET', 'subjects/gone/versions?deletedOnly=true', [1, 2]],
    ['DELETE', 'subjects/gone', 40404],
    ['DELETE', 'subjects/unknown', 40401],
    ['DELETE', 'subjects/live/versions/1', 40406],
    ['DELETE', 'subjects/live/versions/9', 40402],
    ['GET', 'mode/live', 40409],
    ['DELETE', 'config/unknown', 40401],
    ['DELETE', 'mode/live', 40401],
    ['PUT', 'config/live', { normalize: true, compatibility: 'FULL' }, { compatibility: 'full' }],
    ['GET', 'config/live', { normalize: true, compatibilityLevel: 'FULL' }],
    ['PUT', 'mode/live', { mode: 'READONLY' }, { mode: 'readonly' }],
  ]
  for (const [method, path, right, body] of table) {
    const answer = await ask(method, path, body)
    assert.equal(answer.error_code ?? answer, right, `${method} ${path}`)
  }
})

test.run()
