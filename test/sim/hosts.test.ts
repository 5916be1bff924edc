/** How a run with hosts that fail is judged. */
import * as assert from 'uvu/assert'
import { Ledger } from '../../sim/real/hosts/ledger.ts'
import type { Line } from '../../sim/real/hosts/line.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')
const start = 1_000_000

function ledgerOf({ fifo = false, left = 0 } = {}): Ledger {
  const ledger = new Ledger({ fifo, visibilityMs: 10_000 })
  ledger.add('sender', { type: 'left', count: left })
  return ledger
}

function accept(ledger: Ledger, id: number, { message = `m${id}`, attempts = 1 } = {}): void {
  ledger.add('sender', { type: 'tried', ids: [id], attempts })
  ledger.add('sender', { type: 'accepted', id, message, at: start })
}

let deliveries = 0

/** Received after `from` ms, and deleted after `to` ms if that was confirmed. */
function handle(ledger: Ledger, host: string, id: number, from: number, to?: number, message = `m${id}`): void {
  const delivery = ++deliveries
  const lines: Line[] = [{ type: 'received', id, message, delivery, at: start + from }]
  if (to !== undefined) lines.push({ type: 'deleted', deliveries: [delivery], at: start + to })
  for (const line of lines) ledger.add(host, line)
}

function kill(ledger: Ledger, host: string, from: number): void {
  ledger.faults.push({ host, kind: 'killed', from: start + from })
}

test('a message may come twice if it was in flight when its host was killed, and its time was over', () => {
  const ledger = ledgerOf()
  accept(ledger, 1)
  handle(ledger, 'left', 1, 0)
  kill(ledger, 'left', 50)
  handle(ledger, 'right', 1, 10_100, 10_200)
  const { repeats, violations } = ledger.verdict()
  assert.equal(violations, [])
  assert.equal(
    repeats.map(({ id, fault }) => [id, fault?.kind]),
    [[1, 'killed']],
  )
})

test('a message that comes twice is a violation if it was deleted before, came early, or nothing had failed', () => {
  const ledger = ledgerOf()
  for (const id of [1, 2, 3]) accept(ledger, id)
  handle(ledger, 'left', 1, 0, 40)
  handle(ledger, 'left', 2, 0)
  handle(ledger, 'right', 3, 0)
  kill(ledger, 'left', 50)
  for (const id of [1, 3]) handle(ledger, 'right', id, 11_000, 11_100)
  handle(ledger, 'right', 2, 4_000, 4_100)
  const { violations } = ledger.verdict()
  assert.is(violations.length, 3)
  assert.match(violations.join('\n'), /message 1 .* not in flight/)
  assert.match(violations.join('\n'), /message 2 .* visibility timeout was not over/)
  assert.match(violations.join('\n'), /message 3 .* not in flight/)
})

test('a message that was accepted and not handled is a violation, and so is one that stays in the queue', () => {
  const ledger = ledgerOf({ left: 1 })
  accept(ledger, 1)
  assert.equal(ledger.verdict().violations, [
    'message 1 was accepted as m1 and never handled',
    '1 messages are left in the queue',
  ])
})

test('a send that was tried twice may leave two messages, but not in a FIFO queue', () => {
  for (const fifo of [false, true]) {
    const ledger = ledgerOf({ fifo })
    accept(ledger, 1, { attempts: 2 })
    handle(ledger, 'left', 1, 0, 10)
    handle(ledger, 'left', 1, 20, 30, 'copy')
    const { copies, violations } = ledger.verdict()
    assert.equal([copies, violations.length], fifo ? [0, 1] : [1, 0])
  }
})

test('messages of a group that come out of order are a violation in a FIFO queue', () => {
  const ledger = ledgerOf({ fifo: true })
  for (const id of [1, 81, 2]) accept(ledger, id)
  handle(ledger, 'left', 81, 0, 10)
  handle(ledger, 'right', 1, 20, 30)
  handle(ledger, 'right', 2, 40, 50)
  assert.equal(ledger.verdict().violations, ['message 1 came to right after 81 of its group'])
})

test.run()
