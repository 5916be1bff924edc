/** Idle time passes quickly during a long wait, and a test sees no difference. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { World } from '../../../sim/world/world.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('idle time')
const minute = 60_000

test('a long idle wait takes far fewer steps, unless a peer is down', async () => {
  const world = new World({ seed: 1 })
  await world.run(async () => {
    for (let at = 0; at < 3; at++) await world.addPeer({ join: [...world.peers] }).start()
    const stepsOf = async (wait) => {
      const before = world.steps
      await wait(world.sleep(3 * minute))
      return world.steps - before
    }
    const ratio = async () => (await stepsOf((wait) => world.hurry(wait))) / (await stepsOf((wait) => wait))
    await world.sleep(minute)
    assert.ok((await ratio()) < 0.6)
    world.peers[2].crash('killed')
    await world.sleep(minute)
    assert.ok((await ratio()) > 0.9)
  })
})

test('an idle world with a waiting worker writes no batch', async () => {
  const world = new World({ seed: 1 })
  await world.run(async () => {
    for (let at = 0; at < 3; at++) await world.addPeer({ join: [...world.peers] }).start()
    const [host] = world.peers
    host.within(() => host.peer.queue('jobs').work(() => undefined))
    await world.sleep(2 * minute)
    const logBytes = () =>
      host.disk.paths().reduce((sum, path) => sum + (path.endsWith('.seg') ? host.disk.contentOf(path).end : 0), 0)
    const before = logBytes()
    await world.hurry(world.sleep(3 * minute))
    assert.is(logBytes(), before)
  })
})

test(
  'schedules, delays and consumers work on time through an idle half hour, and no peer notices anything',
  () =>
    simulate({ start: '2027-03-01T01:45:00Z' }, async (world) => {
      const [a, b, c] = world.peers
      const got: Record<string, number> = {}
      const note = ({ value }) => {
        got[value] = Date.now()
      }
      await a.log('events').create()
      b.run((peer) => peer.queue('jobs').work(note).ended)
      c.run((peer) => peer.log('events').group('readers').work(note).ended)
      c.run((peer) => peer.topic('news').group('readers').work(note).ended)
      await a.schedules.add({ queue: 'jobs', value: 'nightly' }, { cron: '0 2 * * *' })
      const due = { nightly: Date.parse('2027-03-01T02:00:00Z'), delayed: Date.now() + 10 * minute }
      await a.queue('jobs').send('delayed', { delayMs: 10 * minute })
      a.run(async (peer) => {
        await new Promise((resolve) => setTimeout(resolve, 20 * minute))
        Object.assign(due, { appended: Date.now(), published: Date.now() })
        await Promise.all([peer.log('events').append('appended'), peer.topic('news').publish('published')])
      })
      await world.sleep(minute)
      const eventsOf = () => world.peers.flatMap(({ history }) => history.map(({ type }) => type))
      const before = eventsOf()
      await world.sleep(30 * minute)
      assert.is(Object.keys(due).length, 4)
      for (const [name, at] of Object.entries(due))
        assert.ok(got[name] >= at && got[name] < at + 500, `${name} came ${got[name] - at} ms late`)
      assert.equal(eventsOf(), before)
    }),
  { deadlineMs: 240_000 },
)

test(
  'a queue fails over as quickly after a crash in the middle of idle time',
  () =>
    simulate({}, async (world) => {
      const [a, b, c] = world.peers
      await a.queue('jobs').send('first')
      const sleeping = world.sleep(10 * minute)
      for (const [dying, other] of [
        [a, b],
        [b, c],
        [c, a],
      ]) {
        await world.sleep(2 * minute)
        const crashedAt = world.now
        await dying.crash('power')
        await other.queue('jobs').send('next')
        assert.ok(world.now - crashedAt < 8_000, `${world.now - crashedAt} ms`)
        await dying.restart()
      }
      await sleeping
    }),
  { deadlineMs: 240_000 },
)

test.run()
