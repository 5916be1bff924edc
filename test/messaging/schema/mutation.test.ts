/** Damaged schemas and values get a verdict or `InvalidSchema`, and never another error. */
import * as assert from 'uvu/assert'
import { joinKeyValue } from '../../../node/base/wire/schema.ts'
import { Catalog } from '../../../node/messaging/schema/catalog.ts'
import { Budget, Misfit, TooComplex } from '../../../node/messaging/schema/compiled.ts'
import { Compiler } from '../../../node/messaging/schema/compiler.ts'
import { ProtobufSchema } from '../../../node/messaging/schema/protobuf/protobuf.ts'
import { registryOf } from '../../gateway/schema-registry/registry.ts'
import { peerOf } from '../../helper/mesh.ts'
import { mutated, random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('schema')
const fields = [
  { name: 'a', type: ['null', 'R'], default: null },
  { name: 'b', type: { type: 'array', items: { type: 'map', values: 'long' } } },
  { name: 'c', type: { type: 'enum', name: 'E', symbols: ['X'] } },
]
const avro = JSON.stringify({ type: 'record', name: 'R', fields })
const proto = `syntax = "proto3"; option java_package = "a"; message M { reserved 9; M a = 1 [(confluent.field_meta).tags = "T"];
  map<string, sint64> b = 2; oneof o { E c = 3; } repeated double d = 4; enum E { X = 0; } }`
const json = JSON.stringify({
  $schema: 'https://json-schema.org/draft/2020-12/schema',
  properties: { a: { $ref: '#' }, b: { contains: { $ref: '#/$defs/b' } }, c: { pattern: '^[A-Z]{1,3}$' } },
  $defs: { b: { anyOf: [{ multipleOf: 0.5 }, { required: ['k'] }] } },
  unevaluatedProperties: false,
})
const pair = JSON.stringify({ type: 'KEY_VALUE', key: { type: 'INT32' }, value: { type: 'STRING' } })
const [protoValue, jsonValue] = [
  Buffer.from('0a0012050a016b10031800', 'hex'),
  Buffer.from('{"a":{"b":[],"c":"X"},"b":[{"k":1}],"c":"X"}'),
]
const samples = {
  Avro: ['avro', avro, Buffer.from('020000000202026b03000000', 'hex')],
  'JSON Schema': ['json', json, Buffer.from('{"a":{"c":"X"},"b":[1.5]}')],
  Protobuf: ['protobuf', proto, protoValue],
  'a descriptor': ['protobuf', ProtobufSchema.of(proto).serialized(), protoValue],
  "Pulsar's pair": ['pulsar', pair, joinKeyValue('four', 'text')],
}

/** Swaps words too, because most damaged bytes only break the syntax. */
function reworded(draw: () => number, text: string): string {
  const words = text.match(/"[^"]*"|[\w.]+|./gs)
  const any = () => Math.floor(draw() * words.length)
  const others = [...words.filter(({ length }) => length > 1), 'null', '[]', '{}', '-1', '1e999', '"__proto__"']
  words[any()] = others[Math.floor(draw() * others.length)]
  return words.join('')
}

for (const [name, [format, text, value]] of Object.entries(samples))
  test(`${name}: damaged schemas and values get clear answers`, async () => {
    const draw = random(7)
    const compile = async (schema) =>
      (await new Compiler().candidate({ format, schema, references: [] }, new Catalog())).compiled
    const original = await compile(text)
    original.read(value, new Budget())
    const counts = { valid: 0, invalid: 0, misfits: 0 }
    const judge = (act) => {
      try {
        act()
      } catch (error) {
        if (!(error instanceof Misfit || error instanceof TooComplex || /call stack/.test(error.message))) throw error
        counts.misfits++
      }
    }
    const encoding = name === 'a descriptor' ? 'base64' : 'utf8'
    for (let round = 0; round < 300; round++) {
      const schema =
        round % 2 ? reworded(draw, text) : Buffer.from(mutated(draw, Buffer.from(text, encoding))).toString(encoding)
      const compiled = await compile(schema).catch((error) =>
        assert.is(error.code, 'InvalidSchema', `${error.stack} ${schema}`),
      )
      counts[compiled ? 'valid' : 'invalid']++
      for (const each of [original, compiled ?? original]) {
        judge(() => each.read(Buffer.from(mutated(draw, value)), new Budget(), draw() < 0.2))
        judge(() =>
          each.checkJson?.(
            JSON.parse(jsonValue.toString().replace(/1|"X"|\[\]/, reworded(draw, '0').replace(/^1e.*/, '1'))),
            new Budget(),
          ),
        )
        if (each.kind === original.kind)
          judge(() => [
            each.problemsReading(original, new Budget()),
            original.problemsReading(each, new Budget()),
            each.serialized?.(),
            each.text?.(),
          ])
      }
    }
    assert.ok(
      Object.values(counts).every((count) => count > 0),
      JSON.stringify(counts),
    )
  })

test("damaged requests to Confluent's API never get a server error", async ({ use }) => {
  const [ask, draw] = [await registryOf(use, await peerOf(use)), random(7)]
  const contract = {
    metadata: { tags: { a: ['T'] }, properties: { a: 'b' } },
    ruleSet: { domainRules: [{ name: 'a', type: 'CEL' }] },
  }
  const requests = [
    ['POST', 'subjects/a/versions', { schema: '"int"', version: 0, references: [], ...contract }],
    [
      'PUT',
      'config/a',
      { compatibility: 'FULL', normalize: true, compatibilityGroup: 'a', defaultRuleSet: contract.ruleSet },
    ],
  ]
  for (let round = 0; round < 100; round++) {
    const [method, path, body] = requests[round % 2]
    const text = reworded(draw, JSON.stringify(body))
    const answer = await ask(method, path, text)
    assert.is.not(answer.error_code, 50001, `${answer.message} ${text}`)
  }
})

test.run()
