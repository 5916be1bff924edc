/** What a program is told while the leader of a partition is away. */
import * as assert from 'uvu/assert'
import { GrapevineError } from '../../../node/base/errors.ts'
import { Appender } from '../../../node/messaging/log/access/appender.ts'
import type { Append } from '../../../node/messaging/log/contract.ts'
import { handClock } from '../../helper/clock.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')

function appenderTo(leader: (append: Append) => boolean, roundTripMs = 0) {
  const clock = handClock()
  const parts = {
    log: 'orders',
    partition: 0,
    publisher: '00'.repeat(8),
    clock,
    send: leader,
    isSending: () => false,
    roundTripMs: () => roundTripMs,
    noMajority: () => new GrapevineError('NoMajority', 'no leader', { log: 'orders', partition: 0, missing: [] }),
  }
  const appender = new Appender({ ...parts, onCommitted: () => {} })
  const append = () => appender.append({ value: new Uint8Array(1) }, undefined, 30_000)
  const pass = async (seconds: number) => {
    for (let tick = 0; tick < seconds * 5; tick++) {
      clock.pass(200)
      appender.tick()
      await null
    }
  }
  return { appender, append, pass }
}

test('without a leader an append fails after seconds, the next one at once, and with one again it works', async () => {
  let hasLeader = false
  const { appender, append, pass } = appenderTo(({ items }) => {
    if (hasLeader) appender.onOutcomes(items.map(({ number }) => ({ number, offset: 7 })))
    return hasLeader
  })
  const first = codeOf(append())
  await pass(7)
  assert.is(await first, 'NoMajority')
  const second = codeOf(append())
  await pass(0.2)
  assert.is(await second, 'NoMajority')
  hasLeader = true
  assert.is(await append(), 7)
})

test('a record that a leader may have is not called refused', async () => {
  let hasLeader = true
  const { append, pass } = appenderTo(() => hasLeader)
  const appended = codeOf(append())
  await pass(1)
  hasLeader = false
  await pass(30)
  assert.is(await appended, 'ConfirmTimeout')
})

test('a lost record is resent although the leader answers later records', async () => {
  let isLost = true
  const { appender, append, pass } = appenderTo(({ items }) => {
    if (!isLost) queueMicrotask(() => appender.onOutcomes(items.map(({ number }) => ({ number, offset: number }))))
    isLost = false
    return true
  })
  void append()
  for (let second = 0; second < 6; second++) {
    await pass(1)
    await append()
  }
  assert.is(appender.pending, 0)
})

test('a large record is not sent again while it may still be crossing a slow link', async () => {
  const sendsOf = async (bytes, roundTripMs, seconds) => {
    let sends = 0
    const { appender, pass } = appenderTo(() => ++sends > 0, roundTripMs)
    void appender.append({ value: new Uint8Array(bytes) }, undefined, 120_000)
    await pass(seconds)
    return sends
  }
  assert.equal([await sendsOf(600_000, 200, 25), await sendsOf(600_000, 200, 35)], [1, 2])
  assert.equal([await sendsOf(600_000, 1, 6), await sendsOf(1_000, 200, 6)], [2, 2])
})

test('a gap is no definite refusal while an earlier block that timed out may still be stored', async () => {
  let isSilent = true
  const { appender, append, pass } = appenderTo(({ items }) => {
    const refuse = () => appender.onOutcomes(items.map(({ number }) => ({ number, refusal: 'out-of-order' })))
    if (!isSilent) queueMicrotask(refuse)
    return true
  })
  const first = codeOf(append())
  await pass(31)
  assert.is(await first, 'ConfirmTimeout')
  isSilent = false
  assert.is(await codeOf(append()), 'ConfirmTimeout')
  await pass(30)
  assert.is(await append().catch(({ refusal }) => refusal), 'out-of-order')
})

test('a gap is no definite refusal while a second copy of a refused block may still be stored', async () => {
  const { appender, append, pass } = appenderTo(() => true)
  const resent = codeOf(append())
  await pass(10)
  const next = codeOf(append())
  await null
  appender.onOutcomes([1, 2].map((number) => ({ number, refusal: 'out-of-order' })))
  assert.equal([await resent, await next], ['ConfirmTimeout', 'ConfirmTimeout'])
})

test('the records behind an overdue record fail with it, although their own time has not run out', async () => {
  const { append, pass } = appenderTo(() => true)
  const first = codeOf(append())
  await pass(20)
  const second = codeOf(append())
  await pass(10.2)
  assert.equal([await first, await Promise.race([second, pass(0.2)])], ['ConfirmTimeout', 'ConfirmTimeout'])
})

test.run()
