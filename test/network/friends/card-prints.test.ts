import * as assert from 'uvu/assert'
import { WireError } from '../../../node/base/wire/error.ts'
import { peerIdOf } from '../../../node/base/wire/key.ts'
import { answerList, answerPrints, firstPrints } from '../../../node/network/friends/card-prints.ts'
import { type DigestEntry, decodeFriendFrame, encodeFriendFrame } from '../../../node/network/friends/frame.ts'
import { Rng } from '../../../sim/world/random.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('friends')

const random = new Rng('prints')
const cards = Array.from({ length: 900 }, (_, i) => ({ peer: peerIdOf(random.bytes(32)), issued: 1.7e12 + i }))

/** Runs a comparison to its end. Returns the bytes sent, and the entries that each side has listed. */
function compare(...sides: [DigestEntry[], DigestEntry[]]) {
  const listed: [string[], string[]] = [[], []]
  let bytes = 0
  const send = (from: 0 | 1, sent: Uint8Array) => {
    const to = from === 0 ? 1 : 0
    const frame = decodeFriendFrame(sent)
    bytes += sent.length
    if (frame?.type === 'digest') listed[from].push(...frame.entries.map(({ peer }) => peer))
    if (frame?.type === 'prints') for (const answer of answerPrints(sides[to], frame)) send(to, answer)
    if (frame?.type === 'list') for (const answer of answerList(sides[to], frame)) send(to, answer)
  }
  send(0, firstPrints(sides[0]))
  return { bytes, listed }
}

test('equal cards are compared with one small frame', () => {
  assert.is(compare(cards, cards.toReversed()).bytes, 73)
})

test('a missing card and an outdated card are found without listing the other cards', () => {
  const [first, second, third, ...rest] = cards as [DigestEntry, DigestEntry, DigestEntry]
  const { bytes, listed } = compare([first, third, ...rest], [second, { ...third, issued: third.issued + 1 }, ...rest])
  assert.ok(listed[0].includes(first.peer) && listed[0].includes(third.peer))
  assert.ok(listed[1].includes(second.peer) && listed[1].includes(third.peer))
  assert.ok(bytes < 2_000, `${bytes} bytes`)
})

test('a peer without cards is told of all cards, whichever side starts', () => {
  assert.is(compare([], cards).listed[1].length, cards.length)
  assert.is(compare(cards, []).listed[0].length, cards.length)
})

test('a range that does not exist is malformed', () => {
  for (const [depth, prefix] of [[8, 0] as const, [1, 16] as const]) {
    const bytes = encodeFriendFrame({ type: 'list', range: { depth, prefix }, parts: 1 })
    assert.throws(
      () => decodeFriendFrame(bytes),
      (error: unknown) => error instanceof WireError,
    )
  }
})

test.run()
