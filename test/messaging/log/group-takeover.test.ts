/** How long records of a group on a log wait when a peer with members and leaders stops, in simulated time. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { World } from '../../../sim/world/world.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const partitions = 4

/** How long a record waited at most, ms, after a peer stopped. The coordinator leads the first partition. */
async function longestWait(how: 'killed' | 'paused', who: 'coordinator' | 'other'): Promise<number> {
  const world = new World({ seed: 1 })
  return world.run(async () => {
    const first = world.addPeer()
    const peers = [first, ...[1, 2, 3].map(() => world.addPeer({ join: [first] }))]
    for (const peer of peers) await peer.start()
    const log = (peer: typeof first) => peer.peer.log<number>('events', { partitions })
    await first.within(() => log(first).create())
    const handled = new Map<number, number>()
    const appended: number[] = []
    for (const peer of peers)
      void peer.within(async () => {
        for await (const record of log(peer).group('work', { from: 'earliest' }).consume({ concurrency: 10 })) {
          if (!handled.has(record.value)) handled.set(record.value, world.time.elapsed())
          record.ack().catch(() => undefined)
        }
      })
    await world.sleep(8_000)
    const { state } = await first.within(() => log(first).status())
    const leader = peers.find(({ peer }) => peer.id === state[0]?.leader) as typeof first
    const target = who === 'coordinator' ? leader : (peers.find((peer) => peer !== leader) as typeof first)
    const writer = peers.findLast((peer) => peer !== target) as typeof first
    void writer.within(async () => {
      for (let value = 0; ; value++) {
        appended.push(world.time.elapsed())
        void log(writer)
          .append(value, { partition: value % partitions })
          .catch(() => undefined)
        await world.sleep(50)
      }
    })
    await world.sleep(2_000)
    if (how === 'killed') target.crash('killed')
    else target.pause()
    await world.sleep(9_000)
    const end = world.time.elapsed()
    return Math.max(...appended.map((time, value) => (handled.get(value) ?? end) - time))
  })
}

for (const [how, who] of [
  ['killed', 'other'],
  ['paused', 'coordinator'],
] as const)
  test(`others go on within a lease and two seconds after the ${who === 'other' ? 'peer of a member' : who} is ${how}`, async () => {
    const waitedMs = await longestWait(how, who)
    assert.ok(waitedMs <= limits.groupLeaseMs + 2_000, `a record waited for ${waitedMs} ms`)
  })

test.run()
