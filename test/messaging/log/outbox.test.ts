import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { decodeLogFrame, type Piece } from '../../../node/messaging/log/transport/message.ts'
import { Assembly, Outbox } from '../../../node/messaging/log/transport/outbox.ts'
import type { Link } from '../../../node/network/host/link.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')

test('large messages travel in pieces, one after the other, and only while the other side reads', async () => {
  const sent: Piece[] = []
  let read = () => {}
  const link = {
    open: true,
    send: (frame: Uint8Array) => {
      assert.ok(frame.length <= limits.frameBytesMax)
      return sent.push(decodeLogFrame(frame) as Piece) % 2 === 1
    },
    writable: () =>
      new Promise<void>((resolve) => {
        read = resolve
      }),
  }
  const outbox = new Outbox(link as unknown as Link)
  const messages = [Buffer.alloc(3 * limits.chunkBytes + 1, 'a'), Buffer.from('b')]
  for (const message of messages) outbox.send(message)
  assert.is(sent.length, 2)
  while (outbox.isSending) {
    read()
    await new Promise((resolve) => setImmediate(resolve))
  }
  const assembly = new Assembly()
  assert.equal(
    sent
      .flatMap((piece) => assembly.add(piece) ?? [])
      .map((message) => Buffer.compare(message, messages.shift() ?? message)),
    [0, 0],
  )
})

test('a message without an end is refused before it fills the memory', () => {
  const assembly = new Assembly()
  const bytes = new Uint8Array(limits.logMessageBytesMax / 2)
  const add = () => assembly.add({ type: 'piece', bytes, isLast: false })
  add()
  add()
  assert.throws(add, /too many records/)
})

test.run()
