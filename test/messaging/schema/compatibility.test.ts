/** The levels of compatibility, the rules of JSON Schema and Protobuf, and references between schemas. */
import * as assert from 'uvu/assert'
import type { SchemaDefinition } from '../../../node/index.ts'
import { peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('schema')
const avro = (...fields: object[]) => ({ format: 'avro', schema: { type: 'record', name: 'R', fields } }) as const
const json = (schema: object) => ({ format: 'json', schema }) as const
const closed = (properties: object, ...required: string[]) =>
  json({ type: 'object', properties, required, additionalProperties: false })
const proto = (fields: string, more = '', syntax = 3) =>
  ({ format: 'protobuf', schema: `syntax = "proto${syntax}"; message M { ${fields} } ${more}` }) as const
const [integer, text] = [{ type: 'integer' }, { type: 'string' }]

test('only a transitive level compares a schema with the versions before the latest', async ({ use }) => {
  const schemas = (await peerOf(use)).schemas()
  const [optional, required] = [avro({ name: 'n', type: 'int', default: 0 }), avro({ name: 'n', type: 'int' })]
  const histories = { adds: [avro(), optional, required], drops: [required, optional, avro()] }
  const refusing = {
    adds: ['backward-transitive', 'full-transitive'],
    drops: ['forward-transitive', 'full-transitive'],
  }
  for (const [subject, [first, second, third]] of Object.entries(histories)) {
    for (const definition of [first, second]) await schemas.register(subject, definition)
    const found = []
    for (const level of ['backward', 'forward', 'full'].flatMap((each) => [each, `${each}-transitive`])) {
      await schemas.setCompatibility(level, subject)
      if ((await schemas.check(subject, third)).length > 0) found.push(level)
    }
    assert.equal(found, refusing[subject])
    assert.match((await refusal(schemas.register(subject, third))).message, /version 1.*field n/)
    await schemas.delete(subject, { version: 1 })
    assert.is((await schemas.register(subject, third)).version, 3)
  }
})

const tree = (value: object) => json({ type: 'object', properties: { value, kids: { items: { $ref: '#' } } } })
const viaRef = (value: object) => json({ properties: { a: { $ref: '#/$defs/a' } }, $defs: { a: value } })
/** A change, the schemas before and after it, and the levels that allow it. */
const changes: [string, SchemaDefinition, SchemaDefinition, string][] = [
  ['an optional property joins a closed object', closed({}), closed({ a: text }), 'backward'],
  ['a required property joins a closed object', closed({}), closed({ a: text }, 'a'), ''],
  [
    'a property joins an open object',
    json({ type: 'object' }),
    json({ type: 'object', properties: { a: text } }),
    'forward',
  ],
  ['a property becomes required', closed({ a: text }), closed({ a: text }, 'a'), 'forward'],
  ['an integer becomes a number', json(integer), json({ type: 'number' }), 'backward'],
  ['an integer becomes a string', closed({ a: integer }), closed({ a: text }), ''],
  ['a maximum grows', json({ ...integer, maximum: 1 }), json({ ...integer, maximum: 2 }), 'backward'],
  ['a pattern is added', json(text), json({ ...text, pattern: '^a' }), 'forward'],
  ['an enum grows', json({ enum: ['a'] }), json({ enum: ['a', 'b'] }), 'backward'],
  ['a type joins a oneOf', json(text), json({ oneOf: [{ type: 'null' }, text] }), 'backward'],
  ['a description is added', json(text), json({ ...text, description: 'a name' }), 'backward forward'],
  ['the items of an array widen', json({ items: integer }), json({ items: { type: 'number' } }), 'backward'],
  ['a recursive type widens', tree(integer), tree({ type: 'number' }), 'backward'],
  ['a definition changes', viaRef(integer), viaRef(text), ''],
  ['a field is added', proto('int32 a = 1;'), proto('int32 a = 1; string b = 2;'), 'backward forward'],
  ['a field is renamed and widened', proto('int32 a = 1;'), proto('int64 b = 1;'), 'backward forward'],
  ['a field changes its encoding', proto('int32 a = 1;'), proto('sint32 a = 1;'), ''],
  ['a number becomes repeated', proto('int32 a = 1;'), proto('repeated int32 a = 1;'), 'backward'],
  ['an optional number becomes repeated', proto('optional int32 a = 1;'), proto('repeated int32 a = 1;'), ''],
  [
    'a oneof is renamed and shrinks',
    proto('oneof o { int32 a = 1; bool b = 2; }'),
    proto('oneof p { int32 a = 1; }'),
    'forward',
  ],
  ['a message is added', proto(''), proto('', 'message N {}'), 'backward'],
  ['a required field is added', proto('', '', 2), proto('required int32 a = 1;', '', 2), ''],
  [
    'two fields join a oneof',
    proto('int32 a = 1; int32 b = 2;'),
    proto('oneof o { int32 a = 1; int32 b = 2; }'),
    'forward',
  ],
  ['a oneof grows', proto('oneof o { int32 a = 1; }'), proto('oneof o { int32 a = 1; bool b = 2; }'), 'backward'],
  ['the values of a map change', proto('map<string, int32> a = 1;'), proto('map<string, string> a = 1;'), ''],
  ['the format changes', proto(''), json({}), ''],
]

test('changes to JSON Schemas and Protobuf files are allowed in the directions in which they are safe', async ({
  use,
}) => {
  const schemas = (await peerOf(use)).schemas()
  for (const [change, before] of changes) await schemas.register(change, before)
  const allowed = new Map<string, string[]>(changes.map(([change]) => [change, []]))
  for (const level of ['backward', 'forward'] as const) {
    await schemas.setCompatibility(level)
    for (const [change, , after] of changes)
      if ((await schemas.check(change, after)).length === 0) allowed.get(change).push(level)
  }
  assert.equal(
    [...allowed].map(([change, levels]) => `${change}: ${levels.join(' ')}`),
    changes.map(([change, , , levels]) => `${change}: ${levels}`),
  )
})

const money = (type: string) => ({ type: 'record', name: 'shop.Money', fields: [{ name: 'cents', type }] })
const referring = {
  avro: {
    name: 'shop.Money',
    parts: [money('int'), money('string')],
    whole: avro({ name: 'price', type: 'shop.Money' }),
  },
  json: {
    name: 'money.json',
    parts: [{ properties: { cents: integer } }, { properties: { cents: text } }],
    whole: json({ properties: { price: { $ref: 'money.json' } } }),
  },
  protobuf: {
    name: 'money.proto',
    parts: ['int32', 'string'].map((type) => `syntax = "proto3"; package shop; message Money { ${type} cents = 1; }`),
    whole: {
      format: 'protobuf',
      schema: 'syntax = "proto3"; import "money.proto"; message M { shop.Money price = 1; }',
    },
  },
} as const

for (const [format, { name, parts, whole }] of Object.entries(referring))
  test(`a schema of the format ${format} refers to another, which then cannot be deleted`, async ({ use }) => {
    const peer = await peerOf(use)
    const schemas = peer.schemas()
    const using = (version: number) => ({ ...whole, references: [{ name, subject: 'money', version }] })
    for (const early of [whole, using(1)])
      assert.is((await refusal(schemas.register('orders-value', early))).code, 'InvalidSchema')
    await schemas.setCompatibility('none', 'money')
    for (const schema of parts) await schemas.register('money', { format, schema })
    await schemas.register('orders-value', using(1))
    assert.match((await schemas.check('orders-value', using(2))).join(), 'cents')
    await schemas.setRequired('orders', true)
    await peer.topic('orders').publish({ price: { cents: 1 } })
    assert.is((await refusal(peer.topic('orders').publish({ price: { cents: 'one' } }))).data.field, 'price.cents')
    assert.is((await refusal(schemas.delete('money'))).data.reason, 'referenced')
    assert.equal(await schemas.delete('money', { version: 2 }), [2])
  })

test('an imported Protobuf message may move to another package, but must keep its encoding', async ({ use }) => {
  const schemas = (await peerOf(use)).schemas()
  const from = async (name: string, type: string) => {
    await schemas.register(name, {
      format: 'protobuf',
      schema: `syntax = "proto3"; package ${name}; message N { ${type} a = 1; }`,
    })
    return {
      ...proto(`map<string, ${name}.N> n = 1;`, 'import "n.proto";'),
      references: [{ name: 'n.proto', subject: name, version: 1 }],
    }
  }
  await schemas.register('m', await from('a', 'int32'))
  assert.equal(await schemas.check('m', await from('b', 'int64')), [])
  assert.match((await schemas.check('m', await from('c', 'string'))).join(), 'written as int32 but read as string')
})

test("Avro schemas may have the names that Apache Avro's Java library accepts", async ({ use }) => {
  const schemas = (await peerOf(use)).schemas()
  const fields = [
    { name: 'größe', type: { type: 'enum', name: 'Größe', symbols: ['groß'], default: 'groß' }, order: 'IGNORE' },
    { name: 'a__u41_', type: ['null', 'my-server.10.Outer$.Größe'], aliases: ['old-name'] },
    { name: 'rate', type: 'double', default: 'NaN' },
  ]
  const schema = { type: 'record', name: 'R', namespace: 'my-server.10.Outer$', fields }
  await schemas.register('a-value', { format: 'avro', schema })
  const value = Buffer.concat([Buffer.of(0, 0, 0, 0, 1, 0, 2, 0), Buffer.alloc(8)])
  assert.equal(await schemas.decode('a', [{ value }]), ['{"größe":"groß","a__u41_":"groß","rate":0}'])
  for (const field of [
    { name: 'a-b', type: 'int' },
    { name: '1a', type: 'int' },
    { name: 'a', type: 'Missing' },
    { name: 'a' },
    7,
  ])
    assert.is((await refusal(schemas.register('b-value', avro(field)))).code, 'InvalidSchema')
})

test.run()
