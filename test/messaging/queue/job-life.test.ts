/** A job's state and result outlast its leader, and its id never costs a message. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('job')
const hourMs = 3_600_000
const slow = { deadlineMs: 120_000 }
const take = async (queue) => (await queue.receive({ waitMs: 20_000 }))[0]
const stateOf = async (queue, id) => (await queue.job(id).status())?.state

test('results, errors and progress outlast a power cut of all peers', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const queue = a.queue('jobs', { keepResultsMs: hourMs })
    for (const jobId of ['done', 'flaky', 'waiting']) await queue.send(jobId, { jobId })
    await (await take(b.queue('jobs'))).ack({ result: { ok: true } })
    const flaky = await take(b.queue('jobs'))
    await flaky.extend(5_000, { progress: 40 })
    await flaky.nack({ reason: 'timed out', delayMs: hourMs })
    for (const peer of world.peers) await peer.crash('power')
    await Promise.all(world.peers.map((peer) => peer.restart()))
    const again = c.queue('jobs')
    assert.equal(await again.job('done').result(), { ok: true })
    const status = { id: 'flaky', state: 'delayed', attempts: 1, errors: ['timed out'], progress: 40 }
    assert.equal(await again.job('flaky').status(), status)
    for (const jobId of ['done', 'flaky', 'waiting']) await again.send('twice', { jobId })
    assert.equal(
      (await again.browse()).map(({ value }) => value),
      ['flaky', 'waiting'],
    )
  }))

for (const seed of [1, 2, 3, 4])
  test(
    `under crashes and partitions, each job ends once, and its result never changes (seed ${seed})`,
    () =>
      simulate({ peers: 3, seed, limitMs: hourMs }, async (world) => {
        const options = { keepResultsMs: hourMs, maxReceives: 0, maxInFlight: 4 }
        const ids = Array.from({ length: 80 }, (_, n) => `job-${n}`)
        const queue = world.peers[0].queue('jobs', options)
        for (const jobId of ids) await queue.send(jobId, { jobId })
        const seen = new Map(ids.map((id) => [id, new Set()]))
        let runs = 0
        const handler = async () => {
          await new Promise((resolve) => setTimeout(resolve, 700))
          return ++runs
        }
        for (const peer of world.peers)
          peer.run(async (inside) => {
            const jobs = inside.queue('jobs')
            jobs.work(handler, { concurrency: 3 })
            await Promise.all(ids.map(async (id) => seen.get(id).add(await jobs.job(id).result())))
          })
        for (let round = 0; round < 6; round++) {
          const peer = world.peers[(round + seed) % 3]
          await world.sleep(1_000 + 37 * seed)
          await (round % 2 === 0 ? peer.crash('power') : world.partition([peer]))
          await world.sleep(4_000)
          await (round % 2 === 0 ? peer.restart() : world.heal())
        }
        for (const id of ids) seen.get(id).add(await world.peers[1].queue('jobs').job(id).result())
        assert.equal(
          ids.filter((id) => seen.get(id).size !== 1),
          [],
        )
        assert.is((await world.peers[1].queue('jobs').stats()).records, 0)
      }),
    slow,
  )

test('a result goes after its time, its id is free again, and the disk is freed', () =>
  simulate({ peers: 1, limitMs: hourMs }, async (world) => {
    Object.assign(limits, { segmentBytesMax: 65_536, segmentBytesMin: 16_384 })
    const [peer] = world.peers
    const queue = peer.queue('jobs', { keepResultsMs: 120_000 })
    for (let n = 0; n < 40; n++) {
      await queue.send(n, { jobId: `job-${n}` })
      const result = Buffer.from(crypto.getRandomValues(new Uint8Array(20_000))).toString('base64')
      await (await take(queue)).ack({ result })
    }
    await world.sleep(80_000)
    await peer.restart()
    assert.is((await peer.queue('jobs').job('job-0').result()).length, 26_668)
    await world.until(async () => (await peer.status()).bytes.stored < 200_000, { withinMs: 180_000 })
    assert.is(await stateOf(peer.queue('jobs'), 'job-0'), undefined)
    await peer.queue('jobs').send('again', { jobId: 'job-0' })
    assert.is(await stateOf(peer.queue('jobs'), 'job-0'), 'waiting')
  }))

test('the oldest results go at the limits of size and number', () =>
  simulate({ peers: 1 }, async (world) => {
    Object.assign(limits, { jobResultsMax: 8 })
    const [peer] = world.peers
    const keptIn = async (queue, bytes) => {
      const ids = Array.from({ length: 12 }, (_, n) => String(n))
      for (const jobId of ids) {
        await queue.send(0, { jobId })
        const result = Buffer.from(crypto.getRandomValues(new Uint8Array(bytes))).toString('base64')
        await (await take(queue)).ack({ result })
      }
      await world.sleep(15_000)
      const states = await Promise.all(ids.map((id) => stateOf(queue, id)))
      return ids.filter((_, at) => states[at] !== undefined).join()
    }
    assert.is(await keptIn(peer.queue('many', { keepResultsMs: hourMs }), 1), '4,5,6,7,8,9,10,11')
    assert.match(
      await keptIn(peer.queue('large', { keepResultsMs: hourMs, keepResultsBytes: 35_000 }), 10_000),
      /^(9,)?10,11$/,
    )
  }))

test('an expired job has failed, and a purged job is unknown', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue('jobs', { keepResultsMs: hourMs })
    await queue.send(1, { jobId: 'expiring', expiresMs: 500 })
    await queue.send(2, { jobId: 'purged' })
    const waiting = queue
      .job('purged')
      .result()
      .catch(({ code }) => code)
    assert.match(await queue.job('expiring').result().catch(String), 'has failed (expired)')
    await queue.purge()
    assert.is(await waiting, 'NoJob')
    await world.peers[0].restart()
    const again = world.peers[0].queue('jobs')
    assert.equal([await stateOf(again, 'expiring'), await stateOf(again, 'purged')], ['failed', undefined])
  }))

test('a received job that is sent again with its headers is no duplicate of itself', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue('jobs', { keepResultsMs: hourMs })
    await queue.send('first', { jobId: 'a' })
    const record = await take(queue)
    await queue.send('second', { headers: record.headers })
    await record.ack({ result: 1 })
    await (await take(queue)).ack({ result: 2 })
    assert.is(await queue.job('a').result(), 1)
  }))

test('no sender can forge a result, and no reader of the topic sees one', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const queue = peer.queue('jobs', { keepResultsMs: hourMs })
    await queue.send('job', { jobId: 'a' })
    await queue.send('forged', { headers: { 'grapevine-job-end': 'AAAA 0 0' } })
    assert.is((await queue.stats()).records, 2)
    await (await take(queue)).ack({ result: 1 })
    await queue.send('last')
    assert.equal(
      (await peer.read('jobs')).map(({ value }) => value),
      ['job', 'forged', 'last'],
    )
  }))

test('a commit can name a job, and completes the job that it acknowledges', () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    const queue = peer.queue('jobs', { keepResultsMs: hourMs })
    await queue.send(1, { jobId: 'first' })
    const send = [2, 3].map((value) => ({ queue: 'jobs', value, jobId: 'next' }))
    await peer.commit({ send, ack: [await take(queue)] })
    assert.equal([await stateOf(queue, 'first'), await stateOf(queue, 'next')], ['completed', 'waiting'])
    assert.is((await queue.stats()).records, 1)
  }))

test("a queue's back-off replaces that of its worker", () =>
  simulate({ peers: 1 }, async (world) => {
    const gapsIn = async (queue) => {
      const times = []
      await queue.send(1)
      const worker = queue.work(() => Promise.reject(times.push(Date.now())))
      await world.until(() => times.length >= 4)
      await worker.drain()
      return times.slice(1, 4).map((time, at) => Math.round((time - times[at]) / 1_000))
    }
    assert.equal(await gapsIn(world.peers[0].queue('plain')), [1, 2, 4])
    assert.equal(await gapsIn(world.peers[0].queue('quick', { backoffMs: 50 })), [0, 0, 0])
  }))

test('a worker that is cut off is told before its lease ends', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await b.queue('jobs', { visibilityMs: 9_000 }).send(1)
    let signal = null
    a.queue('jobs').work((job) => {
      signal = job.signal
      return new Promise(() => {})
    })
    await world.until(() => signal !== null)
    await world.sleep(10_000)
    assert.not.ok(signal.aborted)
    await world.partition([a])
    await world.until(() => signal.aborted, { withinMs: 9_500 })
  }))

test("a peer's drain gives its handlers the time that it was told", () =>
  simulate({ peers: 1 }, async (world) => {
    const [peer] = world.peers
    let isStarted = false
    await peer.queue('jobs').send(1)
    peer.queue('jobs').work(() => {
      isStarted = true
      return new Promise((resolve) => setTimeout(resolve, 20_000))
    })
    await world.until(() => isStarted)
    await peer.drain({ timeoutMs: 30_000 })
    await peer.crash()
    await peer.restart()
    assert.is((await peer.queue('jobs').stats()).records, 0)
  }))

test('a job says that its worker has vanished, and only one of two retries moves it', () =>
  simulate({ peers: 1 }, async (world) => {
    const queue = world.peers[0].queue('jobs', { keepResultsMs: hourMs, maxReceives: 1, visibilityMs: 1_000 })
    await queue.send(1, { jobId: 'a' })
    await take(queue)
    assert.match(await queue.job('a').result().catch(String), 'stopped answering')
    const began = Date.now()
    assert.equal((await Promise.all([queue.job('a').retry(), queue.job('a').retry()])).sort(), [false, true])
    assert.ok(Date.now() - began < 1_000)
  }))

test.run()
