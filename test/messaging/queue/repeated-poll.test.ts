/** A link reopens, so a poll is sent again while the empty answer to its first copy is on its way. */
import * as assert from 'uvu/assert'
import { Dispatcher } from '../../../node/messaging/lending/leader/dispatcher.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

test('the second copy of an answered poll takes no message', ({ use }) => {
  const { take } = Dispatcher.prototype
  use(() => Object.assign(Dispatcher.prototype, { take }))
  Dispatcher.prototype.take = async function (request, arrivedAt) {
    Object.assign(Dispatcher.prototype, { take })
    const answer = await this.take(request, arrivedAt)
    this.take({ ...request, isRepeat: true }, arrivedAt).catch(assert.unreachable)
    return answer
  }
  return simulate({ peers: 2 }, async (world) => {
    const queue = world.peers[1].queue('jobs')
    assert.equal(await queue.receive({ waitMs: 5_000 }), [])
    await queue.send('job')
    const [record] = await queue.receive({ waitMs: 20_000 })
    assert.equal([record?.value, record?.attempt], ['job', 1])
  })
})

test.run()
