/** The other member of a pair fetches the first batches of a new queue's log, and the answer is held up. */
import * as assert from 'uvu/assert'
import { isLogTopic } from '../../../node/base/wire/topic.ts'
import { WantServer } from '../../../node/network/sync/serve.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { valuesOf } from './jobs.ts'

const test = suite('queue')

test('a new queue on a pair delivers soon after a pause that has interrupted a fetch', ({ use }) => {
  const { onWant } = WantServer.prototype
  use(() => Object.assign(WantServer.prototype, { onWant }))
  return simulate({ peers: 2 }, async (world) => {
    const [, peer] = world.peers
    for (const value of [1, 2, 3, 4, 5]) await peer.topic('jobs').publish(value)
    const wanted = Promise.withResolvers<void>()
    WantServer.prototype.onWant = function (want) {
      if (isLogTopic(want.topic)) wanted.resolve()
      return onWant.call(this, want)
    }
    const receiving = peer.queue('jobs').receive({ max: 10, waitMs: 20_000 })
    await wanted.promise
    await peer.pause()
    await world.sleep(4_500)
    await peer.resume()
    const resumedAt = world.now
    assert.equal(valuesOf(await receiving), [1, 2, 3, 4, 5])
    assert.ok(world.now - resumedAt < 5_000, `the messages took ${world.now - resumedAt} ms`)
  })
})

test.run()
