/** With `keepInFlight`, a peer that is cut off hands out nothing that others may have by then. */
import * as assert from 'uvu/assert'
import { expecting } from '../../../node/base/tasks.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')
const open = (peer: SimulatedPeer) => peer.queue<number>('jobs', { visibilityMs: 60_000, keepInFlight: true })
const deadlineMs = 60_000

/** Five programs, each with up to two records, which take 100 ms each. */
function work(peer: SimulatedPeer, onRecord: (value: number) => void): void {
  for (let i = 0; i < 5; i++)
    peer.run(async () => {
      for (;;)
        for (const record of (await open(peer).receive({ max: 2, waitMs: 20_000 }).catch(expecting('NoMajority'))) ??
          []) {
          onRecord(record.value)
          await new Promise((resolve) => setTimeout(resolve, 100))
          await record.ack().catch(() => undefined)
        }
    })
}

test(
  'when a peer was cut off for eight seconds, no record was handled on both sides',
  () =>
    simulate({ peers: 3, seed: 3 }, async (world) => {
      const [sender, left, right] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
      const handled: number[] = []
      // The sender creates the queue, and so leads it. Replacing a silent leader would take six of the eight seconds.
      await open(sender).receive()
      await Promise.all([left, right].map((peer) => open(peer).receive()))
      for (let i = 0; i < 300; i++) await open(sender).send(i)
      for (const peer of [left, right]) work(peer, (value) => handled.push(value))
      await world.sleep(1_000)
      await world.partition([left])
      await world.sleep(8_000)
      assert.ok(new Set(handled).size > 200, `the others took over: ${new Set(handled).size} are handled`)
      await world.heal()
      await world.sleep(70_000)
      assert.is(handled.length, 300)
    }),
  { deadlineMs },
)

test(
  'a peer that was alone while another worked hears what that did before it takes over',
  () =>
    simulate({ peers: 3, seed: 4 }, async (world) => {
      const [carrier, left, right] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
      await Promise.all(world.peers.map((peer) => open(peer).stats()))
      await Promise.all([left, right].map((peer) => open(peer).receive()))
      for (let i = 0; i < 60; i++) await open(carrier).send(i, { delayMs: 3_000 })
      const handled: number[] = []
      await world.cut(left, right)
      await world.partition([right])
      await world.sleep(1_500)
      work(left, (value) => handled.push(value))
      await world.sleep(3_400)
      // Whatever left does from now on, right hears of it through the carrier alone.
      await world.partition()
      work(right, (value) => handled.push(value))
      await world.sleep(40_000)
      assert.equal(
        handled.toSorted((a, b) => a - b),
        Array.from({ length: 60 }, (_, i) => i),
      )
    }),
  { deadlineMs },
)

test(
  'a friend that stores nothing, because its disk is full, holds nobody up',
  () =>
    simulate({ peers: 3 }, async (world) => {
      const [left, right] = world.peers as [SimulatedPeer, SimulatedPeer]
      await Promise.all([left, right].map((peer) => open(peer).receive()))
      for (let i = 0; i < 100; i++) await open(left).send(i)
      await right.fillDisk(0)
      const handled: number[] = []
      work(left, (value) => handled.push(value))
      await world.until(() => handled.length === 100, {
        withinMs: 60_000,
        what: `${handled.length} of 100 are handled`,
      })
    }),
  { deadlineMs },
)

test.run()
