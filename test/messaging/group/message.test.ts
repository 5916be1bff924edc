import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, GroupOptions, PeerId, TopicName } from '../../../node/base/types.ts'
import { GrapevineError } from '../../../node/index.ts'
import { decodeMessage, encodeMessage, type GroupMessage } from '../../../node/messaging/group/journal/message.ts'
import { Indexes } from '../../../node/messaging/group/progress/indexes.ts'
import { checkGroupOptions, conflictOf, queueGroup } from '../../../node/messaging/group/settings.ts'
import { suite } from '../../helper/suite.ts'
import { settings } from './roster-simulation.ts'

const test = suite('group')
const feed = 'aa'.repeat(16) as FeedId
const peer = '12D3KooWa' as PeerId
const topic = 'orders' as TopicName
const text = (value: unknown) => Buffer.from(typeof value === 'string' ? value : JSON.stringify(value))

const all = (...indexes: number[]) => Indexes.of(indexes)[0] as Indexes

const beat: GroupMessage = { type: 'beat', run: 1, n: 1, leaving: false, held: [[0, 1]], claims: [[63, 9]] }
const work: GroupMessage = { type: 'work', feeds: [[feed, [[0, 1, all(3, 9)]], [[0, 0, all(3, 4)]]]] }
const noProgress = { feeds: {}, attempts: [] }
const opening = { settings, start: { since: 5, skip: { [feed]: 2 } }, created: 7 }

const snapshot = { type: 'sum', opened: { ...opening, by: peer }, terms: [], progress: noProgress }

test('every message is the same after encoding and decoding', () => {
  const progress = { feeds: { [feed]: { all: 3, slots: [[4, 5, [[7, 9]]]] } }, attempts: [[0, feed, 3, 1]] }
  const voters = { term: 1, epoch: 2, peers: [peer] }
  for (const message of [
    beat,
    { ...beat, heard: { [peer]: 4 }, voters },
    work,
    { ...work, era: [8, peer] },
    { ...work, ready: 3, visibilityMs: 30_000 },
    { type: 'open' as const, ...opening },
    { type: 'seek' as const, start: opening.start, time: 8 },
    { type: 'wait' as const, records: [[0, feed, 3, 60_000]] },
    { type: 'wait' as const, records: [[0, feed, 3, 60_000]], era: [8, peer] },
    { type: 'wait' as const, records: [[0, feed, 3, 60_000]], receipts: [[1, true]] },
    snapshot,
    { ...snapshot, terms: [1, 2], progress, voters },
    { ...snapshot, part: [0, 1], covers: { [feed]: 7 }, had: [[peer, feed, [[0, all(3, 9)]]]] },
    { ...snapshot, heard: { [peer]: 4 }, lent: [[0, feed, 3, peer, 500]] },
    { ...snapshot, lent: [[0, feed, 3, null, 0]] },
    { ...snapshot, sought: { start: { since: 0, skip: {} }, time: 8, by: peer } },
  ])
    assert.equal(decodeMessage(encodeMessage(message as GroupMessage)), message)
})

test('the bytes of a beat stay the same from version to version', () => {
  const encoded = '{"type":"beat","run":1,"n":1,"leaving":false,"held":[[0,1]],"claims":[[63,9]]}'
  assert.is(Buffer.from(encodeMessage(beat)).toString(), encoded)
})

test('fields and types of newer versions are passed over', () => {
  assert.equal(decodeMessage(text({ ...beat, mood: 'good' })), beat)
  assert.is(decodeMessage(text({ type: 'vote', for: 'me' })), 'unknown')
})

