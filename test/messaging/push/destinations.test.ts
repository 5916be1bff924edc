/** The pure decisions of a push. Nothing here opens a connection. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/index.ts'
import { Destinations, ruleOf } from '../../../node/messaging/push/destinations.ts'
import { retryAfterMsOf, webhookHeadersOf } from '../../../node/messaging/push/standard.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('messaging/push/destinations')
const words = (text) => text.split(/\s+/).filter(Boolean)

test('a host is allowed only if an entry lists it', () => {
  const cases = [
    ['', '', 'a.test 127.0.0.1 localhost'],
    ['loopback', 'localhost 127.0.0.1:8 127.9.9.9 [::1] 2130706433', 'a.test 10.0.0.1 0.0.0.0 localhost.a.test'],
    ['A.test', 'a.test A.TEST:81 a.test.', 'b.a.test aa.test a.test@b.test'],
    ['*.a.test', 'b.a.test c.b.a.test', 'a.test ba.test'],
    ['a.test:80 [::1]:81 10.0.0.0/8:82', 'a.test [::1]:81 10.1.1.1:82', 'a.test:81 [::1] 10.1.1.1 11.0.0.1:82'],
    ['fd00::/8', '[fd00::1]', '[fc00::1] a.test'],
    ['*', 'a.test 100.0.0.1 [2a00::1]', '127.0.0.1 0x7f.1 169.254.0.9 [::ffff:10.0.0.1] [::]'],
  ]
  for (const [entries, allowed, refused] of cases) {
    const destinations = new Destinations(words(entries))
    const found = words(`${allowed} ${refused}`).filter((host) => destinations.allows(new URL(`http://${host}/`)))
    assert.equal(found, words(allowed), entries)
  }
})

test('a listed name may lead to a public address, and to any other only if that is listed too', () => {
  const others = `127.0.0.1 0.0.0.0 10.0.0.1 172.31.0.1 192.168.0.1 169.254.0.9 100.64.0.1 224.0.0.1 255.255.255.255
    ::1 :: fe80::1 fe80::1%eth0 fd00::1 ::ffff:127.0.0.1 64:ff9b::a00:1 2002:a00:1::1 2001::1`
  const allowedBy = (...entries) =>
    words(`100.0.0.1 2a00::1 ${others}`).filter((address) =>
      new Destinations(entries).allowsAddress(new URL('https://a.test'), address),
    )
  assert.equal(allowedBy('*'), ['100.0.0.1', '2a00::1'])
  assert.equal(allowedBy('a.test', '10.0.0.0/8', '127.0.0.1:80'), ['100.0.0.1', '2a00::1', '10.0.0.1'])
})

test('a malformed entry is refused', () => {
  const entries = [
    '',
    'a b',
    'http://a.test',
    'a.test/x',
    '10.0.0.0/33',
    '10.0.0',
    'a*.test',
    'a.test:0',
    'a.test:65536',
  ]
  assert.equal(entries.filter(ruleOf), [])
})

test('Retry-After holds seconds or a date, and is limited', () => {
  const texts = ['7', 'Thu, 01 Jan 1970 00:01:00 GMT', '9'.repeat(400), 'soon', '', undefined]
  assert.equal(
    texts.map((text) => retryAfterMsOf(text, 1_000)),
    [7_000, 59_000, limits.pushRetryAfterMsMax, 0, 0, 0],
  )
})

test('the content type is that of the message, or else follows from the body', () => {
  const secret = `whsec_${btoa('k'.repeat(24))}`
  const typeOf = (value, headers = {}) =>
    webhookHeadersOf({ value: Buffer.from(value), headers, feed: 'f', index: 0, attempt: 1 }, { secret }, 0)[
      'content-type'
    ]
  assert.equal(
    [typeOf('{}'), typeOf('é'), typeOf([0xff]), typeOf('{}', { 'content-type': 'text/csv; header=present' })],
    ['application/json', 'text/plain; charset=utf-8', 'application/octet-stream', 'text/csv; header=present'],
  )
})

test.run()
