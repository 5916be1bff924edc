import * as assert from 'uvu/assert'
import type { FeedId, TopicName } from '../../../node/base/types.ts'
import { decodeFrame, encodeFrame, type Frame } from '../../../node/base/wire/frame.ts'
import { openHead } from '../../../node/base/wire/head.ts'
import { peerIdOf, signingKeyOf } from '../../../node/base/wire/key.ts'
import { MessageReader, MessageWriter } from '../../../node/base/wire/protobuf.ts'
import { decodeFriendFrame, encodeFriendFrame, type FriendFrame } from '../../../node/network/friends/frame.ts'
import { openCard, openRenewal, renewalOf, signCard } from '../../../node/network/presence/card.ts'
import { bytesOf, hexOf, throwsWire } from '../../helper/bytes.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('wire/protobuf')

/** Field 500, which no message has, with every wire type. */
const unknown: Record<string, string> = {
  'a number': 'a01f 01',
  'a number of 2^53': 'a01f 8080808080808010',
  'the largest number': 'a01f ffffffffffffffffff01',
  'a negative int64': 'a01f 9cffffffffffffffff01',
  'a number in more bytes than it needs': 'a01f 818000',
  '8 bytes': 'a11f ffffffffffffffff',
  text: 'a21f 03 616263',
  nothing: 'a21f 00',
  'a group with a group in it': 'a31f 08ffffffffffffffffff01 a31f 1201ff a41f a41f',
  '4 bytes': 'a51f ffffffff',
}

/** Fields that are messages themselves. */
interface Shape {
  [field: number]: Shape
}

/** Inserts `extra` at each place between fields, also in inner messages: one result for each place. */
function* sprinkled(message: Uint8Array, extra: Uint8Array, shape: Shape): Generator<Uint8Array> {
  let before: Uint8Array = new Uint8Array(0)
  for (let at = 0; ; ) {
    yield joined([before, extra, message.subarray(at)])
    if (at >= message.length) return
    const { field, content, end } = fieldAt(message, at)
    const inner = shape[field]
    if (inner !== undefined && content !== undefined) {
      for (const changed of sprinkled(content, extra, inner))
        yield joined([before, new MessageWriter().bytes(field, changed).finish(), message.subarray(end)])
    }
    before = message.subarray(0, end)
    at = end
  }
}

/** Plain bytes, as frames come from the network. */
function joined(parts: Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}

/** Reads varint and bytes fields with short tags and lengths. */
function fieldAt(message: Uint8Array, at: number): { field: number; content?: Uint8Array; end: number } {
  const tag = message[at] as number
  const [value, start] = varintAt(message, at + 1)
  if ((tag & 7) === 0) return { field: tag >> 3, end: start }
  return { field: tag >> 3, content: message.subarray(start, start + value), end: start + value }
}

function varintAt(message: Uint8Array, at: number): [value: number, end: number] {
  for (let value = 0, scale = 1, next = at; ; scale *= 128) {
    const byte = message[next++] as number
    value += (byte & 127) * scale
    if (byte < 128) return [value, next]
  }
}

const keys = [1, 2].map((i) => signingKeyOf(new Uint8Array(32).fill(i)))
const [key, otherKey] = keys as [(typeof keys)[0], (typeof keys)[0]]
const peer = peerIdOf(key.publicKey)
const topic = 'a.b' as TopicName
const feed = '000102030405060708090a0b0c0d0e0f' as FeedId
const mark = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8)
const [head, body] = [Uint8Array.of(9, 9), Uint8Array.of(1, 2, 3)]

const friendFrames: [frame: FriendFrame, shape: Shape][] = [
  [{ type: 'cards', items: [{ bytes: head, ageMs: 5 }] }, { 1: { 1: {} } }],
  [{ type: 'renewals', items: [{ bytes: head, ageMs: 5 }] }, { 10: { 1: {} } }],
  [{ type: 'digest', entries: [{ peer, issued: 300 }], answer: true }, { 2: { 1: {} } }],
  [{ type: 'want', peers: [peer] }, { 3: {} }],
  [{ type: 'reach', peers: [peer] }, { 11: {} }],
  [{ type: 'reached', peers: [peer] }, { 12: {} }],
  [{ type: 'carry', topic, extra: true }, { 4: {} }],
  [{ type: 'bridge', topic, path: [peer], found: undefined }, { 13: {} }],
  [{ type: 'seek', topic, path: [], peer }, { 14: {} }],
  [{ type: 'ping', nonce: 300 }, { 5: {} }],
  [{ type: 'pong', nonce: 300 }, { 6: {} }],
  [{ type: 'bye', reason: 'leaving' }, { 7: {} }],
  [{ type: 'ask', id: new Uint8Array(16), hops: 2, question: head }, { 8: {} }],
  [
    { type: 'answer', id: new Uint8Array(16), key: key.publicKey, answer: head, signature: new Uint8Array(64) },
    { 9: {} },
  ],
]

