import * as assert from 'uvu/assert'
import type { TopicName } from '../../../node/base/types.ts'
import { type Batch, openHead } from '../../../node/base/wire/head.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { type HeadInput, judgeHead, nearBatches } from '../../../node/network/sync/judge.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import type { FeedRange } from '../../../node/storage/store/topic-log.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sync')
const topic = 'orders' as TopicName
const writer = new FeedWriter(signingKeyOf(new Uint8Array(32).fill(1)), topic, 1, new Uint8Array(8))
const batches: Batch[] = Array.from({ length: nearBatches + 5 }, (_, i) =>
  seal(writer, [{ value: new Uint8Array(1), time: i }], { time: i, tick: 0 }),
)
const head = (seq: number) => (batches[seq - 1] as Batch).head

/** The feed, held up to `last`. */
function held(last: number, some: Partial<FeedRange> = {}): FeedRange {
  const { hash, author } = head(last)
  return { base: 1, last, hash, nextIndex: last, author, forked: false, started: 1, isSplit: false, ...some }
}

function forged(seq: number) {
  const bytes = new Uint8Array(head(seq).bytes)
  bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1
  return openHead(bytes)
}

const table: [says: string, verdict: string, input: Partial<HeadInput> & Pick<HeadInput, 'head'>][] = [
  ['the next one with its body is stored', 'store', { head: head(3), hasBody: true, range: held(2) }],
  ['the first one of a new feed is stored', 'store', { head: head(1), hasBody: true, range: undefined }],
  [
    'the next one after what is being stored is stored',
    'store',
    { head: head(5), hasBody: true, range: held(2), arriving: 4 },
  ],
  [
    'one that is being stored is fetched again only if that fails',
    'fetch',
    { head: head(4), hasBody: true, range: held(2), arriving: 4 },
  ],
  ['the next one without a body is fetched', 'fetch', { head: head(3), range: held(2) }],
  ['one further ahead is fetched with those before it', 'fetch', { head: head(5), hasBody: true, range: held(2) }],
  ['the last one that counts as near is fetched', 'fetch', { head: head(nearBatches + 2), range: held(2) }],
  ['one far ahead is fetched and not forwarded', 'fetch-only', { head: head(nearBatches + 3), range: held(2) }],
  [
    'one that comes while too many wait is fetched and not forwarded',
    'fetch-only',
    { head: head(3), range: held(2), pendingCount: 10 },
  ],
  ['our newest batch is forwarded', 'forward', { head: head(2), range: held(2) }],
  ['a recent batch is forwarded', 'forward', { head: head(1), range: held(2) }],
  ['an old batch is not forwarded again', 'ignore', { head: head(1), range: held(nearBatches + 2) }],
  [
    'another head with the number of our newest is stored, which proves the fork',
    'store',
    { head: head(2), range: held(2, { hash: new Uint8Array(32) }) },
  ],
  ['batches of forked feeds are ignored', 'ignore', { head: head(3), range: held(2, { forked: true }) }],
  ['batches of topics that we do not carry are ignored', 'ignore', { head: head(3), range: held(2), isCarried: false }],
  ['a forged head is refused', 'reject', { head: forged(3), range: held(2) }],
  [
    'the next one from its author is verified when it is stored',
    'store',
    { head: forged(3), hasBody: true, range: held(2), isForwarded: false },
  ],
  [
    'a forged head from its author is refused if it is not the next',
    'reject',
    { head: forged(4), hasBody: true, range: held(2), isForwarded: false },
  ],
  ['a forged head is refused even if we do not carry the topic', 'reject', { head: forged(3), isCarried: false }],
  ['a head of another topic is refused', 'reject', { head: head(3), topic: 'others', range: held(2) }],
]

for (const [says, verdict, input] of table) {
  test(says, () => {
    const full: HeadInput = {
      topic,
      hasBody: false,
      range: undefined,
      arriving: 0,
      isCarried: true,
      isForwarded: true,
      pendingCount: 0,
      ...input,
    }
    assert.is(judgeHead(full, 10), verdict)
  })
}

test.run()
