/** Namespaces offer bytes to a peer that can take 50,000 per ms. */
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import { FairShare } from '../../node/broker/fair-share.ts'
import { handClock } from '../helper/clock.ts'
import { suite } from '../helper/suite.ts'

const test = suite('broker')
const capacity = 50_000
const as = (id) => ({ id, waitMsMax: limits.fairWaitMsMax })

/** Returns the share of its offer that each namespace gets through in the last of `seconds`. */
function sharesOf(offers, { seconds = 5, stallMs = 0, isDelivering = false } = {}) {
  const clock = handClock()
  let [worked, since] = [0, clock.now()]
  const load = () => {
    const share = worked / capacity / (clock.now() - since)
    ;[worked, since] = [0, clock.now()]
    return share
  }
  const fairShare = new FairShare(clock, load, () => isDelivering)
  const senders = offers.map((offer) => ({ offer, pausedUntil: 0, sent: 0 }))
  for (let ms = 0; ms < 1_000 * seconds; ms++) {
    const ready = senders.filter(({ pausedUntil }) => pausedUntil <= clock.now())
    const offered = ready.reduce((sum, { offer }) => sum + offer, 0)
    for (const sender of ready) {
      const bytes = sender.offer * Math.min(1, capacity / offered)
      worked += bytes
      if (ms >= 1_000 * (seconds - 1)) sender.sent += bytes
      sender.pausedUntil = clock.now() + fairShare.charge(String(senders.indexOf(sender)), bytes, as(sender))
    }
    if (ms % 100 === 0) clock.stand(stallMs)
    clock.pass(1)
  }
  fairShare.close()
  return senders.map(({ offer, sent }) => sent / offer / 1_000)
}

test('a namespace that is alone gets the whole peer', () => {
  assert.equal(sharesOf([capacity]), [1])
})

test('nobody is slowed while the peer has time', () => {
  assert.equal(sharesOf([30_000, 5_000]), [1, 1])
})

test('a trickle in another namespace does not slow a publisher whose turns are short', () => {
  assert.equal(sharesOf([45_000, 100]), [1, 1])
})

test('a flood is slowed, and leaves its neighbour more than its share by arrival', () => {
  const [flood, quiet] = sharesOf([200_000, 15_000])
  // In the order of arrival, the neighbour would get 23 % through.
  assert.ok(quiet > 0.5, `${quiet}`)
  assert.ok(flood * 200_000 > 15_000, `${flood}`)
})

test('a peer whose timers are late slows even a single namespace, but never stops it', () => {
  const [share] = sharesOf([capacity], { stallMs: 350 })
  assert.ok(share > 0.01 && share < 0.5, `${share}`)
})

test('a slight lateness slows publishers only on a peer that has consumers', () => {
  const shareOf = (isDelivering) => sharesOf([capacity], { stallMs: 160, isDelivering })[0]
  assert.is(shareOf(false), 1)
  assert.ok(shareOf(true) < 0.5)
})

test('lasting lateness slows heavy connections far below 2 MB a second, and a light one passes them', () => {
  const clock = handClock()
  const fairShare = new FairShare(
    clock,
    () => 1,
    () => true,
  )
  const heavy = Array.from({ length: 8 }, () => ({ pausedUntil: 0, bytes: 0 }))
  for (let step = 0; step < 200; step++) {
    for (const each of heavy.filter(({ pausedUntil }) => pausedUntil <= clock.now())) {
      each.pausedUntil = clock.now() + fairShare.charge('shop', 65_536, as(each))
      if (step >= 100) each.bytes += 65_536
    }
    clock.stand(299)
    clock.pass(1)
  }
  const perSecond = heavy.reduce((sum, { bytes }) => sum + bytes, 0) / 30
  assert.ok(perSecond > 50_000 && perSecond < 250_000, `${perSecond}`)
  assert.ok(fairShare.charge('shop', 1_000, as('light')) < 200)
  const waits = Array.from({ length: 10 }, () => fairShare.charge('shop', 1_000, as('requests')))
  assert.ok(waits[9] > 9 * waits[0], 'the requests of one publisher share one share')
  const batches = fairShare.charge('shop', 4_000, { ...as('batches'), weight: 4 })
  const singles = fairShare.charge('shop', 4_000, as('singles'))
  assert.ok(singles > 4 * batches && singles < 5 * batches, 'a share has the size of its weight')
  fairShare.close()
})

test.run()
