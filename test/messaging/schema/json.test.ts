/** The verdicts of JSON Schema on values, and the comparison of schemas. */
import * as assert from 'uvu/assert'
import { Budget, Misfit } from '../../../node/messaging/schema/compiled.ts'
import { JsonSchema } from '../../../node/messaging/schema/json/json.ts'
import { random } from '../../helper/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('schema')
const [text, flag, whole] = [{ type: 'string' }, { type: 'boolean' }, { type: 'integer' }]
const draft = (number) => ({ $schema: `http://json-schema.org/draft-0${number}/schema#` })
const compile = (schema) =>
  new JsonSchema(JSON.stringify({ $schema: 'https://json-schema.org/draft/2020-12/schema', ...schema }))
const reads = (reader, writer) => reader.problemsReading(writer, new Budget()).length === 0

function fits(schema: JsonSchema, value: unknown): boolean {
  try {
    schema.read(Buffer.from(JSON.stringify(value)), new Budget())
    return true
  } catch (error) {
    if (error instanceof Misfit) return false
    throw error
  }
}

const list = { $id: 'list', items: { $dynamicRef: '#item' }, $defs: { item: { $dynamicAnchor: 'item' } } }
const tree = { $id: 'tree', $recursiveAnchor: true, properties: { kid: { $recursiveRef: '#' } } }
/** A schema, a value that fits, and a value that does not. */
const verdicts = [
  [{ $ref: 'list', $defs: { list, item: { $dynamicAnchor: 'item', ...text } } }, ['a'], [1]],
  [
    {
      $schema: 'https://json-schema.org/draft/2019-09/schema',
      $recursiveAnchor: true,
      $ref: 'tree',
      $defs: { tree },
      unevaluatedProperties: false,
    },
    { kid: {} },
    { kid: { a: 1 } },
  ],
  [{ if: { properties: { a: text } }, unevaluatedProperties: false }, { a: '' }, { a: 1 }],
  [
    { anyOf: [{ properties: { a: text } }, { properties: { b: text } }], unevaluatedProperties: false },
    { a: '', b: '' },
    { a: '', b: 1 },
  ],
  [{ contains: text, unevaluatedItems: whole }, ['kg', 3], ['kg', null]],
  [{ ...draft(7), definitions: { text }, items: { $ref: '#/definitions/text', maxLength: 1 } }, ['ab'], [1]],
  [{ $defs: { text }, items: { $ref: '#/$defs/text', maxLength: 1 } }, ['😀'], ['ab']],
  [{ ...draft(4), minimum: 1, exclusiveMinimum: true }, 2, 1],
  [
    { ...draft(4), definitions: { text }, items: { id: 'item', items: { $ref: '#/definitions/text' } } },
    [['a']],
    [[1]],
  ],
  [{ ...draft(7), items: [text], additionalItems: false, dependencies: { a: ['b'] } }, ['a'], { a: 1 }],
  [{ multipleOf: 0.01 }, 19.99, 19.999],
  [{ pattern: '^.[😀-😂]$' }, '🍇😁', '🍇😃'],
  [{ required: ['toString'] }, { toString: 1 }, {}],
  [{ enum: [{ $ref: 'a', b: 1 }] }, { b: 1, $ref: 'a' }, 'a'],
  [{ ...text, nullable: true, examples: { short: 'a' } }, null, 1],
  [{ $ref: draft(7).$schema }, text, { type: 1 }],
]

test('values get the verdicts of the draft that their schema names', () => {
  for (const [schema, ...values] of verdicts)
    assert.equal(
      values.map((value) => fits(compile(schema), value)),
      [true, false],
      JSON.stringify(schema),
    )
})

test('a schema is refused if it is malformed, or needs a file that it does not bring', () => {
  assert.throws(() => compile({ properties: { a: { minLength: 'one' } } }), /properties.a.minLength must be integer/)
  assert.throws(() => compile({ $ref: 'other.json' }), /refers to other.json/)
})

