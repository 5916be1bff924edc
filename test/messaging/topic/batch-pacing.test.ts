import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { PeerId } from '../../../node/base/types.ts'
import { BatchPacing } from '../../../node/messaging/topic/batch-pacing.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic/batch-pacing')
const [ann, ben] = ['ann', 'ben'] as PeerId[] as [PeerId, PeerId]

const sealed = (seq: number) => ({ seq, bytes: 100, isAwaited: true })

/** A batch each 10 ms, which every friend has stored after so many ms; returns when the last was sealed. */
function publish(pacing: BatchPacing, from: { seq: number; now: number }, count: number, tookMs: number) {
  let { seq, now } = from
  for (let i = 0; i < count; i++) {
    now += 10
    pacing.onSealed(sealed(++seq), now)
    for (const friend of [ann, ben]) pacing.onStored(friend, { seq, isBusy: true }, now + tookMs)
  }
  return { seq, now }
}

test('no time passes while friends are as quick as ever, however far away they are', () => {
  for (const tookMs of [1, 200]) {
    const pacing = new BatchPacing()
    const { now } = publish(pacing, { seq: 0, now: 0 }, 100, tookMs)
    assert.ok(pacing.waitMs(now) <= 0, `${tookMs} ms`)
  }
})

test('where friends become late, time passes between two batches, and not more than the limit', () => {
  const pacing = new BatchPacing()
  const quick = publish(pacing, { seq: 0, now: 0 }, 10, 2)
  const { seq, now } = publish(pacing, quick, 100, 60)
  assert.is(pacing.waitMs(now), limits.gatherMsMax)
  assert.is(pacing.waitMs(now + 5), limits.gatherMsMax - 5)
  assert.ok(pacing.waitMs(now + limits.gatherMsMax) <= 0)
  assert.is(pacing.waitMs(now - 3_600_000), limits.gatherMsMax, 'whatever becomes of the clock')
  const again = publish(pacing, { seq, now }, 100, 2)
  assert.ok(pacing.waitMs(again.now) <= 0, 'until they are quick again')
})

test('friends that have little to do are late for other reasons, and no time passes', () => {
  const pacing = new BatchPacing()
  for (let seq = 1; seq <= 100; seq++) {
    pacing.onSealed(sealed(seq), 100 * seq)
    for (const friend of [ann, ben]) pacing.onStored(friend, { seq, isBusy: false }, 100 * seq + (seq % 2) * 60)
    assert.ok(pacing.waitMs(100 * seq + 60) <= 0)
  }
  pacing.onSealed(sealed(101), 20_000)
  assert.ok(pacing.waitMs(20_050) <= 0, 'and owe an answer for other reasons')
})

test('what was heard long ago says nothing', () => {
  const pacing = new BatchPacing()
  const { seq, now } = publish(pacing, publish(pacing, { seq: 0, now: 0 }, 10, 2), 100, 60)
  const later = now + 60 + limits.gatherForgetMs + 1
  pacing.onSealed(sealed(seq + 1), later)
  assert.ok(pacing.waitMs(later) <= 0)
})

test('time passes as soon as most friends owe an answer, and not for one that is gone', () => {
  const pacing = new BatchPacing()
  const { seq, now } = publish(pacing, { seq: 0, now: 0 }, 10, 2)
  const later = now + limits.gatherForgetMs + 1
  pacing.onSealed(sealed(seq + 1), later)
  assert.ok(pacing.waitMs(later + 4) <= 0, 'it may come at any moment')
  assert.is(pacing.waitMs(later + 10), limits.gatherMsMax - 10)
  const muchLater = later + limits.gatherForgetMs + 10
  pacing.onSealed(sealed(seq + 2), muchLater)
  assert.ok(pacing.waitMs(muchLater) <= 0, 'nobody answers any more')
})

test('a friend that tells again of what it has is not late', () => {
  const pacing = new BatchPacing()
  const { seq, now } = publish(pacing, { seq: 0, now: 0 }, 10, 2)
  for (let i = 0; i < 100; i++) pacing.onStored(ann, { seq, isBusy: true }, now + 500)
  assert.ok(pacing.waitMs(now) <= 0)
})

test('a way that has become longer is not late for ever', () => {
  const pacing = new BatchPacing()
  const near = publish(pacing, { seq: 0, now: 0 }, 10, 2)
  const far = publish(pacing, near, 100, 22)
  assert.ok(pacing.waitMs(far.now) > 0)
  const later = publish(pacing, far, 3_000, 22)
  assert.ok(pacing.waitMs(later.now) <= 0)
})

/** Of so many batches, one each 10 ms for which nobody waits, those that friends tell of at once, as soon as that. */
function askedOf(pacing: BatchPacing, from: { seq: number; now: number }, count: number, bytes: number): number[] {
  const asked: number[] = []
  for (let i = 1; i <= count; i++) {
    const [seq, now] = [from.seq + i, from.now + i * 10]
    if (pacing.onSealed({ seq, bytes, isAwaited: false }, now)) continue
    asked.push(i)
    for (const friend of [ann, ben]) pacing.onStored(friend, { seq, isBusy: true }, now + 60)
  }
  return asked
}

test('friends that are not late tell of each batch at once, and late ones now and then', () => {
  const quick = new BatchPacing()
  assert.is(askedOf(quick, publish(quick, { seq: 0, now: 0 }, 10, 60), 100, 100).length, 100)
  const late = () => {
    const pacing = new BatchPacing()
    return { pacing, from: publish(pacing, publish(pacing, { seq: 0, now: 0 }, 10, 2), 100, 60) }
  }
  const small = late()
  const every = limits.gatherAskMs / 10
  assert.equal(askedOf(small.pacing, small.from, 100, 100), [every, 2 * every, 3 * every])
  const large = late()
  assert.equal(askedOf(large.pacing, large.from, 8, limits.gatherAskBytes / 4), [4, 8])
  assert.not(large.pacing.onSealed(sealed(large.from.seq + 9), large.from.now + 90), 'somebody waits for it')
})

test('a friend that tells of several batches together is as late as with the one that it was asked for', () => {
  const pacing = new BatchPacing()
  const { seq, now } = publish(pacing, publish(pacing, { seq: 0, now: 0 }, 10, 2), 100, 60)
  for (let i = 1; i <= 100; i++) {
    const at = now + i * limits.gatherAskMs
    assert.not(pacing.onSealed({ seq: seq + 2 * i, bytes: 100, isAwaited: false }, at))
    pacing.onSealed({ seq: seq + 2 * i + 1, bytes: 100, isAwaited: false }, at + 1)
    for (const friend of [ann, ben]) pacing.onStored(friend, { seq: seq + 2 * i + 1, isBusy: true }, at + 2)
  }
  assert.ok(pacing.waitMs(now + 100 * limits.gatherAskMs + 2) <= 0, 'it became quick')
})

test.run()
