/** A parent is delivered after its children, with their results, whatever happens to the peers in between. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { FinalError, GrapevineError } from '../../../node/index.ts'
import { Effects } from '../../../node/messaging/commit/effects.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('flow')
const hourMs = 3_600_000
const take = async (queue, waitMs = 20_000) => (await queue.receive({ waitMs }))[0]
const stateOf = async (peer, id) => (await peer.queue('sums').job(id).status())?.state
const sumOf = (values, more = {}) => ({
  queue: 'sums',
  value: 0,
  jobId: 'sum',
  children: values.map((value) => ({ queue: 'squares', value })),
  ...more,
})
const add = async ({ children }) => (await children()).reduce((sum, { result = 0 }) => sum + result, 0)
const started = (run) =>
  simulate({ peers: 3, limitMs: 9 * hourMs }, async (world) => {
    await world.peers[0].queue('sums', { keepResultsMs: hourMs }).configure()
    return run(world, ...world.peers)
  })

test('a parent waits for children in several queues and on several levels, and reads their results', () =>
  started(async (_, a, b, c) => {
    const inner = sumOf([1, 2], { jobId: undefined })
    await a.commit({ send: [{ ...sumOf([]), children: [inner, { queue: 'squares', value: 10 }] }] })
    c.queue('sums').work(add)
    assert.is(await stateOf(b, 'sum'), 'waiting-children')
    b.queue('squares').work(({ value }) => value * value)
    assert.is(await a.queue('sums').job('sum').result(), 105)
    for (const name of ['sums', 'squares']) assert.is((await a.queue(name).stats()).records, 0)
  }))

for (const waitMs of [0, 30, 5_000])
  test(`a power cut of all peers ${waitMs} ms after a child has ended loses no result`, () =>
    started(async (world, a, b) => {
      await a.commit({ send: [sumOf([1, 2, 3])] })
      for (const result of [1, 20, 300]) {
        assert.is(await take(b.queue('sums'), 0), undefined)
        await (await take(b.queue('squares'))).ack({ result })
        await world.sleep(waitMs)
        for (const peer of world.peers) await peer.crash('power')
        await Promise.all(world.peers.map((peer) => peer.restart()))
      }
      b.queue('sums').work(add)
      assert.is(await a.queue('sums').job('sum').result(), 321)
    }))

for (const afterMs of [1, 5, 10, 20, 40, 80, 160])
  test(`a flow whose sender dies after ${afterMs} ms runs whole or not at all`, () =>
    started(async (world, a, b, c) => {
      const ran = []
      await b.queue('squares').send(0)
      await a.commit({ send: [sumOf([0], { jobId: 'first' })] })
      b.queue('squares').work(({ value }) => ran.push(value) && value)
      c.queue('sums').work(add)
      await a.queue('sums').job('first').result()
      a.commit({ send: [sumOf([1, 2, 3])] }).catch(() => {})
      await world.sleep(afterMs)
      await a.crash('power')
      await world.sleep(120_000)
      const status = await b.queue('sums').job('sum').status()
      assert.equal([status?.result, ran.filter(Boolean).sort()], status ? [6, [1, 2, 3]] : [undefined, []])
    }))

test('a flow that is sent again, even at the same time, runs once', () =>
  started(async (world, a) => {
    await Promise.all(world.peers.map((peer) => peer.commit({ send: [sumOf([1, 2])] })))
    await world.sleep(hourMs)
    await a.commit({ send: [sumOf([1, 2])] })
    assert.equal([(await a.queue('sums').stats()).records, (await a.queue('squares').stats()).records], [1, 2])
  }))

test('a failed child fails its parent, and both can be retried', () =>
  started(async (world, a, b) => {
    const children = [2, 3].map((value) => ({ queue: 'squares', value, jobId: `square-${value}` }))
    let isBroken = true
    await a.commit({ send: [sumOf([], { children })] })
    b.queue('sums').work(add)
    b.queue('squares').work(({ value }) =>
      isBroken && value === 3 ? Promise.reject(new FinalError('odd')) : value ** 2,
    )
    const sum = a.queue('sums').job('sum')
    assert.match(await sum.result().catch(String), 'child 1 has failed: odd')
    assert.ok(await sum.retry())
    await world.sleep(5_000)
    assert.is(await stateOf(a, 'sum'), 'waiting-children')
    assert.ok(await a.queue('squares').job('square-3').retry())
    assert.match(await sum.result().catch(String), 'child 1 has failed: odd')
    isBroken = false
    assert.ok(await a.queue('squares').job('square-3').retry())
    assert.ok(await sum.retry())
    assert.is(await sum.result(), 13)
  }))

test("a parent that is retried after its children's results have gone fails instead of running", () =>
  started(async (world, a) => {
    Object.assign(limits, { flowRetryMs: 60_000 })
    await a.commit({ send: [sumOf([1])] })
    await (await take(a.queue('squares'))).ack({ result: 1 })
    await (await take(a.queue('sums'))).reject()
    await world.sleep(300_000)
    assert.ok(await a.queue('sums').job('sum').retry())
    assert.match(await a.queue('sums').job('sum').result().catch(String), 'does not have the results')
  }))

test('with `ignore`, a parent sees how each child has ended', () =>
  started(async (_, a) => {
    const ends = [{}, { jobId: 'cancelled' }, { expiresMs: 1 }, {}]
    const children = ends.map((more) => ({ queue: 'squares', value: 0, ...more }))
    await a.commit({ send: [sumOf([], { children, onChildFailure: 'ignore' })] })
    await (await take(a.queue('squares'))).ack()
    await a.queue('squares').job('cancelled').cancel()
    await a.queue('squares').purge()
    a.queue('sums').work(async (job) => (await job.children()).map(({ state }) => state))
    assert.equal(await a.queue('sums').job('sum').result(), ['completed', 'cancelled', 'failed', 'cancelled'])
  }))

test('a child runs even if its id is taken, and a copy of a parent is an ordinary message', () =>
  started(async (_, a) => {
    await a.queue('squares').send(7, { jobId: 'taken' })
    await a.commit({ send: [sumOf([], { children: [{ queue: 'squares', value: 2, jobId: 'taken' }] })] })
    a.queue('squares').work(({ value }) => value)
    const parent = await take(a.queue('sums'))
    assert.is(await add(a.queue('sums').job('sum')), 2)
    await a.queue('sums').send('copy', { headers: parent.headers })
    assert.is((await take(a.queue('sums'))).value, 'copy')
  }))

test(
  'results outlast the compaction of both logs, and large ones are read in pages',
  () =>
    simulate({ peers: 1, limitMs: hourMs }, async (world) => {
      Object.assign(limits, { segmentBytesMax: 65_536, segmentBytesMin: 16_384, queueCompactBytesMin: 1 })
      const [peer] = world.peers
      await peer.commit({ send: [sumOf(Array.from({ length: 21 }, (_, n) => n))] })
      for (let n = 0; n < 20; n++) await (await take(peer.queue('squares'))).ack({ result: 'x'.repeat(200_000) })
      for (let n = 0; n < 300; n++) {
        await peer.queue('sums').send(Buffer.from(crypto.getRandomValues(new Uint8Array(40_000))).toString('base64'))
        await (await take(peer.queue('sums'))).ack()
      }
      await world.sleep(600_000)
      assert.ok((await peer.status()).bytes.stored < 8_000_000)
      await peer.restart()
      await (await take(peer.queue('squares'))).ack({ result: '' })
      await take(peer.queue('sums'))
      const children = await peer.queue('sums').job('sum').children()
      assert.is(children.map(({ result }) => result).join('').length, 4_000_000)
    }),
  { deadlineMs: 120_000 },
)

test("the limits for a tenant hold for a flow's children and for scheduled jobs", () =>
  started(async (world, a) => {
    const queue = a.queue('squares', { maxInFlightPerTenant: 1 })
    const job = { queue: 'squares', value: 1, tenant: 'ann' }
    await a.commit({ send: [sumOf([], { children: [job] })] })
    await a.schedules.add(job, { delayMs: 1 })
    await world.sleep(5_000)
    assert.is((await queue.receive({ max: 2, waitMs: 5_000 })).length, 1)
    assert.is((await queue.stats()).ready, 1)
  }))

test('a flow that could never end is refused', () =>
  started(async (_, a) => {
    const loop = sumOf([])
    loop.children.push(loop)
    const refused = [
      [loop, 'levels'],
      [sumOf([1], { stickyGroup: 'g' }), 'hold up its group'],
      [sumOf([], { children: [{ subject: 's', value: 1 }] }), 'each job of a flow'],
      [sumOf([], { children: [{ queue: 'q', value: 1, dedupId: 'd' }] }), 'could drop a child'],
    ]
    for (const [message, text] of refused) assert.match(await a.commit({ send: [message] }).catch(String), text)
    assert.match(await a.schedules.add(sumOf([1]), { delayMs: 1 }).catch(String), 'cannot be scheduled')
  }))

test('a commit that is finished late sends the remaining children of a parent that has failed meanwhile', ({ use }) =>
  started(async (world, a) => {
    const { topic } = Effects.prototype
    let isRefusing = true
    use(() => Object.assign(Effects.prototype, { topic }))
    Effects.prototype.topic = function (name) {
      if (!isRefusing || name !== 'late') return topic.call(this, name)
      return { publishMany: () => Promise.reject(new GrapevineError('NoMajority', 'the queue has no leader', {})) }
    }
    const children = ['squares', 'late'].map((queue) => ({ queue, value: 1 }))
    await a.commit({ send: [sumOf([], { children })] })
    await (await take(a.queue('squares'))).reject()
    await world.until(async () => (await a.queue('sums').job('sum').status()).endedAt !== undefined)
    isRefusing = false
    assert.ok(await take(a.queue('late'), 120_000))
  }))

test.run()
