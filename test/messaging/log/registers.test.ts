/** Registers of a partition, and requests for them. */
import * as assert from 'uvu/assert'
import type { TopicName } from '../../../node/base/types.ts'
import { Registers } from '../../../node/messaging/log/state/registers.ts'
import { RegisterRequests } from '../../../node/messaging/log/transport/register-requests.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const bytes = (text: string) => new TextEncoder().encode(text)
const topic = '$logs.test.0' as TopicName

test('a register is what was committed last, and a lost lead takes the others back', () => {
  const registers = new Registers()
  const first = registers.set('a', bytes('1'))
  assert.is(registers.committed('a'), undefined)
  registers.commit([first])
  registers.set('a', bytes('2'))
  assert.equal(registers.get('a')?.value, bytes('2'))
  registers.rollBack()
  assert.equal(registers.get('a')?.value, bytes('1'))
  const removal = registers.set('a', bytes(''))
  assert.is(registers.get('a'), undefined)
  assert.ok(removal.version > first.version)
  registers.commit([removal])
  assert.is(registers.size, 0)
})

test('a request is repeated until the leader answers, and says whether it was the one that set the register', async () => {
  const clock = handClock()
  const sent: number[] = []
  const lateError = () => new Error('nobody leads')
  const requests = new RegisterRequests({
    clock,
    send: (_topic, id) => void sent.push(id),
    roundTripMs: () => 0,
    lateError,
  })
  const answer = requests.ask(topic, { name: 'a', expect: 0, value: bytes('mine') }, 10_000)
  clock.pass(1_000)
  requests.tick()
  requests.onLeader(topic)
  assert.equal(sent, [1, 1, 1])
  requests.onAnswer(topic, 1, { version: 4, value: bytes('mine') })
  assert.is((await answer).isSet, true)
  const other = requests.ask(topic, { name: 'a', expect: 0, value: bytes('mine') }, 10_000)
  requests.onAnswer(topic, 2, { version: 5, value: bytes('theirs') })
  assert.is((await other).isSet, false)
  const late = requests.ask(topic, { name: 'a', value: bytes('') }, 10_000).catch((error) => error.message)
  clock.pass(10_000)
  requests.tick()
  assert.is(await late, 'nobody leads')
})

test.run()
