/** A cluster without disks cannot wait for a restart, so its survivors go on from their copies. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { drawPlan, runPlan, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { assertHas, assertWaits, setUp, write } from './writes.ts'

const test = suite('a cluster in memory')
const patient = { deadlineMs: 120_000 }

const withMemory = (count, story, { seed = 1, ...options } = {}) =>
  simulate({ peers: Array(count).fill({ ephemeral: true, ...options }), seed }, async (world) => {
    await setUp(world.peers[0])
    await write(world.peers[0], 'before')
    await world.sleep(5_000)
    await story(world, ...world.peers)
  })

for (const count of [2, 3])
  for (const survivor of [0, 1]) {
    test(`peer ${survivor} of ${count} goes on at once if the others are killed on its machine`, () =>
      withMemory(
        count,
        async (world) => {
          const last = world.peers[survivor]
          for (const peer of world.peers) if (peer !== last) await peer.crash()
          await write(last, 'alone')
          await assertHas(last, ['before', 'alone'])
        },
        { machine: 'laptop' },
      ))

    test(`peer ${survivor} of ${count} waits for silent members, and goes on after a minute`, () =>
      withMemory(count, async (world) => {
        const last = world.peers[survivor]
        for (const peer of world.peers) if (peer !== last) await peer.crash('power')
        await assertWaits(last)
        await world.sleep(limits.memberAbsentMs)
        await write(last, 'alone')
        await assertHas(last, ['before', 'alone'])
      }))
  }

for (const [count, cut] of [
  [2, 1],
  [3, 1],
  [5, 2],
])
  for (const seed of [1, 2])
    test(
      `both sides of a five-minute cut of ${cut} from ${count} go on, and their merge loses nothing (seed ${seed})`,
      () =>
        withMemory(
          count,
          async (world) => {
            const [first, last] = [world.peers[0], world.peers.at(-1)]
            // A side goes on from its copies, so each side needs one.
            await assertHas(first, ['before'])
            await write(first, 'waiting')
            await world.sleep(5_000)
            await world.partition(world.peers.slice(0, cut))
            await world.sleep(120_000)
            const confirmed = ['waiting']
            for (let round = 0; round < 6; round++) {
              await Promise.all([write(first, `left ${round}`), write(last, `right ${round}`)])
              confirmed.push(`left ${round}`, `right ${round}`)
              await world.sleep(30_000)
            }
            await world.heal()
            await world.connected({ withinMs: 600_000 })
            await world.sleep(90_000)
            await write(last, 'after')
            await assertHas(seed === 1 ? first : last, [...confirmed, 'after'])
          },
          { seed },
        ),
      patient,
    )

for (const cut of [0, 1, 2])
  test(
    `records that peer ${cut} took but never confirmed displace none that the others confirmed during the cut`,
    () =>
      withMemory(3, async (world) => {
        const lone = world.peers[cut]
        const other = world.peers[(cut + 1) % 3]
        await world.partition([lone])
        const unconfirmed = assertWaits(lone)
        await world.sleep(10_000)
        await write(other, 'first')
        await unconfirmed
        await world.sleep(90_000)
        await Promise.all([write(lone, 'left'), write(other, 'right')])
        await world.heal()
        await world.connected({ withinMs: 600_000 })
        await world.sleep(90_000)
        await assertHas(other, ['before', 'first', 'left', 'right'])
      }),
    patient,
  )

for (const victim of [0, 1])
  test(`a new peer does not wait for peer ${victim}, which was killed on its machine before it started`, () =>
    withMemory(
      2,
      async (world) => {
        await world.peers[victim].crash()
        await world.peers[1 - victim].queue('jobs').send('alone')
        const late = await world.addPeer({ ephemeral: true, machine: 'laptop' })
        await write(late, 'after')
        await assertHas(late, ['before', 'after'])
      },
      { machine: 'laptop' },
    ))

test(
  'a leader that has lost both other voters gets a new member to recover its partitions',
  async () => {
    assert.equal((await runPlan(drawPlan(69, { seconds: 20, workload: ['kafka'] }))).violations, [])
  },
  patient,
)

test('a peer that has met a disk never confirms into memory', () =>
  simulate({ peers: [{}, { ephemeral: true }, { ephemeral: true }] }, async (world) => {
    const [server, app] = world.peers
    await setUp(app)
    await write(app, 'before')
    await server.close()
    await world.sleep(3 * limits.memberAbsentMs)
    await assertWaits(app)
    assert.match((await app.status()).waiting, 'Start or reconnect p0')
    await server.restart()
    await world.connected()
    await write(app, 'after')
    await assertHas(server, ['before', 'after'])
  }))

test.run()
