import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { encodeRecords } from '../../../node/base/wire/body.ts'
import { packHeaders, unpackHeaders } from '../../../node/base/wire/pack.ts'
import { openRecords } from '../../../node/base/wire/record.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('wire')
const text = fc.string({ unit: 'grapheme' })

test('packed headers come back, and those that Grapevine adds can be read without unpacking', () => {
  const dictionary = fc.dictionary(text, text, { maxKeys: 9 })
  fc.assert(
    fc.property(dictionary, (given) => {
      const headers = { ...given, 'grapevine-priority': '7' }
      const packed = packHeaders(headers)
      assert.equal(Object.keys(packed), ['grapevine-priority', 'grapevine-headers'])
      assert.equal(Object.entries(unpackHeaders(packed)), Object.entries(headers))
    }),
  )
})

test('packed headers can always be read', () => {
  const packed = { 'grapevine-priority': '7', 'grapevine-headers': 'TpSo8C>;^@BTwNB(((((' }
  assert.equal(unpackHeaders(packed), { a: 'b', 'grapevine-priority': '7' })
})

test('an application header with the name of packed ones stays as it is', () => {
  const wrong = ['', 'x', '~~~~~', 'é'.repeat(5), packHeaders({})['grapevine-headers']?.slice(5) ?? '']
  for (const packed of wrong) {
    const headers = { a: 'b', 'grapevine-headers': packed }
    assert.equal(unpackHeaders(headers), headers)
  }
})

test('a record with headers of the largest size has room for those that Grapevine adds', () => {
  const headers = { a: 'x'.repeat(limits.headerBytesMax - 6), traceparent: '0'.repeat(55), 'grapevine-priority': '7' }
  const value = new Uint8Array(limits.recordBytesMax - limits.headerBytesMax)
  const body = encodeRecords([{ value, headers }], 0)
  assert.ok(body.length <= limits.bodyBytesMax)
  const batch = openRecords(body, 1)
  assert.equal(batch.headers(0), headers)
  assert.equal(batch.headers(0, 'grapevine-p'), { 'grapevine-priority': '7' })
})

test.run()
