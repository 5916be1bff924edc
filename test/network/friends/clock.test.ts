/** Friends are judged by how long things took, whatever becomes of the clock on the wall. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { systemClock } from '../../../node/network/host/system.ts'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { member } from './member.ts'

const test = suite('friends')
const dayMs = 86_400_000

test('who was banned may come back in time, also where the clock was set back meanwhile', async ({ use }) => {
  let skewMs = 0
  const clock = { ...systemClock, now: () => systemClock.now() + skewMs }
  const a = use(await member({ clock }))
  const seed = new Uint8Array(32).fill(7)
  const join = a.host.addresses()
  const b = await member({ seed, join })
  await until(() => a.friendIds().includes(b.id), 5_000, 'friends')
  for (let i = 0; i < limits.misbehavioursMax; i++) a.friends.misbehaved(b.id, 'test')
  await until(() => a.friendIds().length === 0, 5_000, 'the ban')
  await b.close()
  skewMs = -dayMs
  a.host.clock.now()
  skewMs += limits.banMs
  const again = use(await member({ seed, join }))
  await until(() => a.friendIds().includes(again.id), 10_000, 'friends again')
})

test('a friend is shown to be one since then, by the clock as it is now', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    await world.until(async () => (await a.friends()).length === 1)
    const since = async () => (await a.friends())[0]?.since ?? 0
    const before = await since()
    await a.setClock(-dayMs)
    await world.sleep(5_000)
    assert.ok(Math.abs(before - dayMs - (await since())) < 1_000, `${before - (await since())} ms`)
  }))

test.run()
