/** Large records are read from the disk only as fast as consumers take them. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { LoadBudget } from '../../../node/messaging/group/delivery/load-budget.ts'
import { codecOf } from '../../../node/messaging/topic/codec.ts'
import { handClock } from '../../helper/clock.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('group')
const MiB = 2 ** 20

test('a budget takes one record of any size, and more while the client and the peer have room', () => {
  const [clock, total] = [handClock(), { bytes: 0 }]
  const [first, second] = [new LoadBudget(clock, total), new LoadBudget(clock, total)]
  let calls = 0
  const onRoom = () => calls++
  assert.ok(first.hasRoom(limits.allGroupsLoadedBytesMax, onRoom))
  const endHold = first.hold(limits.allGroupsLoadedBytesMax)
  assert.ok(second.hasRoom(MiB, onRoom))
  second.hold(MiB)
  assert.equal([first.hasRoom(MiB, onRoom), second.hasRoom(MiB, () => undefined)], [false, false])
  endHold()
  clock.pass(1)
  assert.is(calls, 1)
  assert.equal([second.hasRoom(MiB, onRoom), second.hasRoom(limits.groupLoadedBytesMax, onRoom)], [true, false])
})

test(
  'a consumer with a high concurrency has few large records set aside, and gets all of them in order',
  async ({ use }) => {
    const queue = (await peerOf(use)).queue('jobs', { codec: 'bytes' })
    for (let n = 0; n < 100; n++) await queue.send(Buffer.alloc(MiB, n))
    const consumer = queue.backend.consume(codecOf('bytes'), { concurrency: 1_000 })
    const push = consumer.push.bind(consumer)
    let [pushed, taken, mostSetAside] = [0, 0, 0]
    consumer.push = (...record) => {
      mostSetAside = Math.max(mostSetAside, ++pushed - taken)
      push(...record)
    }
    await until(() => pushed > 0, 20_000)
    for await (const { value } of consumer) {
      assert.is(value[0], taken)
      if (++taken === 100) break
    }
    assert.ok(mostSetAside <= limits.groupLoadedBytesMax / MiB + 1, `${mostSetAside} records were set aside`)
  },
  { deadlineMs: 60_000 },
)

test.run()
