/** Acknowledged jobs leave the disk of every peer, and nothing else does. */

import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import type { Peer, SendOptions } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')
const KiB = 1_024
const jobBytes = 16 * KiB
const slow = { deadlineMs: 120_000 }
const hourMs = 3_600_000

/** Runs a story with segments of 256 KiB, in which 160 jobs fill ten segments. */
async function withSmallSegments<const N extends number>(
  peers: N,
  story: (world: SimulatedWorld<N>) => Promise<void>,
): Promise<void> {
  await simulate({ peers, limitMs: hourMs }, (world) => {
    // The simulation restores the limits when it ends.
    Object.assign(limits, { segmentBytesMax: 256 * KiB, segmentBytesMin: 32 * KiB, queueCompactBytesMin: 64 * KiB })
    return story(world)
  })
}

const jobsOf = (peer: Peer) => peer.queue('jobs', { codec: 'bytes' })
const numberOf = (job: Uint8Array) => Buffer.from(job).readUInt32LE()

async function send(peer: Peer, count: number, optionsOf: (n: number) => SendOptions = () => ({})): Promise<void> {
  for (let n = 0; n < count; n++) {
    const job = Buffer.from(crypto.getRandomValues(new Uint8Array(jobBytes)))
    job.writeUInt32LE(n)
    await jobsOf(peer).send(job, optionsOf(n))
  }
}

/** Acknowledges all jobs, also after a restart, and returns their numbers as they come. */
function work(peer: SimulatedPeer): number[] {
  const done: number[] = []
  peer.run(async (inside) => {
    for await (const job of jobsOf(inside).consume({ concurrency: 8 })) {
      await job.ack()
      done.push(numberOf(job.value))
    }
  })
  return done
}

const heldBy = async (peer: Peer) => (await peer.topics()).find(({ name }) => name === 'jobs')

async function untilAtMost(world: SimulatedWorld, peers: readonly Peer[], jobs: number): Promise<void> {
  for (const peer of peers) {
    const isSmall = async () => (await peer.status()).bytes.stored <= jobs * jobBytes + limits.segmentBytesMax
    await world.until(isSmall, { withinMs: 90_000, what: `at most ${jobs} jobs on ${peer.id}` })
  }
}

const damageOf = (peers: readonly SimulatedPeer[]) =>
  peers.flatMap(({ history }) => history.filter(({ type }) => type.startsWith('damage')))

test(
  'all peers remove done jobs',
  () =>
    withSmallSegments(6, async (world) => {
      const [worker, sender] = world.peers
      const done = work(worker)
      await send(sender, 160)
      await world.until(() => done.length === 160)
      await untilAtMost(world, world.peers, 2)
    }),
  slow,
)

test(
  'keepers remove done jobs after a restart, when the peer of the workers is gone',
  () =>
    withSmallSegments(3, async (world) => {
      const [worker, sender, keeper] = world.peers
      await send(sender, 160)
      const done = work(worker)
      await world.until(() => done.length === 160)
      await world.sleep(500)
      await worker.crash()
      await Promise.all([sender.restart(), keeper.restart()])
      await untilAtMost(world, [sender, keeper], 2)
    }),
  slow,
)

test(
  'delayed jobs among done jobs stay, reach new peers, and are delivered once when the old peers are gone',
  () =>
    withSmallSegments(3, async (world) => {
      const old = [...world.peers]
      const [worker, sender] = world.peers
      const done = work(worker)
      const delayed = [0, 20, 21, 70, 100, 130]
      await send(sender, 160, (n) => (delayed.includes(n) ? { delayMs: 400_000 } : {}))
      await world.until(() => done.length === 160 - delayed.length)
      await untilAtMost(world, old, delayed.length + 2)
      for (const peer of old) {
        await peer.crash('power')
        await peer.restart()
      }
      const fresh = []
      for (const peer of old) {
        fresh.push(await world.addPeer())
        await peer.crash()
        await fresh[0].removePeer(peer.id, { force: true })
        await world.sleep(30_000)
      }
      assert.is((await jobsOf(fresh[2]).stats()).records, delayed.length)
      const late = work(fresh[2])
      await world.until(() => late.length >= delayed.length, { withinMs: 400_000 })
      await untilAtMost(world, fresh, 2)
      assert.equal(
        late.toSorted((a, b) => a - b),
        delayed,
      )
      assert.equal(damageOf([...old, ...fresh]), [])
    }),
  slow,
)

test(
  'jobs that a snapshot had before a restart leave the disk when they are done',
  async ({ use }) => {
    const { queueCompactBytesMin } = limits
    use(() => Object.assign(limits, { queueCompactBytesMin }))
    Object.assign(limits, { queueCompactBytesMin: 64 * KiB })
    await withMesh(1, async ({ hosts: [host], until }) => {
      // The state database has the snapshots.
      const jobsInSnapshots = async () =>
        (await host.copy()).state.reduce((sum, [, value]) => sum + value.length, 0) / jobBytes
      const finish = (count: number) =>
        on(host, async (peer) => {
          let left = count
          for await (const job of jobsOf(peer).consume()) {
            await job.ack()
            if (--left === 0) return
          }
        })
      await on(host, (peer) => send(peer, 1, () => ({ delayMs: hourMs })))
      await on(host, (peer) => send(peer, 80, (n) => (n % 4 === 0 ? { delayMs: 60_000 } : {})))
      await finish(60)
      await until(async () => (await jobsInSnapshots()) > 20)
      await host.stop()
      await host.start()
      await finish(20)
      await until(async () => (await jobsInSnapshots()) < 3, 120_000)
    })
  },
  slow,
)

