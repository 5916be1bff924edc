/** A peer opens queues on its own, without knowing their settings, while an application opens them with its options. */
import * as assert from 'uvu/assert'
import { Queues as SqsQueues } from '../../../node/gateway/sqs/queues.ts'
import { simulate } from '../../../sim/index.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('messaging/queue/opening')
const openers = {
  'the application': (peer) => async (name) => (await peer.queue(name).stats()).settings,
  SQS: (peer) => {
    const queues = new SqsQueues(peer.broker, peer)
    return async (name) => (await queues.get(name)).core.backend.settings
  },
}

/** For each delay: creates a queue, has another peer start to open it, and calls `check` there after the delay. */
function whileOpening(openerOn, options, check) {
  return simulate({ peers: 3 }, async (world) => {
    const [first, , last] = world.peers
    const peer = await new Promise((resolve) => last.run(resolve))
    const inside = (act) => new Promise((resolve, reject) => last.run(() => act().then(resolve, reject)))
    const open = openerOn(peer)
    for (const ms of [0, 1, 2, 4, 8, 16, 32, 64, 128]) {
      const name = `jobs-${ms}`
      const { settings } = await first.queue(name, options).stats()
      await world.sleep(500)
      const opening = inside(() => open(name))
      await world.sleep(ms)
      await check(async (asked) => (await last.queue(name, asked).stats()).settings, settings)
      assert.equal(await opening, settings)
    }
  })
}

for (const [who, openerOn] of Object.entries(openers)) {
  for (const options of [{ fifo: true }, { maxReceives: 3 }])
    test(`a queue with ${JSON.stringify(options)} opens with these options while ${who} is opening it`, () =>
      whileOpening(openerOn, options, async (openWith, settings) => assert.equal(await openWith(options), settings)))

  test(`wrong options are refused while ${who} is opening the queue, and the queue still opens`, () =>
    whileOpening(openerOn, { fifo: false }, async (openWith) =>
      assert.is(await codeOf(openWith({ fifo: true })), 'GroupConflict'),
    ))
}

test.run()