test('invalid messages are refused', () => {
  const wrong: unknown[] = [
    'nonsense',
    'null',
    '[]',
    { type: 7 },
    { ...beat, n: 0 },
    { ...beat, held: [[65, 1]] },
    { ...beat, held: [[0, -1]] },
    { ...beat, held: [[0, 1.5]] },
    { ...beat, claims: Array.from({ length: 66 }, () => [0, 1]) },
    { type: 'wait' },
    { type: 'wait', records: [7] },
    { type: 'wait', records: [[0, feed, 3]] },
    { type: 'wait', records: [[64, feed, 3, 0]] },
    { type: 'wait', records: [[0, 'feed', 3, 0]] },
    { type: 'wait', records: [[0, feed, 1.5, 0]] },
    { type: 'wait', records: [[0, feed, 3, -1]] },
    { type: 'wait', records: [[0, feed, 3, '0']] },
    { type: 'wait', records: [[0, feed, 3, limits.groupExtendMsMax + 1]] },
    { type: 'work' },
    { ...work, visibilityMs: -1 },
    { ...work, visibilityMs: limits.groupExtendMsMax + 1 },
    { ...work, feeds: {} },
    { ...work, feeds: [7] },
    { ...work, feeds: [[feed, []]] },
    { ...work, feeds: [[feed, [], {}]] },
    { ...work, feeds: [['feed', [], [[0, 0, [3, 3, '']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, []]]]] },
    { ...work, feeds: [[feed, [], [[0, 4, [3, 3, '']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, 0, '#']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, 3, '#']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, 4, '']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, 4, '##']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, 4, 1]]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, 4]]]]] },
    { ...work, feeds: [[feed, [[0, 1, [3, -1, '']]], []]] },
    { ...work, feeds: [[feed, [], [[0, 0, [3, Number.MAX_SAFE_INTEGER, '#']]]]] },
    { ...work, feeds: [[feed, [], [[0, 0]]]] },
    { ...work, feeds: [[feed, [], [[0, 0, 3]]]] },
    { ...work, feeds: [[feed, [], [[64, 0, [3, 3, '']]]]] },
    { ...work, feeds: [[feed, [], [[0, -1, [3, 3, '']]]]] },
    { ...work, feeds: [[feed, [[0, 1.5, [3, 3, '']]], []]] },
    { ...work, feeds: [[feed, [[0, 1, ['3', 3, '']]], []]] },
    { ...work, feeds: [[feed, Array.from({ length: limits.groupWorkMax + 1 }, () => [0, 1, [3, 3, '']]), []]] },
    { ...work, feeds: [[feed, [[0, 1, [3, 3 + limits.groupWorkMax, '#'.repeat(limits.groupWorkMax)]]], []]] },
    {
      ...work,
      feeds: [1, 2].map(() => [
        feed,
        [],
        Array.from({ length: limits.groupWorkMax / 2 + 1 }, () => [0, 0, [1, 1, '']]),
      ]),
    },
    { ...work, era: [8] },
    { type: 'open', ...opening, settings: { ...settings, type: 'anycast' } },
    { type: 'seek', start: { since: -1, skip: {} }, time: 8 },
    { type: 'seek', start: opening.start },
    { type: 'sum', opened: opening, terms: [], progress: noProgress },
    { ...snapshot, part: [0] },
    { ...snapshot, covers: { [feed]: 0 } },
    { ...snapshot, covers: { feed: 1 } },
    { ...snapshot, had: [[peer, feed, [[0, [3, 0, '#']]]]] },
    { ...snapshot, had: [[peer, feed, [[0, [0, 50_000, '#'.repeat(50_000)]]]]] },
    { ...snapshot, lent: [[0, feed, 3, peer, -1]] },
    { type: 'change', settings: { maxReceives: 0 }, time: 1 },
    { ...snapshot, changes: [{ settings: {}, time: 1 }] },
    { type: 'change', settings: { deadLetter: '../x' }, time: 1 },
  ]
  for (const one of wrong) assert.is(decodeMessage(text(one)), undefined, JSON.stringify(one))
  fc.assert(fc.property(fc.json(), (json) => typeof decodeMessage(text(json)) !== 'object'))
  fc.assert(fc.property(fc.uint8Array(), (bytes) => decodeMessage(bytes) === undefined))
})

function refusal(options: unknown, name = 'work'): { code: string; message: string } {
  try {
    checkGroupOptions(topic, name, options as GroupOptions)
  } catch (error) {
    if (error instanceof GrapevineError) return error
    throw error
  }
  throw new Error(`${JSON.stringify(options)} was taken`)
}

test('options have defaults, and the error for a wrong one says what it takes', () => {
  const times = { leaseMs: 5_000, visibilityMs: 5_000 }
  const usual = { type: 'shared', ...times, maxReceives: 5, deadLetter: 'orders.dead', quorum: false }
  assert.equal(checkGroupOptions(topic, 'work', {}), { settings: usual, asked: {}, from: 'latest' })
  assert.equal(checkGroupOptions(topic, 'work', { leaseMs: 9_000, maxReceives: 2 }).asked, { maxReceives: 2 })
  for (const [options, message] of [
    [{ type: 'anycast' }, 'option `type` is "anycast": it takes one of shared, key-shared, exclusive, failover'],
    [{ leaseMs: 10 }, 'option `leaseMs` is 10: it takes milliseconds from 1000'],
    [{ maxReceives: -1 }, 'option `maxReceives` is -1: it takes a whole number from 0 (no limit)'],
    [{ quorum: 'yes' }, 'option `quorum` is "yes": it takes true or false'],
    [{ from: 'yesterday' }, "option `from` is \"yesterday\": it takes 'earliest', 'latest' or a Date"],
    [{ deadLetter: 'orders' }, 'option `deadLetter` is the topic itself'],
    [{ leaseMillis: 5 }, 'option `leaseMillis` is not known: the valid options are type, leaseMs'],
  ] as const) {
    const { code, message: said } = refusal(options)
    assert.is(code, 'InvalidOption')
    assert.match(said, message)
  }
  assert.is(refusal({ deadLetter: 'a b' }).code, 'InvalidTopic')
  for (const name of ['', 'a.b', 'ü', 'x'.repeat(101)]) assert.match(refusal({}, name).message, 'option `name`')
})

test('a conflict of settings names what differs', () => {
  const place = { topic, group: 'work' }
  assert.is(conflictOf(place, settings, { ...settings }), undefined)
  const conflict = conflictOf(place, { ...settings, leaseMs: 9_000 }, settings)
  assert.equal(
    [conflict?.code, conflict?.data.asked.leaseMs, conflict?.data.has.leaseMs],
    ['GroupConflict', 9_000, 5_000],
  )
  assert.match(
    conflict?.message ?? '',
    'group work on orders exists with leaseMs 5000, but leaseMs 9000 was requested:',
  )
  const queue = conflictOf({ topic, group: queueGroup }, { ...settings, maxReceives: 3, quorum: true }, settings)
  assert.match(queue?.message ?? '', 'queue orders exists with quorum false, but quorum true was requested:')
})

test.run()
