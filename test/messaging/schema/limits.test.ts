/** Each limit of schemas, just below and just above, and the choice about values in JSON. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { Catalog } from '../../../node/messaging/schema/catalog.ts'
import { Budget } from '../../../node/messaging/schema/compiled.ts'
import { Compiler } from '../../../node/messaging/schema/compiler.ts'
import { Registration } from '../../../node/messaging/schema/registration.ts'
import { registryOf } from '../../gateway/schema-registry/registry.ts'
import { acquainted, codeOf, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('schema')
const varint = (value) => (value < 128 ? [value] : [(value & 127) | 128, ...varint(value >> 7)])
const nestedJson = (levels) => Buffer.from(`${'{"a":'.repeat(levels - 1)}{"a":null}${'}'.repeat(levels - 1)}`)
const nestedMessage = (levels) => {
  const inner = levels === 1 ? undefined : nestedMessage(levels - 1)
  return inner ? Buffer.of(10, ...varint(inner.length), ...inner) : Buffer.of()
}
const formats = {
  avro: {
    schema: (name = 'R') => JSON.stringify({ type: 'record', name, fields: [{ name: 'a', type: ['null', name] }] }),
    nested: (levels) => Buffer.alloc(levels, 2).fill(0, levels - 1),
  },
  json: { schema: (title = 'R') => JSON.stringify({ title, properties: { a: { $ref: '#' } } }), nested: nestedJson },
  protobuf: { schema: (name = 'R') => `syntax = "proto3"; message ${name} { ${name} a = 1; }`, nested: nestedMessage },
}
const around = async (limit, act) => [await act(limit), await act(limit + 1)]
const [invalid, violation] = [
  ['none', 'InvalidSchema'],
  ['none', 'SchemaViolation'],
]

function catalogOf(format, schemas) {
  const catalog = new Catalog()
  for (const [at, schema] of schemas.entries())
    catalog.apply({
      type: 'add',
      subject: `s${at}`,
      version: 1,
      id: at + 1,
      time: 0,
      schema: { format, references: [], print: `${at}`, ...schema },
    })
  return catalog
}
const referenceTo = (at) => ({ name: `R${at}`, subject: `s${at}`, version: 1 })

for (const [format, { schema, nested }] of Object.entries(formats)) {
  const compile = (source, catalog = new Catalog()) =>
    new Compiler().candidate({ format, references: [], ...source }, catalog)

  test(`${format}: the size of a schema, the depth of a value and the versions that are tried`, async ({ use }) => {
    const peer = await peerOf(use)
    const [schemas, ask] = [peer.schemas(), await registryOf(use, peer)]
    const body = (bytes) => ({ schemaType: format.toUpperCase(), schema: schema().padEnd(bytes, '\n') })
    const register = async (bytes) => (await ask('POST', 'subjects/a-value/versions', body(bytes))).error_code
    assert.equal(await around(limits.schemaBytesMax, register), [undefined, 42201])
    await schemas.setRequired('a', true)
    const publish = (value) => codeOf(peer.topic('a', { codec: 'bytes' }).publish(value))
    for (const encode of new Set([nested, nestedJson]))
      assert.equal(await around(limits.schemaDepthMax, (levels) => publish(encode(levels))), violation)
    await schemas.setCompatibility('none')
    const addOther = (title) => schemas.register('a-value', { format: 'json', schema: { title, not: {} } })
    for (let count = 2; count < limits.schemaVersionsTriedMax; count++) await addOther(`${count}`)
    assert.equal(
      await around(limits.schemaVersionsTriedMax, async (count) => (await addOther(`${count}`)) && publish(nested(2))),
      violation,
    )
  })

  test(`${format}: the number and the size of references`, async () => {
    const { schemaReferencesMax: most, schemaBytesMax: bytes } = limits
    const chain = catalogOf(
      format,
      Array.from({ length: most + 1 }, (_, at) => ({
        schema: schema(`R${at}`),
        references: at ? [referenceTo(at - 1)] : [],
      })),
    )
    assert.equal(
      await around(most, (count) => codeOf(compile({ schema: schema(), references: [referenceTo(count - 1)] }, chain))),
      invalid,
    )
    const large = catalogOf(
      format,
      [0, 1, 2, 3].map((at) => ({ schema: schema(`R${at}`).padEnd(bytes - 100) })),
    )
    const references = [0, 1, 2, 3].map(referenceTo)
    assert.equal(
      await around(400, (size) => codeOf(compile({ schema: schema().padEnd(size), references }, large))),
      invalid,
    )
  })

  test(`${format}: the steps for a value`, async () => {
    const { compiled } = await compile({ schema: schema() })
    const counter = { steps: 0, spend: (steps) => (counter.steps += steps) }
    compiled.read(nested(50), counter)
    const readAfter = (spent) => {
      const budget = new Budget()
      budget.spend(spent)
      return compiled.read(nested(50), budget)
    }
    assert.ok(counter.steps >= 50 && readAfter(limits.schemaStepsMax - counter.steps))
    assert.throws(() => readAfter(limits.schemaStepsMax - counter.steps + 1), /more than 10000000 steps/)
  })

  test(`${format}: the versions and the bytes of a namespace`, async () => {
    const source = { format, schema: schema(), references: [] }
    const parts = { compiler: new Compiler(), subject: 'a', source, candidate: await compile(source) }
    const addTo = (state) =>
      codeOf(new Registration({ ...parts, catalog: Object.assign(new Catalog(), state) }, {}).decide(0))
    const room = limits.schemaTotalBytesMax - source.schema.length - 2
    assert.equal(await around(limits.schemaVersionsMax - 1, (versionCount) => addTo({ versionCount })), [
      'none',
      'SchemaRefused',
    ])
    assert.equal(await around(room, (bytes) => addTo({ bytes })), ['none', 'SchemaRefused'])
  })
}

test('the length of a subject, and the size of metadata, settings and requests', async ({ use }) => {
  const ask = await registryOf(use, await peerOf(use))
  const codeFor = async (...request) => (await ask(...request)).error_code
  const register = (subject, more) => codeFor('POST', `subjects/${subject}/versions`, { schema: '"int"', ...more })
  const metadataOf = (bytes) => ({ properties: { a: 'a'.repeat(bytes - '{"properties":{"a":""}}'.length) } })
  const configure = (bytes) =>
    codeFor('PUT', 'config/b', { defaultMetadata: metadataOf(bytes - '"defaultMetadata":'.length) })
  const send = (bytes) => codeFor('PUT', 'config/c', '{}'.padEnd(bytes))
  assert.equal(await around(limits.schemaSubjectBytesMax, (bytes) => register('a'.repeat(bytes))), [undefined, 42208])
  assert.equal(await around(limits.schemaContractBytesMax, (bytes) => register('a', { metadata: metadataOf(bytes) })), [
    undefined,
    42201,
  ])
  assert.equal(await around(limits.schemaContractBytesMax, configure), [undefined, 42205])
  assert.equal(await around(limits.schemaRequestBytesMax, send), [undefined, 413])
})

test('a required Avro or Protobuf schema admits JSON with a warning, unless that is refused', async ({ use }) => {
  const peers = await meshOf(use, 2)
  const strict = await peerOf(use, { strict: true, join: (await peers[0].status()).addresses })
  await acquainted([...peers, strict])
  const publish = (peer, name, value = nestedJson(2)) => codeOf(peer.topic(name, { codec: 'bytes' }).publish(value))
  const warnings = async () => (await peers[1].status()).troubles.filter(({ option }) => option === 'JSON').length
  for (const format of ['avro', 'protobuf']) {
    await peers[0].schemas().register(`${format}-value`, { format, schema: formats[format].schema() })
    await peers[0].schemas().setRequired(format, true)
    assert.equal([await publish(peers[1], format), await publish(strict, format), await warnings()], [...violation, 1])
    await strict.schemas().setRequired(format, true)
    await until(async () => (await publish(peers[1], format)) === 'SchemaViolation', 10_000, 'the choice arrives')
    assert.is(await publish(peers[1], format, formats[format].nested(2)), 'none')
    await peers[0].schemas().setRequired(format, true, { json: 'accept' })
    assert.is(await publish(strict, format), 'none')
  }
})

test.run()
