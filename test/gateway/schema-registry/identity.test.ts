/** Which schemas are the same, and what happens to their metadata and rules. */
import * as assert from 'uvu/assert'
import { Catalog } from '../../../node/messaging/schema/catalog.ts'
import { Compiler } from '../../../node/messaging/schema/compiler.ts'
import { Identity } from '../../../node/messaging/schema/identity.ts'
import { fileOf } from '../../../node/messaging/schema/protobuf/files.ts'
import { ProtobufSchema } from '../../../node/messaging/schema/protobuf/protobuf.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { registryOf } from './registry.ts'

const test = suite('gateway')
const proto = (body, more = '') => ({
  schemaType: 'PROTOBUF',
  schema: `syntax = "proto3"; ${more} message M { ${body} }`,
})
const json = (schema) => ({ schemaType: 'JSON', schema })
const avro = (field, more) => ({
  schema: JSON.stringify({ type: 'record', name: 'a.R', ...more, fields: [{ name: 'f', type: 'int', ...field }] }),
})
const tagged = (tag) => proto(`string a = 1 [(confluent.field_meta).tags = "${tag}"];`)
const fixed = (more) => avro({ type: { type: 'fixed', name: 'F', size: 1, ...more } })

/** Two schemas, and whether they are the same `always`, only when `normalized`, or `never`. */
const pairs = [
  ['always', proto('int32 a = 1;'), proto('// A comment.\n int32   a=1;')],
  ['always', tagged('A'), proto('string a = 1 [(confluent.field_meta) = { tags: ["A"] }];')],
  ['normalized', proto('int32 a = 1; bool b = 2;'), proto('bool b = 2; int32 a = 1;')],
  ['normalized', proto('M m = 1;'), proto('.M m = 1;')],
  [
    'normalized',
    proto('', 'option go_package = "a"; option java_package = "b";'),
    proto('', 'option java_package = "b"; option go_package = "a";'),
  ],
  ['never', tagged('A'), tagged('B')],
  ['never', proto('reserved 2;'), proto('reserved 3;')],
  ['never', proto('int32 a = 1;'), proto('optional int32 a = 1;')],
  ['never', proto('int32 a = 1;'), proto('int32 a = 1 [json_name = "b"];')],
  ['never', proto('enum E { A = 0; }'), proto('enum E { A = 0; B = 1; }')],
  ['never', proto('', 'option (custom) = 1;'), proto('', 'option (custom) = 2;')],
  [
    'never',
    proto('', 'service S { rpc A (M) returns (M); }'),
    proto('', 'service S { rpc A (M) returns (stream M); }'),
  ],
  ['always', json('{"type":"string"}'), json('{ "type": "string" }\n')],
  ['normalized', json('{"title":"a","type":"null"}'), json('{"type":"null","title":"a"}')],
  ['never', json('{"const":9007199254740992}'), json('{"const":9007199254740993}')],
  ['always', avro({}), avro({ type: { type: 'int' }, order: 'ascending' }, { name: 'R', namespace: 'a' })],
  ['always', fixed({}), fixed({ namespace: 'a' })],
  ['normalized', avro({ x: 1, y: 2 }), avro({ y: 2, x: 1 })],
  ['never', fixed({}), fixed({ namespace: '' })],
  ['never', avro({}), avro({ doc: 'a' })],
  ['never', avro({}), avro({ 'confluent:tags': ['A'] })],
  ['never', avro({}), { ...avro({}), metadata: { properties: { a: 'b' } } }],
  ['always', avro({}), { ...avro({}), metadata: { tags: {} }, ruleSet: { domainRules: null } }],
]

test('two schemas share an id if Confluent takes them for the same', async ({ use }) => {
  const ask = await registryOf(use, await peerOf(use))
  for (const [at, [expected, one, other]] of pairs.entries()) {
    const idOf = async (subject, body, query = '') =>
      (await ask('POST', `subjects/${at}${subject}/versions${query}`, body)).id
    const [first, normal, exact] = [
      await idOf('a', one),
      await idOf('b', other, '?normalize=true'),
      await idOf('c', other),
    ]
    assert.ok(first && normal && exact, other.schema)
    assert.is(first === exact ? 'always' : first === normal ? 'normalized' : 'never', expected, other.schema)
  }
})

test('a Protobuf file keeps its tags as a descriptor, and that descriptor is the same schema', async ({ use }) => {
  const ask = await registryOf(use, await peerOf(use))
  const file = proto(
    'string a = 1 [(confluent.field_meta).tags = "PII"]; map<string, M> b = 2; optional bool c = 3; reserved 9;',
  )
  const { id, schema } = await ask('POST', 'subjects/a/versions?format=serialized', file)
  assert.equal(fileOf(schema).messageType[0].field[0].options, { meta: { tags: ['PII'] } })
  assert.is((await ask('POST', 'subjects/a?normalize=true', { ...file, schema })).id, id)
})

