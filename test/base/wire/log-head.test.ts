import * as assert from 'uvu/assert'
import { WireError } from '../../../node/base/wire/error.ts'
import { bodyHashOf, headSigned, openHead } from '../../../node/base/wire/head.ts'
import { isLogHead, logHeadBytes, writeLogHead } from '../../../node/base/wire/log-head.ts'
import { checkRange, forkOf } from '../../../node/storage/feed/chain.ts'
import { suite } from '../../helper/suite.ts'
import { feed } from '../../storage/store/fixture.ts'

const test = suite('the head of a log')
const topic = '$logs.0123456789abcdef.0'
const hex = (bytes) => Buffer.from(bytes).toString('hex')

function isAccepted(bytes) {
  try {
    return headSigned(openHead(bytes))
  } catch (error) {
    assert.instance(error, WireError)
    return false
  }
}

function unsigned(fields) {
  const bytes = Buffer.alloc(logHeadBytes(fields.topic))
  writeLogHead(fields, bytes)
  return bytes
}

test('a log signs only the first batch of a feed, and a topic signs all', () => {
  const kindsIn = (name) => Array.from(feed(1, name).many(3), ({ head }) => isLogHead(head.bytes))
  assert.equal(kindsIn(topic), [false, true, true])
  assert.equal(kindsIn('orders'), [false, false, false])
})

test('the bytes of log format 4 do not change', () => {
  const [, { head }] = feed(1, topic).many(2)
  const lines = [
    '01000200000002000000000000000000000000406f0000006f0000000268e5cf8b0100000000792c88157170608729f2b5a3',
    'c0e290b40add16495c71eb8f98e462974eda151865552a17ea4a6c63e29c520abef5507b132ec5f9954776aebebe7b92421e',
    'ea691446d22c0068e5cf8b010101010101010101246c6f67732e303132333435363738396162636465662e30a91b0711',
  ]
  assert.is(hex(head.bytes), lines.join(''))
})

test('a head reads as it was written, and continues the chain of its feed', () => {
  const batches = feed(1, topic).many(3)
  for (const at of [1, 2]) {
    const { head, body } = batches[at]
    const opened = openHead(head.bytes)
    assert.equal([opened.feed, opened.author, hex(opened.hash)], [head.feed, head.author, hex(head.hash)])
    assert.is(hex(unsigned(opened.fields)), hex(head.bytes))
    assert.is(hex(opened.fields.prev), hex(batches[at - 1].head.hash))
    assert.is(hex(opened.fields.bodyHash), hex(bodyHashOf({ head: opened, body })))
  }
})

test('every flipped bit and every cut is refused', () => {
  const [, { head }] = feed(1, topic).many(2)
  assert.ok(isAccepted(head.bytes))
  for (let bit = 0; bit < 8 * head.bytes.length; bit++) {
    const bytes = Uint8Array.from(head.bytes)
    bytes[bit >> 3] ^= 1 << (bit & 7)
    assert.not.ok(isAccepted(bytes), `bit ${bit}`)
  }
  for (let length = 0; length < head.bytes.length; length++)
    assert.not.ok(isAccepted(head.bytes.slice(0, length)), `${length} bytes`)
})

test('a topic, and the opening of a term, cannot do without a signature', () => {
  const [first, second] = feed(1, topic).many(2)
  const opening = { ...first.head.fields, bodyHash: second.head.fields.bodyHash }
  assert.throws(() => openHead(unsigned(opening)), /lacks its signature/)
  assert.throws(() => openHead(unsigned({ ...second.head.fields, topic: 'orders' })), /lacks its signature/)
})

test('a fetched range is refused if its opening or any later head is altered', () => {
  const batches = feed(1, topic).many(3)
  const altered = (at, byte) => {
    const bytes = Uint8Array.from(batches[at].head.bytes)
    bytes[byte] ^= 1
    return batches.with(at, { ...batches[at], head: { ...batches[at].head, bytes } })
  }
  assert.equal(checkRange(undefined, batches), { ok: true })
  const [{ head: opening }] = batches
  assert.equal(checkRange(undefined, altered(0, opening.bytes.length - 1)), { ok: false, reason: 'signature', at: 0 })
  assert.equal(checkRange(undefined, altered(1, 34)), { ok: false, reason: 'signature', at: 1 })
})

test('heads without a signature prove no fork, because anybody can write them', () => {
  const [, { head }] = feed(1, topic).many(2)
  assert.is(forkOf(head, openHead(unsigned({ ...head.fields, tick: 1 }))), undefined)
})

test.run()
