import { setImmediate } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import type { Receipt } from '../../node/base/types.ts'
import type { ShownRecords } from '../../node/gateway/http/search.ts'
import { startGateway } from '../../node/gateway/http/server.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway/records')

test('records are shown by position, time and key, and one may be published', async ({ use }) => {
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const ask = async (query: string, body?: object) => {
    const headers = { authorization: `Bearer ${token}`, ...(body && { 'content-type': 'application/json' }) }
    const response = await fetch(`http://${address}/v1/records${query}`, {
      headers,
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    return { status: response.status, answer: (await response.json()) as ShownRecords & Receipt & { message: string } }
  }
  const look = async (query: string) => (await ask(`?topic=orders&${query}`)).answer
  const orders = peer.topic<unknown>('orders')
  assert.equal(await look(''), { records: [], looked: 0, startOffset: 0, endOffset: 0 })
  await orders.publishMany(Array.from({ length: 120 }, (_, i) => ({ value: { i }, key: `k${i % 10}` })))

  const first = await look('')
  assert.equal([first.records.length, first.next, first.startOffset, first.endOffset], [50, 50, 0, 120])
  assert.equal(first.records[0]?.value, '{"i":0}')
  const { encoding, bytes, key, offset, publisher } = first.records[7] as ShownRecords['records'][0]
  assert.equal([encoding, bytes, key, offset, publisher], ['text', 7, 'k7', 7, peer.id])
  const last = await look('offset=110&max=500')
  assert.equal([last.records.length, last.next, last.records[0]?.offset], [10, undefined, 110])
  const ofKey = await look('key=k3&max=5&offset=10')
  assert.equal(
    ofKey.records.map((each) => each.offset),
    [13, 23, 33, 43, 53],
  )
  assert.is(ofKey.next, 54)
  assert.equal((await look(`time=${Date.now() + 60_000}`)).records, [])
  assert.equal((await look('offset=120')).records, [])

  const { answer } = await ask('', { topic: 'orders', value: 'ü by hand', key: 'me', headers: { from: 'page' } })
  assert.is(answer.index, 120)
  await ask('', { topic: 'orders', value: '/wA=', encoding: 'base64' })
  await orders.publish('x'.repeat(20_000))
  await ask('', { topic: 'orders', value: '\uFEFFmarked' })
  const shown = (await look('offset=120')).records
  assert.equal(
    shown.map((each) => [each.encoding, each.bytes, each.value.length]),
    [
      ['text', 10, 9],
      ['base64', 2, 4],
      ['text', 20_002, limits.apiShownBytes],
      ['text', 9, 7],
    ],
  )
  assert.equal(shown[0]?.headers, { from: 'page' })

  assert.equal((await ask('?topic=nowhere')).answer.records, [])
  assert.not((await peer.topics()).some(({ name }) => name === 'nowhere'))
  for (const wrong of ['?topic=a/b', '?topic=orders&offset=-1', '?topic=orders&max=501', '?topic=orders&who=1', ''])
    assert.is((await ask(wrong)).status, 400, wrong)
  for (const wrong of [
    { value: 'x' },
    { topic: 'orders' },
    { topic: '$own', value: 'x' },
    { topic: 'a', value: 'x', confirm: -1 },
    { topic: 'a', value: '***', encoding: 'base64' },
    { topic: 'a', value: 'cut \uD83C' },
  ])
    assert.is((await ask('', wrong)).status, 400, JSON.stringify(wrong))
})

test('a topic is searched from its end, and each answer says how far it came', async ({ use }) => {
  const peer = await peerOf(use)
  const { address, token } = use(await startGateway({ peer }))
  const look = async (query: string) => {
    const headers = { authorization: `Bearer ${token}` }
    const response = await fetch(`http://${address}/v1/records?topic=orders&order=newest&${query}`, { headers })
    return (await response.json()) as ShownRecords
  }
  const offsets = ({ records }: ShownRecords) => records.map(({ offset }) => offset)
  const record = (i: number) => ({
    value: { i },
    key: `k${i % 10}`,
    headers: { part: `${i % 3}`, ...(i === 8 && { rare: '' }) },
  })
  await peer.topic('orders').publishMany(Array.from({ length: 25_000 }, (_, i) => record(i)))

  const newest = await look('max=3')
  assert.equal([offsets(newest), newest.next, newest.looked], [[24_999, 24_998, 24_997], 24_997, 3])
  const older = await look(`max=3&before=${newest.next}`)
  assert.equal(offsets(older), [24_996, 24_995, 24_994])
  assert.equal(offsets(await look('max=3&before=2')), [1, 0])
  assert.is((await look('max=3&before=2')).next, undefined)

  assert.equal(offsets(await look('max=2&key=k4&header=part%3D1')), [24_994, 24_964])
  const rare = await look('header=rare')
  assert.equal([offsets(rare), rare.next, rare.looked], [[8], undefined, 25_000])
  assert.is(rare.lookedTo, (await look('before=1')).records[0]?.time)
  assert.equal(offsets(await look('text=%7B%22i%22%3A123%7D')), [123])
  assert.equal(offsets(await look('text=nowhere')), [])
})

test('a busy peer does not take a slow read for the end of the records', async ({ use, dir }) => {
  const peer = await peerOf(use, { data: dir() })
  await peer.topic('orders').publish(1)
  const { address, token } = use(await startGateway({ peer }))
  const stall = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, limits.apiIdleMs + 50)
  const { batches } = Object.getPrototypeOf(use(peer.topic('orders').subscribe()))
  const topic = peer.topic.bind(peer)
  peer.topic = (...named) => {
    const own = topic(...named)
    const subscribe = own.subscribe.bind(own)
    const slow = async function* () {
      for (let turn = 0; turn < 3; turn++) await setImmediate().then(stall)
      yield* batches.call(this)
    }
    return Object.assign(own, { subscribe: (options) => Object.assign(subscribe(options), { batches: slow }) })
  }
  const headers = { authorization: `Bearer ${token}` }
  const response = await fetch(`http://${address}/v1/records?topic=orders&order=newest`, { headers })
  assert.is((await response.json()).records.length, 1)
})

test.run()