const row = (...prefixItems) => ({ type: 'array', prefixItems, unevaluatedItems: text })
const sealed = (properties) => ({ type: 'object', allOf: [{ properties }], unevaluatedProperties: false })
const labelled = (properties) => ({ properties, patternProperties: { '^x-': text }, additionalProperties: false })
const either = (a) => ({
  properties: { a },
  oneOf: [{ properties: { b: text } }, { required: ['c'] }],
  unevaluatedProperties: false,
})
const via = (keyword, a) => ({ [keyword]: { $ref: '#/$defs/a' }, $defs: { a } })
/** The second schema of each pair reads the values of the first, but not the other way round. */
const widenings = [
  [row(flag), row(flag, {})],
  [sealed({ a: text }), sealed({ a: text, b: flag })],
  [labelled({ 'x-a': { maxLength: 1 } }), labelled({})],
  [either(whole), either({ type: 'number' })],
  [
    { contains: text, minContains: 4 },
    { contains: text, minContains: 3 },
  ],
  [{ dependentSchemas: { a: { required: ['b'] } } }, { dependentSchemas: {} }],
  [via('not', { type: 'number' }), via('not', whole)],
  [via('propertyNames', { maxLength: 1 }), via('propertyNames', { maxLength: 2 })],
  [{ multipleOf: 0.3 }, { multipleOf: 0.1 }],
  [{ enum: [1, 2] }, whole],
]

test('a wider schema reads the values of a narrower one', () => {
  for (const pair of widenings) {
    const [narrow, wide] = pair.map(compile)
    assert.equal([reads(wide, narrow), reads(narrow, wide)], [true, false], JSON.stringify(pair))
  }
})

test('a schema that is said to read another schema accepts all of its values', () => {
  const draw = random(1)
  const pick = (all) => all[Math.floor(draw() * all.length)]
  const leaves = [null, 1, 1.5, '', 'ab']
  const values = [
    ...leaves,
    [],
    {},
    ...leaves.flatMap((a) => [[a], { a }, { b: a }, { ab: a }, ...leaves.flatMap((b) => [[a, b], { a, b }])]),
  ]
  const single =
    'not if then else items contains additionalProperties propertyNames unevaluatedItems unevaluatedProperties'.split(
      ' ',
    )
  const simple = [
    text,
    whole,
    { type: 'object' },
    { type: 'array' },
    { required: ['a'] },
    { minContains: 0 },
    { maxContains: 1 },
    { maxItems: 1 },
    { minLength: 1 },
    { enum: [1, ''] },
  ]
  const inner = (depth) => (depth > 1 || draw() < 0.5 ? pick([true, false, text, whole]) : schemaOf(depth + 1))
  const keywordOf = (depth) =>
    pick([
      () => pick(simple),
      () => ({ [pick(single)]: inner(depth) }),
      () => ({ [pick(single.slice(-4))]: inner(depth) }),
      () => ({ [pick(['allOf', 'anyOf', 'prefixItems'])]: [inner(depth), inner(depth)] }),
      () => ({ [pick(['properties', 'patternProperties', 'dependentSchemas'])]: { [pick(['a', 'b'])]: inner(depth) } }),
    ])()
  const schemaOf = (depth) => ({ ...keywordOf(depth), ...keywordOf(depth), ...keywordOf(depth) })
  let compared = 0
  for (let left = 500; left > 0; left--) {
    const base = schemaOf(0)
    const pair = [
      { ...base, ...keywordOf(0) },
      { ...base, ...keywordOf(0) },
    ]
    const [reader, writer] = pair.map(compile)
    if (!reads(reader, writer)) continue
    compared++
    assert.equal(
      values.filter((value) => fits(writer, value) && !fits(reader, value)),
      [],
      JSON.stringify(pair),
    )
  }
  assert.ok(compared > 100)
})

test.run()
