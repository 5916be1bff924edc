/** The limits on deliveries hold for all consumers of the cluster together. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue limits')
const slow = { deadlineMs: 120_000 }
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms))

/** Runs workers on all peers, and returns their runs as they begin. */
function workEverywhere(world, handlerMs) {
  const runs = []
  const handler = async ({ value }) => {
    const run = { value, from: Date.now(), to: Number.POSITIVE_INFINITY }
    runs.push(run)
    await sleep(handlerMs)
    run.to = Date.now()
  }
  for (const peer of world.peers) peer.run((inside) => inside.queue('jobs').work(handler, { concurrency: 10 }).ended)
  return runs
}

const mostAtOnce = (runs) =>
  Math.max(...runs.map((one) => runs.filter(({ from, to }) => from <= one.from && one.from < to).length))
const mostWithin = (runs, ms) => mostAtOnce(runs.map(({ from }) => ({ from, to: from + ms })))
const of = (runs, tenant) => runs.filter(({ value }) => value === tenant)
const sendAll = (queue, tenant, count, more = {}) =>
  Promise.all(Array.from({ length: count }, () => queue.send(tenant, { tenant, ...more })))

for (const [kind, options] of Object.entries({ plain: {}, sticky: { stickyGroup: 'one' } }))
  test(`no more ${kind} messages are in flight than the queue allows`, () =>
    simulate({ peers: 3 }, async (world) => {
      await sendAll(world.peers[0].queue('jobs', { maxInFlight: 3 }), 'a', 30, options)
      const runs = workEverywhere(world, 500)
      await world.until(() => runs.length === 30, { withinMs: 15_000 })
      assert.is(mostAtOnce(runs), 3)
    }))

test('a tenant at its limit holds up no other tenant', () =>
  simulate({ peers: 3 }, async (world) => {
    const queue = world.peers[0].queue('jobs', { maxInFlightPerTenant: 2 })
    await sendAll(queue, 'busy', 20)
    await sendAll(queue, 'quiet', 4, { priority: 0 })
    const runs = workEverywhere(world, 1_000)
    await world.until(() => of(runs, 'quiet').length === 4, { withinMs: 3_000 })
    await world.until(() => runs.length === 24, { withinMs: 15_000 })
    assert.equal([mostAtOnce(of(runs, 'busy')), mostAtOnce(of(runs, 'quiet')), mostAtOnce(runs)], [2, 2, 4])
  }))

for (const rule of ['maxRate', 'maxRatePerTenant'])
  test(
    `${rule} holds through the crash of each peer`,
    () =>
      simulate({ peers: 3, limitMs: 600_000 }, async (world) => {
        const queue = world.peers[0].queue('jobs', { [rule]: 5, ratePeriodMs: 10_000 })
        for (const tenant of ['a', 'b']) await sendAll(queue, tenant, 20)
        const runs = workEverywhere(world, 10)
        for (const peer of world.peers) {
          await world.sleep(2_000)
          await peer.crash()
          await world.sleep(5_000)
          await peer.restart()
        }
        await world.until(() => runs.length >= 40, { withinMs: 120_000 })
        // A delivery reaches its handler a moment after the leader has counted it.
        const most = [of(runs, 'a'), runs].map((some) => mostWithin(some, 9_500))
        assert.is(most[1], rule === 'maxRate' ? 5 : 10)
        assert.ok(most[0] <= 5)
      }),
    slow,
  )

for (const rule of ['maxRate', 'maxRatePerTenant'])
  test(`${rule} holds although a slow commit has delayed a period's deliveries`, async () => {
    // One of the peers leads the queue, and then the pause of the others delays its commit.
    for (const place of [0, 1, 2])
      await simulate({ peers: 3 }, async (world) => {
        await sendAll(world.peers[0].queue('jobs', { [rule]: 5 }), 'a', 25)
        const others = world.peers.toSpliced(place, 1)
        const runs = workEverywhere({ peers: [world.peers[place]] }, 10)
        await world.until(() => runs.length === 10)
        await world.sleep(runs.at(-1).from + 900 - Date.now())
        for (const other of others) await other.pause()
        await world.sleep(600)
        for (const other of others) await other.resume()
        await world.until(() => runs.length === 25)
        assert.is(mostWithin(runs, 950), 5)
      })
  })

for (const restarts of [false, true])
  test(`${restarts ? 'a new' : 'the'} leader keeps the rate although its clock has jumped`, () =>
    simulate({ peers: 1 }, async (world) => {
      const [peer] = world.peers
      const poll = async (waitMs) => (await peer.queue('jobs').receive({ max: 10, waitMs })).length
      await sendAll(peer.queue('jobs', { maxRate: 5, ratePeriodMs: 10_000, keepInFlight: true }), 'a', 20)
      assert.is(await poll(500), 5)
      await peer.setClock(30_000)
      if (restarts) await peer.restart()
      assert.equal([await poll(5_000), await poll(10_000)], [0, 5])
    }))

test('polls, selectors and runs of a FIFO group obey the limits, and a change frees the messages', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue('jobs', { fifo: true, maxInFlightPerTenant: 2 })
    for (const groupId of ['x', 'y']) await sendAll(queue, 'a', 5, { groupId, headers: { region: 'eu' } })
    const poll = async (more) => (await queue.receive({ max: 10, runs: true, waitMs: 500, ...more })).length
    assert.equal([await poll(), await poll(), await poll({ where: "region = 'eu'" })], [2, 0, 0])
    await queue.configure({ maxInFlightPerTenant: null })
    assert.is(await poll({ where: "region = 'eu'" }), 5)
  }))

test('a pause that a consumer has asked for outlasts a restart', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    await peer.queue('jobs').send(1)
    const [record] = await peer.queue('jobs').receive()
    await record.nack({ pauseMs: 45_000 })
    await peer.restart()
    assert.is((await peer.queue('jobs').receive({ waitMs: 40_000 })).length, 0)
    assert.is((await peer.queue('jobs').receive({ waitMs: 6_000 }))[0].attempt, 1)
  }))

test('extending a lapsed lease exceeds no limit', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue('jobs', { maxInFlight: 1, visibilityMs: 1_000, strictPriority: true })
    await queue.send('slow')
    const [slow] = await queue.receive({ waitMs: 5_000 })
    await world.sleep(2_000)
    await queue.send('urgent', { priority: 9 })
    assert.is((await queue.receive({ waitMs: 5_000 }))[0].value, 'urgent')
    assert.is(await slow.extend(5_000).catch(({ code }) => code), 'LeaseLost')
    assert.is((await queue.stats()).inFlight, 1)
  }))

test("a consumer's pause is shown, and an operator can end it", () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue('jobs')
    await queue.send(1)
    await (await queue.receive({ waitMs: 5_000 }))[0].nack({ pauseMs: 3_600_000 })
    assert.ok((await queue.stats()).pausedUntil > Date.now() + 3_500_000)
    await queue.configure({ paused: false })
    assert.is((await queue.stats()).pausedUntil, undefined)
    assert.is((await queue.receive({ waitMs: 5_000 })).length, 1)
  }))

test.run()
