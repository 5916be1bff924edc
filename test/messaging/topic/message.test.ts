import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { FeedId, TopicName } from '../../../node/base/types.ts'
import { signingKeyOf } from '../../../node/base/wire/key.ts'
import { openRecords } from '../../../node/base/wire/record.ts'
import { codecOf } from '../../../node/messaging/topic/codec.ts'
import { DeliveredMessage, recordsOf } from '../../../node/messaging/topic/message.ts'
import { FeedWriter } from '../../../node/storage/feed/writer.ts'
import { seal } from '../../helper/seal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('small batches count with all that keeping them open takes', () => {
  const key = signingKeyOf(new Uint8Array(32).fill(3))
  const writer = new FeedWriter(key, 'orders' as TopicName, 0, new Uint8Array(8))
  const batch = () => seal(writer, Array(3).fill({ value: new Uint8Array(1) }), { time: 1, tick: 0 })
  const first = batch()
  const records = recordsOf(first)
  assert.is(recordsOf(first), records)
  for (let i = 0; i < limits.openedBytesMax / 4_000; i++) recordsOf(batch())
  assert.is.not(recordsOf(first), records)
})

test('whoever keeps what acknowledges a record does not keep its batch', async () => {
  const key = signingKeyOf(new Uint8Array(32).fill(3))
  const writer = new FeedWriter(key, 'orders' as TopicName, 0, new Uint8Array(8))
  const acked: string[] = []
  const deliver = () => {
    const { head, body } = seal(writer, [{ value: new Uint8Array(1) }, { value: new Uint8Array(1) }], {
      time: 1,
      tick: 0,
    })
    const records = openRecords(body, 2)
    const ack = async (feed: FeedId, index: number) => void acked.push(`${feed}/${index}`)
    const message = new DeliveredMessage({ head, records, offset: 0, codec: codecOf('bytes'), ack }, 1)
    return { id: message.id, ack: message.ack, records: new WeakRef(records) }
  }
  const { id, ack, records } = deliver()
  // What was made in this turn is kept until the next.
  await setImmediate()
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  assert.is(records.deref(), undefined)
  await ack()
  assert.equal(acked, [id])
})

test.run()
