import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('prefetching')

test('a message that has waited on its peer gets the whole visibility timeout', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const queue = a.queue('jobs', { visibilityMs: 8_000 })
    await Promise.all([0, 1, 2, 3, 4].map((value) => queue.send(value)))
    const records = queue.consume({ concurrency: 10 })[Symbol.asyncIterator]()
    // The first request asks for one message, and the second for four.
    for (let count = 0; count < 4; count++) await (await records.next()).value.ack()
    await world.sleep(1_500)
    const { value: last } = await records.next()
    assert.equal(await b.queue('jobs').receive({ waitMs: 7_800 }), [])
    await last.ack()
  }))

test.run()
