import fc from 'fast-check'
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Rules } from '../../../node/messaging/lending/rules.ts'
import { SharedMemory } from '../../../node/messaging/queue/temporary/memory.ts'
import { TemporaryQueue } from '../../../node/messaging/queue/temporary/queue.ts'
import type { TemporaryConsumer, TemporaryRecord } from '../../../node/messaging/queue/temporary/shared-queue.ts'
import { Flow } from '../../../node/messaging/topic/traffic.ts'
import { type HandClock, handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('temporary queue')

const bytes = (text: string) => new Uint8Array(Buffer.from(text))
const textOf = ({ value }: { value: Uint8Array }) => Buffer.from(value).toString()

interface Opened {
  queue: TemporaryQueue
  clock: HandClock
  memory: SharedMemory
  /** Limits that are reported now. */
  reached: Set<string>
  /** Dead letters, each with its reason. */
  dead: string[]
  send(text: string, expiresMs?: number): boolean
}

function open(rules: Rules = {}): Opened {
  const [clock, reached, dead] = [handClock(), new Set<string>(), [] as string[]]
  const memory = new SharedMemory((limit) => {
    reached.add(limit)
    return () => reached.delete(limit)
  })
  const queue = new TemporaryQueue({
    name: 'replies',
    rules: () => rules,
    about: '',
    flow: new Flow(clock),
    onDead: (message, reason) => dead.push(`${textOf(message)} ${reason}`),
    clock,
    memory,
    bindings: { bind: async () => undefined, unbind: async () => undefined },
    onDeleted: () => undefined,
  })
  return { queue, clock, memory, reached, dead, send: (text, expiresMs) => queue.send(bytes(text), { expiresMs }) }
}

/** Has room for `credit` unsettled records. */
function consumer(credit = Number.POSITIVE_INFINITY, priority = 0) {
  const got: TemporaryRecord[] = []
  const isOut = ({ place }: TemporaryRecord) => place === 'out'
  const about: TemporaryConsumer = {
    hasRoom: () => got.filter(isOut).length < credit,
    onRecord: (record) => got.push(record),
    priority,
  }
  return { ...about, got, texts: () => got.map(textOf) }
}

test('a record that is given back takes its old place, and is marked as redelivered', async () => {
  const { queue, send } = open()
  for (const text of ['a', 'b', 'c', 'd']) send(text)
  const first = consumer(3)
  const end = queue.consume(first)
  assert.equal(first.texts(), ['a', 'b', 'c'])
  end()
  for (const at of [2, 0]) first.got[at]?.nack()
  first.got[0]?.ack()
  const second = consumer()
  queue.consume(second)
  assert.equal(second.texts(), ['a', 'c', 'd'])
  assert.equal(
    second.got.map(({ redelivered }) => redelivered),
    [true, true, false],
  )
  assert.equal(queue.counts(), { ready: 0, inFlight: 4, consumers: 1 })
})

test('records are delivered in the order of arrival, whatever comes back, and none twice at once', () => {
  const step = fc.oneof(
    fc.record({ act: fc.constant('send' as const) }),
    fc.record({ act: fc.constantFrom('take' as const, 'ack' as const, 'nack' as const), at: fc.nat(5) }),
  )
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const { queue, send, memory } = open()
      let sent = 0
      const [waiting, out] = [new Set<number>(), [] as TemporaryRecord[]]
      for (const step of steps) {
        if (step.act === 'send') {
          waiting.add(sent)
          send(String(sent++))
        } else if (step.act === 'take') {
          const record = queue.take()
          const oldest = waiting.size === 0 ? undefined : Math.min(...waiting)
          assert.is(record && Number(textOf(record)), oldest)
          waiting.delete(oldest as number)
          if (record !== undefined) out.push(record)
        } else {
          const [record] = out.splice(step.at, 1)
          if (record === undefined) continue
          record[step.act]()
          if (step.act === 'nack') waiting.add(Number(textOf(record)))
        }
        assert.equal([queue.ready, queue.counts().inFlight], [waiting.size, out.length])
      }
      queue.purge()
      for (const record of out) record.ack()
      assert.is(memory.bytes, 0)
    }),
    { seed: 1, numRuns: 500 },
  )
})

test('consumers take turns, those with a higher priority first', () => {
  const { queue, send } = open()
  const [a, b, urgent] = [consumer(), consumer(), consumer(1, 5)]
  for (const each of [a, b, urgent]) queue.consume(each)
  for (const text of ['1', '2', '3', '4', '5']) send(text)
  assert.equal([urgent.texts(), a.texts(), b.texts()], [['1'], ['2', '4'], ['3', '5']])
  urgent.got[0]?.ack()
  send('6')
  assert.equal(urgent.texts(), ['1', '6'])
})

test('messages expire when they are the oldest, and wait without a timer for each', () => {
  const { queue, send, clock, dead } = open({ expiresMs: 1_000 })
  send('long')
  send('short', 10)
  clock.pass(500)
  assert.equal([dead, clock.timers], [[], 1])
  clock.pass(500)
  assert.equal(dead, ['long expired', 'short expired'])
  assert.equal([queue.ready, clock.timers], [0, 0])
  send('taken')
  const record = queue.take()
  clock.pass(2_000)
  record?.nack()
  assert.is(queue.take(), undefined)
  assert.is(dead.at(-1), 'taken expired')
})

test('a full queue gives up its oldest message, or refuses the new one', () => {
  const dropping = open({ maxLength: 2 })
  for (const text of ['a', 'b', 'c']) assert.ok(dropping.send(text))
  assert.equal(dropping.dead, ['a maxlen'])
  const refusing = open({ maxBytes: 3, overflow: 'reject-publish' })
  assert.equal(
    ['aa', 'b', 'c'].map((text) => refusing.send(text)),
    [true, true, false],
  )
  assert.equal([refusing.queue.ready, refusing.dead], [2, []])
  const passing = open({ maxLength: 0 })
  const closed = open({ maxLength: 0, overflow: 'reject-publish' })
  for (const { queue } of [passing, closed]) queue.consume(consumer())
  assert.equal([passing.send('taken'), passing.dead, closed.send('refused')], [true, [], false])
})

test('rejected records are dead letters, and a deleted queue leaves nothing', () => {
  const { queue, send, memory, dead, clock } = open()
  for (const text of ['a', 'b', 'c']) send(text, 1_000)
  queue.take()?.reject()
  assert.equal(dead, ['a rejected'])
  const record = queue.take()
  queue.delete()
  record?.ack()
  record?.reject()
  assert.not(send('late'))
  assert.equal([dead.length, queue.ready, queue.counts().inFlight, memory.bytes, clock.timers], [1, 0, 0, 0, 0])
})

test('all queues of a peer together have a limit', () => {
  const { queue, send, memory, reached } = open()
  const others = limits.temporaryBytesMax - 1_000
  assert.ok(memory.take(others))
  assert.ok(send('a'))
  assert.is(reached.size, 0)
  assert.not(queue.send(new Uint8Array(1_000)))
  assert.equal([...reached], ['temporaryBytesMax'])
  memory.giveBack(others)
  assert.is(reached.size, 0)
})

test.run()
