import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId } from '../../../node/base/types.ts'
import { StalledFeeds } from '../../../node/messaging/group/lending/stalled-feeds.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')
const feed = 'feed' as FeedId
const stalledMs = limits.groupLoanStalledMs

test('a borrower delays missing records only while their feed does not advance', () => {
  let last = 3
  const feeds = new StalledFeeds(() => last)
  feeds.onMissed(feed, 9, 0)
  feeds.onMissed(feed, 9, stalledMs - 1)
  assert.is(feeds.delayMsOf(feed, 9, stalledMs - 1), 0)
  assert.is(feeds.delayMsOf(feed, 9, stalledMs), stalledMs)
  assert.is(feeds.delayMsOf(feed, 3, stalledMs), 0)
  last = 4
  assert.is(feeds.delayMsOf(feed, 9, stalledMs), 0)
})

test.run()
