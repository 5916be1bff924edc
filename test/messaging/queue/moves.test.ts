/** Moves, redrives and seeks lose nothing and repeat little, even if a peer fails meanwhile. In simulated time. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue/moves')
const upTo = (count) => Array.from({ length: count }, (_, at) => at)
const sorted = (values) => [...values].sort((a, b) => a - b)

/** Settles `count` records of a group, and resolves with their values. */
async function handle(group, count, act) {
  const values = []
  for await (const record of group.consume({ concurrency: 10 })) {
    await record[act]()
    if (values.push(record.value) === count) break
  }
  return sorted(values)
}

test('a seek delivers a redriven record once, and keeps it if it does not repeat the original', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const topic = a.topic('news')
    const group = b.topic('news').group('work', { from: 'earliest' })
    const lag = async () => (await group.status()).lag
    await topic.publishMany(upTo(30).map((value) => ({ value })))
    await handle(group, 30, 'reject')
    await world.sleep(5_000)
    const between = new Date(Date.now())
    await world.sleep(5_000)
    assert.is(await group.redrive(), 30)
    await group.seek('earliest')
    assert.is(await lag(), 30)
    assert.equal(await handle(group, 30, 'reject'), upTo(30))
    await world.until(async () => (await lag()) === 0)

    assert.is(await group.redrive(), 30, 'a redrive after the seek')
    assert.equal(await handle(group, 30, 'ack'), upTo(30))
    await group.seek('earliest')
    assert.is(await lag(), 30)
    await group.seek(between)
    assert.equal([...new Set(await handle(group, await lag(), 'ack'))], upTo(30))
  }))

test('a seek delivers a redriven record whose original is removed', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const topic = a.topic('news')
    const group = topic.group('work', { from: 'earliest' })
    await topic.configure({ retention: { maxAgeMs: 120_000 } })
    await topic.publish(1)
    await handle(group, 1, 'reject')
    const isRemoved = async () => (await a.topics()).find(({ name }) => name === 'news').records === 0
    await world.until(isRemoved, { withinMs: 900_000, everyMs: 10_000 })
    assert.is(await group.redrive(), 1)
    await group.seek('earliest')
    assert.equal(await handle(group, 1, 'ack'), [1])
  }))

test('an ended job is listed after its message has left the log, and by a new leader', () =>
  withMesh(1, async ({ world, hosts: [host] }) => {
    const jobs = (peer) => peer.queue('jobs', { keepResultsMs: 3_600_000 })
    await on(host, async (peer) => {
      await jobs(peer).send(1, { jobId: 'done' })
      const [record] = await jobs(peer).receive({ waitMs: 5_000 })
      await record.ack()
    })
    await world.sleep(30_000)
    host.crash('killed')
    await host.start()
    const page = await on(host, (peer) => jobs(peer).listJobs({ state: 'completed', from: 0, max: 10 }))
    assert.equal(
      page.jobs.map(({ id }) => id),
      ['done'],
    )
  }))

const count = 250
const faults = {
  killed(_world, host) {
    host.crash('killed')
    return () => host.start()
  },
  'cut off'(world, host) {
    cutOff(world, host)
    return () => cutOff(world)
  },
}
const fill = (queue) => Promise.all(upTo(count).map((value) => queue.send(value)))
const valuesIn = async (queue) => (await queue.browse({ max: 10 * count })).map(({ value }) => value)
const isEmpty = async (queue) => (await queue.stats()).records === 0

async function kill(peer) {
  const jobs = peer.queue('jobs', { maxReceives: 1 })
  await fill(jobs)
  const records = await jobs.receive({ max: count, waitMs: 5_000 })
  await Promise.all(records.map((record) => record.reject()))
}

const redriving = {
  prepare: kill,
  isReady: async (peer) => (await peer.queue('jobs').stats()).dead === count,
  hasBegun: async (peer) => !(await isEmpty(peer.queue('jobs'))),
  isDone: (peer) => isEmpty(peer.queue('jobs.dead')),
  values: (peer) => valuesIn(peer.queue('jobs')),
}
const group = (peer) => peer.topic('news').group('work', { from: 'earliest' })
const operations = {
  'a move': {
    async prepare(peer) {
      // A failed move must not count as the only delivery.
      await fill(peer.queue('from', { maxReceives: 1, dropDead: true }))
      await peer.queue('to').configure({ maxLength: 10 * count })
    },
    isReady: () => true,
    run: (peer) => peer.queue('from').move({ to: 'to', max: 1_000 }),
    hasBegun: async (peer) => !(await isEmpty(peer.queue('to'))),
    isDone: (peer) => isEmpty(peer.queue('from')),
    values: (peer) => valuesIn(peer.queue('to')),
  },
  'a redrive': { ...redriving, run: (peer) => peer.queue('jobs').redrive() },
  'a redrive to the sources': { ...redriving, run: (peer) => peer.queue('jobs.dead').redriveToSources({}) },
  "a group's redrive and seek": {
    async prepare(peer) {
      await peer.topic('news').publishMany(upTo(count).map((value) => ({ value })))
      await handle(group(peer), count, 'reject')
    },
    isReady: async (peer) => (await group(peer).deadLetters({ max: count })).length === count,
    run: (peer) => Promise.all([group(peer).redrive(), group(peer).seek('earliest')]),
    hasBegun: async (peer) => (await group(peer).status()).lag > 0,
    isDone: (peer) => isEmpty(peer.queue('news.dead')),
    values: async (peer) => handle(group(peer), (await group(peer).status()).lag, 'ack'),
  },
}

// The first peer has created the queues and leads them. The second runs the operation.
for (const [title, { prepare, isReady, run, hasBegun, isDone, values }] of Object.entries(operations))
  for (const [fault, victim] of [
    ['killed', 1],
    ['cut off', 1],
    ['killed', 0],
    ['cut off', 0],
  ])
    test(`${title} loses nothing if ${victim === 0 ? 'the leader' : 'its peer'} is ${fault} meanwhile`, () =>
      withMesh(3, async ({ world, hosts, until }) => {
        const [first, runner, witness] = hosts
        const attempt = (host) => on(host, (peer) => run(peer).catch(() => undefined))
        await on(first, prepare)
        await until(() => on(witness, isReady))
        let hasEnded = false
        attempt(runner).then(() => {
          hasEnded = true
        })
        assert.ok(await world.until(() => on(witness, hasBegun), 10_000, 1))
        assert.not.ok(hasEnded, 'the fault comes in time')
        const mend = faults[fault](world, hosts[victim])
        await world.sleep(20_000)
        await mend()
        const finish = async () => {
          await attempt(witness)
          return on(witness, (peer) => isDone(peer).catch(() => false))
        }
        assert.ok(await world.until(finish, 180_000, 5_000), 'a repetition finishes the work')
        const found = await on(witness, values)
        assert.equal(sorted(new Set(found)), upTo(count))
        assert.ok(found.length <= count + 100, `${found.length} messages: only one batch may be repeated`)
      }))

test.run()
