/** Dead letters of groups on logs are sent again from two peers, one of which is killed meanwhile, in simulated time. */
import * as assert from 'uvu/assert'
import type { SimPeer } from '../../../sim/world/peer.ts'
import { World } from '../../../sim/world/world.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const records = 300
const concurrency = 10

/** How often the group had each record after it had been a dead letter. */
async function redriven(seed: number): Promise<number[]> {
  const world = new World({ seed })
  return world.run(async () => {
    const first = world.addPeer()
    const peers = [first, world.addPeer({ join: [first] }), world.addPeer({ join: [first] })]
    for (const peer of peers) await peer.start()
    const log = (peer: SimPeer) => peer.peer.log<number>('jobs', { partitions: 2 })
    const group = (peer: SimPeer) => log(peer).group('work', { from: 'earliest', maxReceives: 1 })
    await first.within(async () => {
      await log(first).create()
      await log(first).appendMany(Array.from({ length: records }, (_, value) => ({ value, key: `${value % 20}` })))
    })
    const handled = Array<number>(records).fill(0)
    let isMended = false
    const work = (peer: SimPeer) =>
      void peer.within(async () => {
        for await (const record of group(peer).consume({ concurrency }))
          if (isMended) {
            handled[record.value] = (handled[record.value] ?? 0) + 1
            record.ack().catch(() => undefined)
          } else record.nack().catch(() => undefined)
      })
    for (const peer of peers) work(peer)
    const isAllDead = () => first.within(async () => (await group(first).deadLetters({ max: 1_000 })).length >= records)
    assert.ok(await world.until(isAllDead, 60_000), 'all are dead letters')
    isMended = true
    const redrive = (peer: SimPeer) =>
      peer.within(() =>
        group(peer)
          .redrive()
          .catch(() => 0),
      )
    const [killed, other] = [peers[1 + (seed % 2)], peers[2 - (seed % 2)]] as [SimPeer, SimPeer]
    void redrive(killed)
    const redriving = redrive(other)
    await (seed === 1 ? world.sleep(37) : world.until(() => handled.some((count) => count > 0), 10_000, 1))
    killed.crash('killed')
    await redriving
    await killed.start()
    work(killed)
    const isDone = async () => {
      await redrive(other)
      return handled.every((count) => count > 0)
    }
    assert.ok(await world.until(isDone, 180_000, 1_000), `${handled.filter((count) => count === 0).length} are missing`)
    return handled
  })
}

// In the second one, the peer is killed after a majority has the records, and before it has acknowledged the letters.
for (const seed of [1, 13])
  test(`each dead letter is handled again, although one of two peers that send them is killed: ${seed}`, async () => {
    const handled = await redriven(seed)
    const more = handled.filter((count) => count > 1).length
    assert.ok(more <= concurrency, `${more} were handled more than once, and not only what the killed peer had in work`)
  })

test.run()