const syncFrames: [frame: Frame, shape: Shape][] = [
  [{ type: 'digest', ask: 1, prints: [{ topic, held: true, print: mark }], answer: 2 }, { 1: { 2: {} } }],
  [
    {
      type: 'frontier',
      topic,
      answer: true,
      buckets: new Uint8Array(0),
      entries: [{ feed, base: 1, last: 300, mark }],
      more: true,
    },
    { 2: { 4: {} } },
  ],
  [{ type: 'buckets', topic, prints: new Uint8Array(2_048) }, { 3: {} }],
  [{ type: 'want', id: 7, topic, feed, from: 1, to: 2, budget: 4096 }, { 4: {} }],
  [{ type: 'batch', id: 7, head, body }, { 5: {} }],
  [{ type: 'chunk', id: 7, body }, { 6: {} }],
  [{ type: 'end', id: 7, reason: 'gone', base: 9 }, { 7: {} }],
  [{ type: 'stored', topic, feed, seq: 300, isBusy: false }, { 8: {} }],
  [{ type: 'more', id: 7, budget: 1 }, { 9: {} }],
  [{ type: 'cancel', id: 7 }, { 10: {} }],
  [{ type: 'fork', topic, a: head, b: body }, { 11: {} }],
  [{ type: 'split', topic, a: head, b: body }, { 13: {} }],
  [{ type: 'pushed', isPatient: true, head, body }, { 12: {} }],
]

for (const [name, hex] of Object.entries(unknown)) {
  const extra = bytesOf(hex, 'hex')
  const told = (bytes: Uint8Array) => `${name} in ${hexOf(bytes)}`

  test(`${name} that a later version adds to a frame, at any place, changes nothing`, () => {
    for (const [frame, shape] of friendFrames)
      for (const bytes of sprinkled(encodeFriendFrame(frame), extra, shape))
        assert.equal(decodeFriendFrame(bytes), frame, told(bytes))
    for (const [frame, shape] of syncFrames)
      for (const bytes of sprinkled(encodeFrame(frame), extra, shape))
        assert.equal(decodeFrame(bytes), frame, told(bytes))
  })

  test(`${name} that a later version adds to a card is signed and read over`, () => {
    const draft = { addresses: ['/ip4/127.0.0.1/tcp/1'], topics: [topic], role: 'peer', version: '9' } as const
    const { card, bytes } = signCard(
      { ...draft, addresses: [...draft.addresses], topics: [topic], storage: 'disk', issued: 5, ttlMs: 9 },
      key,
    )
    const plain = new MessageReader(bytes).bytes(1)
    for (const changed of sprinkled(plain, extra, {})) {
      const signature = key.sign(Buffer.concat([bytesOf('grapevine card 1\n'), changed]))
      const signed = new MessageWriter().bytes(1, changed).bytes(2, signature).finish()
      assert.equal(openCard(signed).card, card, told(changed))
    }
    // A later version writes new fields after the known ones.
    const later = Buffer.concat([plain, extra])
    const signature = key.sign(Buffer.concat([bytesOf('grapevine card 1\n'), later]))
    const signed = new MessageWriter().bytes(1, later).bytes(2, signature).finish()
    assert.equal(openRenewal(renewalOf(signed), signed)?.card, card)
  })

  test(`${name} that a later version adds to a head is signed and read over`, () => {
    const sample = encodeHeadOf(otherKey.publicKey)
    const plain = openHead(signedHead(sample)).fields
    for (const changed of sprinkled(sample, extra, {}))
      assert.equal(openHead(signedHead(changed)).fields, plain, told(changed))
  })
}

function encodeHeadOf(author: Uint8Array): Uint8Array {
  const out = new MessageWriter().bytes(1, author).text(2, topic).int(3, 5).bytes(4, mark).int(5, 1).int(6, 2)
  const hash = new Uint8Array(32)
  return out
    .bytes(8, hash)
    .bytes(9, hash)
    .int(10, 100)
    .int(11, 100)
    .int(13, 2 ** 40)
    .int(14, 3)
    .finish()
}

function signedHead(encoded: Uint8Array): Uint8Array {
  const signature = otherKey.sign(Buffer.concat([bytesOf('grapevine head 1\n'), encoded]))
  return new MessageWriter().bytes(1, encoded).bytes(2, signature).finish()
}

test('a field that we ask for must be a number that we can hold', () => {
  const read = (hex: string) => new MessageReader(bytesOf(hex, 'hex')).int(1)
  assert.is(read('08 ffffffffffffff0f'), Number.MAX_SAFE_INTEGER)
  assert.is(read('08 818000'), 1)
  throwsWire(() => read('08 8080808080808010'), '2^53')
  throwsWire(() => read('08 ffffffffffffffffff01'), 'a negative int64')
  throwsWire(() => read('08 ffffffffffffffffffff01'), 'a varint of 11 bytes')
  throwsWire(() => read('08 80'), 'half a varint')
})

test.run()
