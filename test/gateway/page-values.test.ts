/** The console shows and copies what is stored, byte for byte. */
import { isUtf8 } from 'node:buffer'
import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { indented } from '../../node/gateway/page/text.ts'
import { peerOf } from '../helper/mesh.ts'
import { until } from '../helper/until.ts'
import { browserSuite, button, looks, markup, open, said } from './console.ts'

const test = browserSuite('gateway/page')

const number = fc.oneof(
  fc.bigInt({ min: 2n ** 53n, max: 2n ** 80n }).map(String),
  fc.nat().map((n) => `${n}.50`),
  fc.constant('1E+2'),
)
const kinds = [
  number.map((text) => `{"id":${text}, "a" : [ ]}`),
  fc.string({ unit: 'binary', minLength: 1 }).map((text) => `\n ${markup}${text}\r\n`),
  fc.uint8Array().map((bytes) => [0xff, ...bytes]),
]
const values = [
  '{"id":9007199254740993,"total":10.50}',
  `\uFEFF${'é'.repeat(2 ** 19 - 2)}!`,
  Buffer.alloc(2 ** 20, 0xfe),
  ...kinds.flatMap((kind) => fc.sample(kind, { seed: 7, numRuns: 2 })),
].map((value) => Buffer.from(value))

test('the values of topics, logs and queues are shown and copied whole, and markup stays text', async (tools) => {
  const peer = await peerOf(tools.use)
  const bytes = { codec: 'bytes' }
  await peer.log('log').create()
  for (const value of values) {
    await peer.topic('topic', bytes).publish(value)
    await peer.log('log', bytes).append(value)
    await peer.queue('queue', bytes).send(value)
  }
  await peer.log('state', { ...bytes, compact: true }).create()
  await peer.log('state', bytes).append(new Uint8Array(), { key: 'deleted' })
  await peer.log('state', bytes).append(new Uint8Array())
  const { page, wrong, go } = await open(tools, looks[0], [peer])
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
  for (const view of ['topics/topic', 'logs/log', 'queues/queue']) {
    await go(view)
    await page.getByRole('heading', { name: view.split('/')[1], exact: true }).waitFor()
    for (const [offset, value] of values.entries()) {
      await button(page, new RegExp(`^Record ${offset},`)).click()
      const text = value.toString(isUtf8(value) ? 'utf8' : 'base64')
      assert.ok((await page.locator('pre.value').textContent()) === text, `${view} shows value ${offset}`)
      await page.evaluate(() => navigator.clipboard.writeText(''))
      await button(page, /^Copy/).click()
      await said(page, 'Copied')
      await until(async () => (await page.evaluate(() => navigator.clipboard.readText())) === text, 10_000, 'the copy')
      assert.is(await page.locator('main img').count(), 0)
      assert.not.equal(await page.locator('td[colspan]').evaluate((cell) => getComputedStyle(cell).textAlign), 'right')
    }
  }
  await go('logs/state')
  for (const name of ['tombstone', 'empty']) await page.getByRole('cell', { name, exact: true }).waitFor()
  assert.equal(wrong, [])
})

test('Avro keys and large values are decoded, and a search finds what is shown', async (tools) => {
  const peer = await peerOf(tools.use)
  const fields = [
    { name: 'cents', type: 'int' },
    { name: 'note', type: 'string' },
  ]
  const { id } = await peer
    .schemas()
    .register('sales-value', { format: 'avro', schema: { type: 'record', name: 'Sale', fields } })
  const keys = await peer.schemas().register('sales-key', { format: 'avro', schema: '"int"' })
  const key = `\0\0\0\0${String.fromCharCode(keys.id, 2 * 42)}`
  const small = Buffer.from([0, 0, 0, 0, id, 2 * 61, 0])
  const large = Buffer.concat([Buffer.from([0, 0, 0, 0, id, 2 * 7, 0x80, 0x80, 0x04]), Buffer.alloc(2 ** 15, 'x')])
  await peer.log('sales').create()
  for (const value of [small, large]) await peer.log('sales', { codec: 'bytes' }).append(value, { key })
  const { page, wrong, go } = await open(tools, looks[0], [peer])
  await go('logs/sales')
  await button(page, /^Record 1,/).click()
  await page.locator('pre.decoded').getByText('"cents": 7').waitFor()
  await page.getByRole('definition').getByText('42', { exact: true }).waitFor()
  await page.getByLabel('Value contains').fill('"cents":61')
  await button(page, 'Search').click()
  await page.getByText('1 found in 2 records').waitFor()
  assert.equal(wrong, [])
})

test('indenting changes only the white space between the tokens of JSON', () => {
  assert.is(
    indented('{"a":[9007199254740993,10.50],"b":{},"c":"x: {y}, \\" z"}'),
    '{\n  "a": [\n    9007199254740993,\n    10.50\n  ],\n  "b": {},\n  "c": "x: {y}, \\" z"\n}',
  )
  fc.assert(
    fc.property(fc.json(), (text) => assert.equal(JSON.parse(indented(text)), JSON.parse(text))),
    { seed: 7 },
  )
})

test.run()