test(
  'a job that stays unacknowledged keeps only its own batch, and can be settled on another peer',
  () =>
    withSmallSegments(3, async (world) => {
      const [worker, sender, keeper] = world.peers
      await send(sender, 1)
      const [held] = await jobsOf(worker).receive({ waitMs: 10_000 })
      await held?.extend(hourMs)
      const done = work(worker)
      await send(sender, 160)
      await world.until(() => done.length === 160)
      await untilAtMost(world, world.peers, 3)
      assert.is((await jobsOf(keeper).browse()).length, 1)
      await jobsOf(keeper)
        .byReceipt(held?.receipt ?? '')
        .ack()
      await world.until(async () => (await jobsOf(sender).stats()).records === 0)
    }),
  slow,
)

test(
  'a damaged job between removed jobs is fetched again',
  () =>
    withSmallSegments(3, async (world) => {
      const [worker, sender, keeper] = world.peers
      const done = work(worker)
      await send(sender, 160, (n) => (n % 40 === 5 ? { delayMs: hourMs } : {}))
      await world.until(() => done.length === 156)
      await untilAtMost(world, world.peers, 5)
      await world.sleep(40_000)
      await keeper.crash()
      await keeper.restart()
      await keeper.corrupt()
      await keeper.restart()
      await world.sleep(60_000)
      await worker.crash()
      assert.is((await jobsOf(keeper).browse()).length, 4)
    }),
  slow,
)

test(
  'done jobs with deduplication ids stay for their window, and go afterwards',
  () =>
    withSmallSegments(3, async (world) => {
      const [worker, sender] = world.peers
      const done = work(worker)
      await send(sender, 60, (n) => ({ dedupId: `job-${n}` }))
      await world.until(() => done.length === 60)
      await world.sleep(60_000)
      await worker.restart()
      await send(sender, 61, (n) => ({ dedupId: `job-${n}` }))
      await world.sleep(30_000)
      assert.equal(done.slice(60), [60])
      await world.sleep(limits.queueDedupMs)
      await untilAtMost(world, world.peers, 2)
    }),
  slow,
)

for (const reader of ['group', 'named subscription'])
  test(
    `done jobs stay for a ${reader} that is not running, also on a peer that restarts alone`,
    () =>
      withSmallSegments(6, async (world) => {
        const [worker, sender, other] = world.peers
        const topic = other.topic('jobs', { codec: 'bytes' })
        if (reader === 'group') await topic.group('audit', { from: 'earliest' }).status()
        else {
          const subscription = topic.subscribe({ name: 'audit', from: 'earliest' })
          await subscription.ready
          await subscription.close()
        }
        const done = work(worker)
        // A new queue moves its leader, which can store one job in the topic twice. Readers skip the second copy.
        await world.sleep(30_000)
        await send(sender, 60)
        await world.until(() => done.length === 60)
        await world.sleep(30_000)
        await world.partition(...world.peers.map((peer) => [peer]))
        const before = await Promise.all(world.peers.map(async (peer) => (await heldBy(peer))?.records ?? 0))
        for (const peer of world.peers) await peer.restart()
        await world.sleep(60_000)
        assert.ok(before.filter((records) => records === 60).length >= 3, String(before))
        assert.equal(await Promise.all(world.peers.map(async (peer) => (await heldBy(peer))?.records ?? 0)), before)
      }),
    slow,
  )

test(
  'done jobs stay for an open subscription on a peer that is cut off',
  () =>
    withSmallSegments(3, async (world) => {
      const [worker, sender, reader] = world.peers
      const done = work(worker)
      const subscription = reader.topic('jobs', { codec: 'bytes' }).subscribe({ from: 'earliest' })
      // Each leader copies to a feed of its own, and a topic has no order between feeds.
      await world.sleep(30_000)
      await world.partition([reader])
      await send(sender, 100)
      await world.until(() => done.length === 100)
      await world.sleep(120_000)
      await world.heal()
      const seen: number[] = []
      for await (const { value } of subscription) if (seen.push(numberOf(value)) === 100) break
      assert.equal(seen, [...Array(100).keys()])
    }),
  slow,
)

test('retention removes the copies that the readers of the topic have caused', () =>
  simulate({ peers: [{ retention: { maxAgeMs: 10_000 } }] }, async (world) => {
    const [a] = world.peers
    await send(a, 5)
    assert.is((await a.read('jobs', { codec: 'bytes' })).length, 5)
    await world.until(async () => (await heldBy(a))?.records === 0)
    assert.is((await jobsOf(a).stats()).records, 5)
  }))

test.run()
