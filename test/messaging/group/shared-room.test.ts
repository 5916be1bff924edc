import * as assert from 'uvu/assert'
import { SharedRoom } from '../../../node/messaging/group/pattern/shared-room.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

test('a topic that has records alone takes all the room', () => {
  const room = new SharedRoom<string>(10)
  assert.is(room.roomFor('busy'), 10)
  room.onTaken('busy', 10)
  assert.not(room.onReady('busy'), 'there is no room for a turn')
  assert.not(room.onReleased('busy'), 'its dispatcher fills the room by itself')
  assert.is(room.roomFor('busy'), 1)
})

test('topics that wait take turns, and nobody takes anything out of turn', () => {
  const room = new SharedRoom<string>(4)
  room.onTaken('busy', 4)
  for (const topic of ['busy', 'a', 'b']) room.onReady(topic)
  assert.ok(room.onReleased('busy'))
  assert.is(room.roomFor('busy'), 0)
  const turns: (string | undefined)[] = []
  for (let i = 0; i < 6; i++) {
    const topic = room.nextTurn() as string
    turns.push(topic)
    assert.is(room.roomFor(topic), 1)
    room.onTaken(topic, 1)
    room.onReady(topic)
    assert.is(room.nextTurn(), undefined)
    room.onReleased(topic)
  }
  assert.equal(turns, ['busy', 'a', 'b', 'busy', 'a', 'b'])
})

test('a topic whose records are held up by something else gives its turn away', () => {
  const room = new SharedRoom<string>(1)
  room.onReady('a')
  assert.is(room.nextTurn(), 'a')
  room.onReady('a')
  assert.is(room.nextTurn(), undefined)
})

test.run()
