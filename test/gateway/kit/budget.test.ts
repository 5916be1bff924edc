/** The memory of connections, and their deadlines, on byte streams and a clock that the test moves. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerEvent } from '../../../node/base/types.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { PeerBudget } from '../../../node/gateway/kit/budget.ts'
import { ClientConnection } from '../../../node/gateway/kit/connection.ts'
import { Connection as ServedConnection } from '../../../node/gateway/served.ts'
import { handClock } from '../../helper/clock.ts'
import { suite } from '../../helper/suite.ts'
import { FakeStream } from './fake-stream.ts'

const test = suite('kit')
const MiB = 2 ** 20
const large = new Uint8Array(16 * MiB)
const login = { user: anybody, isAdministrator: true, isValid: () => true }

function begin() {
  const clock = handClock()
  const memory = new PeerBudget(clock)
  const events: PeerEvent[] = []
  const report = (event: PeerEvent) => {
    events.push(event)
    return () => undefined
  }
  const connect = ({ logsIn = true, heartbeatMs = 0 } = {}) => {
    const stream = new FakeStream()
    const told: string[] = []
    const served = new ServedConnection({ clientOf: () => assert.unreachable() as never, onClosed() {} })
    const parts = {
      stream,
      clock,
      memory,
      served,
      unnamed: new Set(),
      broker: {
        report,
        pressure: {},
        view: { isFresh: true, barrier() {}, fresh() {} },
        connections: { open: new Set() },
      },
      onClosed() {},
    }
    const connection = new ClientConnection({ ...parts, stalls: { current: () => undefined } }, () => ({
      onData() {},
      onRoom: () => told.push('room'),
      onForced: () => told.push('forced'),
      onClosed() {},
      renew() {},
      describe: () => ({ protocol: 'test', namespace: '/', channels: 0, client: {} }),
    }))
    if (logsIn) connection.open(login, heartbeatMs === 0 ? undefined : { ms: heartbeatMs, send() {} })
    const send = (bytes: Uint8Array) => {
      connection.outbox.add(bytes)
      connection.outbox.flush()
    }
    return { stream, connection, told, send, budget: connection.budget, outbox: connection.outbox }
  }
  return { clock, memory, events, connect }
}

test('a large message for many consumers goes to as many at a time as the peer has memory for', () => {
  const { clock, memory, connect } = begin()
  const clients = Array.from({ length: 100 }, () => connect())
  const waiting = new Set(clients)
  for (let round = 0; waiting.size > 0; round++) {
    assert.ok(round < 10)
    for (const client of waiting) {
      if (client.outbox.isFull) continue
      client.send(large)
      waiting.delete(client)
    }
    assert.ok(memory.bytes <= limits.allClientsBytesMax + large.length)
    for (const { stream } of clients) stream.read()
    clock.pass(0)
    for (const { told } of waiting) assert.is(told.pop(), 'room')
  }
  assert.equal([memory.bytes, clock.timers], [0, 0])
})

test('clients that do not read lose their connections only when others need the memory', () => {
  const { clock, events, connect } = begin()
  const stuck = Array.from({ length: 16 }, () => connect())
  for (const { send } of stuck) send(large)
  clock.pass(10 * limits.clientStalledMs)
  assert.ok(stuck.every(({ stream }) => !stream.isDestroyed))
  const [latest, other] = [connect(), connect()]
  latest.send(large)
  assert.ok(other.outbox.isFull)
  clock.pass(1_000)
  assert.is(stuck.filter(({ stream }) => stream.isDestroyed).length, 1)
  assert.equal([latest.stream.isDestroyed, other.told], [false, ['room']])
  assert.equal(
    events.map(({ type }) => type),
    ['limit-reached'],
  )
})

test('a client that does not read its answers is not read, and is gone after two heartbeats', () => {
  const { clock, connect } = begin()
  const { stream, send } = connect({ heartbeatMs: 1_000 })
  for (let i = 0; i < 3; i++) send(large)
  assert.ok(stream.isPaused)
  stream.read()
  assert.not(stream.isPaused)
  for (let i = 0; i < 3; i++) send(large)
  clock.pass(2_000)
  assert.not(stream.isDestroyed)
  clock.pass(1_000)
  assert.ok(stream.isDestroyed)
})

test('kept bytes are refused beyond the budget of the connection, and wait for the budget of the peer', () => {
  const { clock, memory, connect } = begin()
  const [first, second, third, small] = [connect(), connect(), connect(), connect()]
  assert.ok(first.budget.keep(96 * MiB) && second.budget.keep(96 * MiB))
  assert.not(first.budget.keep(1))
  assert.ok(third.budget.keep(16 * MiB) && small.budget.keep(1_000))
  assert.equal([third.stream.isPaused, small.stream.isPaused, small.outbox.isFull], [true, false, false])
  first.budget.release(96 * MiB)
  clock.pass(0)
  assert.equal([third.stream.isPaused, memory.kept], [false, 112 * MiB + 1_000])
})

test('transactions that all wait for memory do not wait for ever', async () => {
  const { clock, memory, connect } = begin()
  const clients = [60, 70, 62].map((size) => ({ size, ...connect() }))
  for (const { budget, size } of clients) budget.keep(size * MiB)
  for (const { budget } of clients) budget.keep(MiB)
  assert.ok(clients.every(({ stream }) => stream.isPaused))
  clock.pass(limits.clientStalledMs + 1_000)
  assert.equal(
    clients.map(({ told }) => told),
    [[], ['forced'], []],
  )
  assert.equal([clients[0]?.stream.isPaused, clients[2]?.stream.isPaused], [false, false])
  for (const { stream } of clients) stream.destroy()
  await Promise.resolve()
  clock.pass(0)
  assert.equal([memory.bytes, memory.budgets.size, clock.timers], [0, 0, 0])
})

test('a client has a limited time to log in, and to leave after the end', () => {
  const { clock, connect } = begin()
  const [silent, ended, idle] = [connect({ logsIn: false }), connect(), connect()]
  ended.connection.end()
  clock.pass(limits.clientLoginMs)
  assert.equal(
    [silent, ended, idle].map(({ stream }) => stream.isDestroyed),
    [true, true, false],
  )
})

test('a pause of the peer does not count towards the deadlines of its clients', () => {
  const { clock, connect } = begin()
  const clients = [connect({ logsIn: false }), connect({ heartbeatMs: 1_000 }), connect()]
  const destroyed = () => clients.map(({ stream }) => stream.isDestroyed)
  clients[2].connection.end()
  clock.stand(6 * limits.clientLoginMs)
  clock.pass(1_000)
  assert.equal(destroyed(), [false, false, false])
  clock.pass(limits.clientLoginMs)
  assert.equal(destroyed(), [true, true, true])
})

test('a silent client times out after the system clock was set back', () => {
  const { clock, connect } = begin()
  const { stream } = connect({ heartbeatMs: 1_000 })
  const { now } = clock
  clock.now = () => now() - 3_600_000
  clock.pass(3_000)
  assert.ok(stream.isDestroyed)
})

test.run()