test('a schema that came as a descriptor is returned as text', async ({ use }) => {
  const ask = await registryOf(use, await peerOf(use))
  const text = `syntax = "proto3";
package a;

message M {
  reserved 7 to 9;
  optional string a = 1 [(confluent.field_meta) = { tags: ["PII"] }];
  map<string, .a.M> b = 2;
  oneof o {
    .a.E c = 3 [json_name = "d"];
  }
}
enum E {
  X = 0;
}
`
  await ask('POST', 'subjects/a/versions', { schemaType: 'PROTOBUF', schema: ProtobufSchema.of(text).serialized() })
  assert.is((await ask('GET', 'schemas/ids/1')).schema, text)
  assert.is((await ask('POST', 'subjects/a', { schemaType: 'PROTOBUF', schema: text })).id, 1)
})

test('JSON comes back without white space, and a normalized Protobuf file in its normal order', async ({ use }) => {
  const ask = await registryOf(use, await peerOf(use))
  const textOf = async (subject, body) =>
    (await ask('POST', `subjects/${subject}/versions?normalize=true`, body)).schema
  assert.is(
    await textOf('a', json('{ "enum": ["a \\" b", 9007199254740993] }')),
    '{"enum":["a \\" b",9007199254740993]}',
  )
  assert.is(
    await textOf('b', proto('M b = 2; bool a = 1;')),
    'syntax = "proto3";\n\nmessage M {\n  bool a = 1;\n  .M b = 2;\n}\n',
  )
  const custom = proto('', 'option (custom) = NAME;')
  assert.is(await textOf('c', custom), custom.schema)
})

test('the default of an Avro field is checked only with normalize', async ({ use }) => {
  const [ask, body] = [await registryOf(use, await peerOf(use)), avro({ default: 'none' })]
  assert.is((await ask('POST', 'subjects/a/versions?normalize=true', body)).error_code, 42201)
  assert.is((await ask('POST', 'subjects/a/versions', body)).id, 1)
})

test('a version of an earlier release is found in any spelling, but not with other tags', async () => {
  const [compiler, catalog] = [new Compiler(), new Catalog()]
  const sourceOf = ({ schema }) => ({ format: 'protobuf', schema, references: [] })
  const candidateOf = (body) => compiler.candidate(sourceOf(body), catalog)
  // The print that earlier releases store for this file.
  const print = 'f194ae7f7558446f3c44de8ec85ec71abce00ba50898123986b136f09cab513b'
  catalog.apply({
    type: 'add',
    subject: 'a',
    version: 1,
    id: 1,
    time: 0,
    schema: { ...sourceOf(proto('M a = 1;')), print },
  })
  const idOf = async (body) =>
    (await new Identity(compiler, await candidateOf(body), catalog, true).among(catalog.schemas(), {}))?.id
  assert.equal(
    [await idOf(proto('.M a = 1;')), await idOf(proto('M a = 1 [(confluent.field_meta).tags = "A"];'))],
    [1, undefined],
  )
})

test('metadata and rules come back with their schema, and pass on to the next version', async ({ use }) => {
  const peer = await peerOf(use)
  const ask = await registryOf(use, peer)
  const add = (body) => ask('POST', 'subjects/a/versions', body)
  const rule = { name: 'hide', type: 'ENCRYPT', tags: ['PII'], params: { 'encrypt.kek.name': 'k' } }
  const metadata = { tags: { 'R.f': ['PII'] } }
  const ruleSet = { domainRules: [{ ...rule, kind: 'TRANSFORM', mode: 'WRITEREAD', disabled: false }] }
  const first = await add({ schema: '"int"', metadata, ruleSet: { domainRules: [rule] } })
  const second = await add({ schema: '"long"' })
  for (const found of [first, second, await ask('GET', 'schemas/ids/1'), await peer.schemas().get('a')])
    assert.equal([found.metadata, found.ruleSet], [metadata, ruleSet])
  assert.equal([await add({ schema: '"long"' }), await ask('POST', 'subjects/a', { schema: '"int"' })], [second, first])
  const third = await add({ ruleSet: {}, version: 3 })
  assert.equal(
    [third.schema, third.ruleSet, third.metadata],
    ['"long"', undefined, { ...metadata, properties: { 'confluent:version': '3' } }],
  )
  assert.equal(await add({ schema: '"long"' }), third)
  for (const domainRules of [[rule, rule], [{ ...rule, mode: 'UPGRADE' }], [{ name: 'a' }], [{ ...rule, name: '1' }]])
    assert.is((await add({ schema: '"long"', ruleSet: { domainRules } })).error_code, 42210)
})

test.run()
