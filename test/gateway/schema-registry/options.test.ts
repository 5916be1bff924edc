/** Each option of Confluent's API has its effect, or is reported or refused. */
import * as assert from 'uvu/assert'
import {
  configFields,
  modeFields,
  queryParameters,
  schemaFields,
} from '../../../node/gateway/schema-registry/options.ts'
import { testEffects } from '../../helper/effects.ts'
import { acquainted, meshOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { registryOf } from './registry.ts'

const test = suite('gateway')
const [int, long, text] = ['"int"', '"long"', '"string"'].map((schema) => ({ schema }))
const json = (schema) => ({ schemaType: 'JSON', schema: JSON.stringify(schema) })
const record = (name, type = 'int') => ({
  schema: JSON.stringify({ type: 'record', name, fields: [{ name: 'a', type }] }),
})
const owner = (name) => ({ properties: { owner: name } })
const rules = (type) => ({ domainRules: [{ name: 'hide', type }] })
const spellings = [json({ type: 'string', title: 't' }), json({ title: 't', type: 'string' })]

async function prepare({ use }) {
  const ask = await registryOf(use, await peerOf(use, { strict: true }))
  await ask('POST', 'subjects/base/versions', record('Base'))
  return { ask }
}

const probe =
  (observe) =>
  (given, { ask, name }) => {
    const at = `subjects/${name}`
    const add = (body, query = '') => ask('POST', `${at}/versions?${query}`, body)
    return observe({ given, query: new URLSearchParams(given), ask, name, at, add })
  }
const outcome = (answer, field = 'version') => answer.error_code ?? answer[field]
const registered = (base, pick) => probe(async ({ given, add }) => pick(await add({ ...base, ...given })))

testEffects(test, schemaFields, prepare, {
  schema: ['"int"', registered({}, outcome), 1, 42201],
  schemaType: ['JSON', registered({ schema: '{}' }, outcome), 1, 42201],
  references: [
    [{ name: 'Base', subject: 'base', version: -1 }],
    registered(record('Outer', 'Base'), outcome),
    1,
    42201,
  ],
  id: [7_000, registered(int, outcome), 42205, 1],
  version: [2, registered(int, outcome), 42201, 1],
  metadata: [owner('ann'), registered(int, ({ metadata }) => metadata), owner('ann'), undefined],
  ruleSet: [rules('CEL'), registered(int, ({ ruleSet }) => ruleSet?.domainRules[0].type), 'CEL', undefined],
})

/** Registers the schemas in order under the given settings, and looks at the last answer. */
const configured = (schemas, pick = outcome) =>
  probe(async ({ given, ask, name, add }) => {
    await ask('PUT', `config/${name}`, given)
    for (const each of schemas.slice(0, -1)) await add(each)
    return pick(await add(schemas.at(-1)))
  })
const own = { ...int, metadata: { properties: { owner: 'ann' } }, ruleSet: rules('OWN') }
const properties = ({ metadata }) => metadata.properties
const ruleTypes = ({ ruleSet }) => ruleSet.domainRules.map(({ type }) => type)

testEffects(test, configFields, prepare, {
  compatibility: ['none', configured([int, text]), 2, 409],
  compatibilityGroup: ['owner', configured([int, { ...text, metadata: owner('bob') }]), 2, 409],
  alias: ['base', configured([record('Base')], ({ subject }) => subject === 'base'), true, false],
  normalize: [true, configured(spellings), 1, 2],
  validateFields: [
    true,
    configured([{ ...record('R'), metadata: { properties: { 'confluent:reserved': 'z, a' } } }]),
    409,
    1,
  ],
  defaultMetadata: [
    { properties: { owner: 'bob', team: 'x' } },
    configured([own], properties),
    { owner: 'ann', team: 'x' },
    { owner: 'ann' },
  ],
  overrideMetadata: [owner('bob'), configured([own], properties), { owner: 'bob' }, { owner: 'ann' }],
  defaultRuleSet: [
    {
      domainRules: [
        { name: 'first', type: 'A' },
        { name: 'hide', type: 'B' },
      ],
    },
    configured([own], ruleTypes),
    ['A', 'OWN'],
    ['OWN'],
  ],
  overrideRuleSet: [rules('B'), configured([own], ruleTypes), ['B'], ['OWN']],
})

testEffects(test, modeFields, prepare, {
  mode: [
    'READONLY',
    probe(async ({ given, ask, name, add }) => (await ask('PUT', `mode/${name}`, given)) && outcome(await add(int))),
    42205,
    1,
  ],
})

/** Sends a request to a subject with three versions. The first version is deleted, and the second has a rule. */
const asked = (method, pathOf, pick = (answer) => answer.error_code ?? answer, body = undefined) =>
  probe(async ({ query, ask, name, at, add }) => {
    await add(int)
    const { id } = await add({ ...long, metadata: owner('ann'), ruleSet: rules('CEL') })
    await add({ ...long, metadata: owner('bob'), ruleSet: {} })
    await ask('DELETE', `${at}/versions/1`)
    await ask('PUT', `config/alias-of-${name}`, { alias: name })
    return pick(await ask(method, `${pathOf({ name, at, id })}&${query}`, body))
  })
const versions = asked('GET', ({ at }) => `${at}/versions?`)
const listed = (pick) =>
  asked(
    'GET',
    ({ name }) => `schemas?subjectPrefix=${name}`,
    (all) => all.map(pick),
  )
const numbers = listed(({ version }) => version)

testEffects(test, queryParameters, prepare, {
  aliases: [true, listed(({ aliases }) => aliases?.length ?? 0), [1, 1], [0, 0]],
  defaultToGlobal: [true, asked('GET', ({ name }) => `mode/${name}?`), { mode: 'READWRITE' }, 40409],
  deleted: [true, versions, [1, 2, 3], [2, 3]],
  deletedOnly: [true, versions, [1], [2, 3]],
  fetchMaxId: [
    true,
    asked(
      'GET',
      ({ id }) => `schemas/ids/${id}?`,
      ({ id, maxId }) => maxId > id,
    ),
    true,
    false,
  ],
  force: [true, asked('PUT', ({ name }) => `mode/${name}?`, undefined, { mode: 'IMPORT' }), { mode: 'IMPORT' }, 42205],
  key: ['owner', asked('GET', ({ at }) => `${at}/metadata?value=ann`, outcome), 2, 3],
  value: ['ann', asked('GET', ({ at }) => `${at}/metadata?key=owner`, outcome), 2, 3],
  latestOnly: [true, numbers, [3], [2, 3]],
  limit: [1, versions, [2], [2, 3]],
  offset: [1, versions, [3], [2, 3]],
  normalize: [
    true,
    probe(async ({ add, query }) => (await add(spellings[0])) && outcome(await add(spellings[1], query))),
    1,
    2,
  ],
  permanent: [true, asked('DELETE', ({ at }) => `${at}/versions/1?`), 1, 40406],
  ruleType: ['CEL', numbers, [2], [2, 3]],
  subject: [
    'second',
    probe(async ({ add, ask, query }) => {
      await add(text)
      const { id } = await ask('POST', 'subjects/second/versions', text)
      return (await ask('GET', `schemas/ids/${id}?${query}`)).subject === 'second'
    }),
    true,
    false,
  ],
  subjectPrefix: [
    'none',
    probe(async ({ ask, query }) => (await ask('GET', `subjects?${query}`)).includes('base')),
    false,
    true,
  ],
  verbose: [
    true,
    asked(
      'POST',
      ({ at }) => `compatibility/${at}/versions?`,
      ({ messages }) => messages?.length,
      text,
    ),
    1,
    undefined,
  ],
  format: [
    'serialized',
    probe(async ({ add, query }) => (await add({ schemaType: 'PROTOBUF', schema: 'message M {}' }, query)).schema),
    'CgdkZWZhdWx0IgMKAU1iBnByb3RvMg==',
    'message M {}',
  ],
})

test('what earlier releases carried out is reported, and a strict peer refuses it as Confluent does', async ({
  use,
}) => {
  for (const strict of [false, true]) {
    const peer = await peerOf(use, { strict })
    const ask = await registryOf(use, peer)
    for (const subject of 'abc') await ask('POST', `subjects/${subject}/versions`, int)
    await ask('PUT', 'mode/d', { mode: 'IMPORT' })
    await ask('PUT', 'mode/e', { mode: 'READONLY' })
    const requests = [
      [400, 'GET', 'schemas/ids/1?findTags=*'],
      [400, 'GET', 'schemas/ids/1?format=ignore_extensions'],
      [42201, 'POST', 'subjects/a/versions', { ...int, propagateSchemaTags: true }],
      [40405, 'DELETE', 'subjects/b?permanent=true'],
      [42205, 'PUT', 'mode/c', { mode: 'IMPORT' }],
      [42205, 'POST', 'subjects/d/versions', int],
      [42205, 'PUT', 'config/e', { compatibility: 'NONE' }],
    ]
    for (const [code, ...request] of requests)
      assert.is((await ask(...request)).error_code, strict ? code : undefined, request[1])
    assert.is((await peer.status()).troubles.length, strict ? 0 : requests.length)
    assert.is((await ask('POST', 'subjects/a/versions', { ...int, schemaTagsToAdd: [{}] })).error_code, 42201)
    assert.is((await ask('POST', 'subjects/a/versions?other=1', { ...int, other: 1, schemaTagsToAdd: [] })).id, 1)
  }
})

test('changes of different settings through different peers all take effect', async ({ use }) => {
  const peers = await meshOf(use, 3)
  await acquainted(peers)
  const asks = await Promise.all(peers.map((peer) => registryOf(use, peer)))
  const config = { normalize: true, validateFields: true, compatibilityGroup: 'major', defaultMetadata: owner('ann') }
  const changes = Object.entries({ ...config, compatibility: 'FULL' }).map(([name, value]) => [
    'config',
    { [name]: value },
  ])
  await asks[0]('POST', 'subjects/a-value/versions', int)
  await Promise.all([
    peers[2].schemas().setRequired('a', true, { json: 'refuse' }),
    ...['', '/a-value'].flatMap((subject) =>
      [...changes, ['mode', { mode: 'IMPORT' }]].map(([kind, body], at) => asks[at % 3]('PUT', kind + subject, body)),
    ),
  ])
  for (const [at, ask] of asks.entries()) {
    for (const subject of ['', '/a-value']) {
      assert.equal(await ask('GET', `config${subject}`), { ...config, compatibilityLevel: 'FULL' })
      assert.equal(await ask('GET', `mode${subject}`), { mode: 'IMPORT' })
    }
    assert.is((await peers[at].schemas().list())[0].json, 'refuse')
  }
  await asks[0]('PUT', 'mode', { mode: 'READONLY_OVERRIDE' })
  assert.is((await asks[1]('POST', 'subjects/a-value/versions', long)).error_code, 42205)
})

test.run()
