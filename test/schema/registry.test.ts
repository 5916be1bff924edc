import * as assert from 'uvu/assert'
import { serveSchemaRegistry } from '../../node/schema-registry.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('schema')

test("Confluent's API registers, finds, compares and deletes schemas", async ({ use }) => {
  const { endpoint } = use(await serveSchemaRegistry({ peer: await peerOf(use), listen: '127.0.0.1:0' }))
  const ask = async (method: string, path: string, body?: object) =>
    (await fetch(`${endpoint}/${path}`, { method, body: JSON.stringify(body) })).json()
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

test.run()
