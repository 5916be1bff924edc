import * as assert from 'uvu/assert'
import { TopicWatch } from '../../../node/messaging/topic/topic-watch.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('a pattern connects in turn to each peer whose card cannot list all of its topics', () => {
  const [reached, timers] = [[], new Set()]
  const cards = ['b', 'friend', 'a', 'small'].map((peer) => ({ peer, truncated: peer !== 'small' }))
  const stop = new TopicWatch({
    presence: { cards: () => cards, onChange: () => () => undefined },
    placement: { known: () => [] },
    sync: { friends: () => ['friend'], topicsOfFriends: () => [] },
    friends: { keep: () => undefined, reach: (peer) => reached.push(peer) },
    clock: { every: (_, act) => timers.add(act) && { cancel: () => timers.delete(act) } },
    logQueueNames: () => [],
  }).watch(() => undefined)
  for (let turn = 0; turn < 3; turn++) for (const act of timers) act()
  assert.equal(reached, ['a', 'b', 'a'])
  stop()
  assert.is(timers.size, 0)
})

test.run()
