/** What records show where they are printed, written and copied. */
import { inspect } from 'node:util'
import * as assert from 'uvu/assert'
import type { Message } from '../../../node/index.ts'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('records are printed, written as JSON and copied with all that they tell', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue('jobs')
    await queue.send({ id: 1 }, { headers: { from: 'web' } })
    const [read] = (await a.read('jobs')) as [Message<unknown>]
    const { topic, value, key, headers, time, publisher, feed, seq, index, id, offset } = read
    const fields = { topic, value, key, headers, time, publisher, feed, seq, index, id, offset }
    const [browsed] = await queue.browse()
    const [received] = await queue.receive({ waitMs: 1_000 })
    const { attempt, fencingToken, receipt } = received ?? {}
    for (const [record, told] of [
      [read, fields],
      [browsed, fields],
      [received, { ...fields, attempt, fencingToken, receipt }],
    ] as const) {
      assert.equal(record?.toJSON(), told)
      assert.is(JSON.stringify(record), JSON.stringify(told))
      assert.is(inspect(record), inspect(told))
    }
    assert.equal([value, headers, attempt], [{ id: 1 }, { from: 'web' }, 1])
  }))

test('bytes are base64 in JSON, and what nobody can read is printed with the reason', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    await a.topic<Uint8Array>('raw', { codec: 'bytes' }).publish(Uint8Array.of(255, 254))
    for await (const record of a.topic('raw', { codec: 'bytes' }).subscribe({ from: 'earliest' })) {
      assert.equal(record.toJSON().value, { base64: '//4=' })
      assert.match(inspect(record), 'value: Uint8Array(2) [ 255, 254 ]')
      break
    }
    const [unreadable] = await a.read('raw')
    assert.match(inspect(unreadable), 'CodecFailed')
    assert.is((await refusal((async () => JSON.stringify(unreadable))())).code, 'CodecFailed')
  }))

test.run()
