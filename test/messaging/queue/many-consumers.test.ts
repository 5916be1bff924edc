/** Idle consumers cost a message nothing, and still take turns. */
import * as assert from 'uvu/assert'
import { ConsumerRegistry } from '../../../node/messaging/lending/leader/consumer-registry.ts'
import { Dispatcher } from '../../../node/messaging/lending/leader/dispatcher.ts'
import { Selections } from '../../../node/messaging/lending/leader/selections.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

/** Counts how often the dispatcher looks at a request while it lends. */
function countLooks(use) {
  const counter = { looks: 0, isLending: false }
  const wrap = (prototype, name, around) => {
    const original = prototype[name]
    use(() => Object.assign(prototype, { [name]: original }))
    prototype[name] = function (...args) {
      return around(() => original.apply(this, args))
    }
  }
  const look = (call) => {
    counter.looks += Number(counter.isLending)
    return call()
  }
  wrap(ConsumerRegistry.prototype, 'isActive', look)
  wrap(Selections.prototype, 'of', look)
  wrap(Dispatcher.prototype, 'lend', (call) => {
    counter.isLending = true
    const served = call()
    counter.isLending = false
    return served
  })
  return counter
}

test('a job takes the same work with 30 and with 300 idle workers, and each worker has its turn', ({ use }) => {
  const counter = countLooks(use)
  return simulate({ peers: 1 }, async (world) => {
    const looksWith = async (workers: number) => {
      const queue = world.peers[0].queue<number>(`jobs-${workers}`)
      const stop = new AbortController()
      const served = new Set<number>()
      const working = Array.from({ length: workers }, async (_, worker) => {
        for await (const job of queue.consume({ signal: stop.signal })) {
          served.add(worker)
          await job.ack()
        }
      })
      await world.sleep(2_000)
      counter.looks = 0
      for (let job = 0; job < 30; job++) {
        await queue.send(job)
        await world.sleep(100)
      }
      const { looks } = counter
      stop.abort()
      await Promise.all(working)
      assert.is(served.size, 30)
      return looks
    }
    const few = await looksWith(30)
    assert.ok(few >= 30)
    assert.is(await looksWith(300), few)
  })
})

test.run()
