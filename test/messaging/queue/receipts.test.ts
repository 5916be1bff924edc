/** A receipt settles its record on every peer, as long as nobody has received the record since. */
import * as assert from 'uvu/assert'
import type { QueueOptions } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')

const openerOf = (options: QueueOptions) => (peer: SimulatedPeer) => peer.queue<number>('jobs', options)

/** `a` receives one record of a queue that all three have open. */
async function receiveOne(peers: readonly SimulatedPeer[], open: ReturnType<typeof openerOf>) {
  await Promise.all(peers.map((peer) => open(peer).receive()))
  const [a] = peers as [SimulatedPeer]
  await open(a).send(1)
  const [record] = await open(a).receive({ waitMs: 5_000 })
  assert.ok(record)
  return record
}

test('a record is acknowledged through another peer than it was received from', () =>
  simulate({ peers: 4 }, async (world) => {
    const [a, b, c, d] = world.peers
    const open = openerOf({})
    const { receipt } = await receiveOne([a, b, c], open)
    // `d` has neither sent to the queue nor received from it.
    await open(d).byReceipt(receipt).ack()
    assert.is((await open(d).stats()).records, 0)
    for (const peer of [a, b, c]) assert.is((await open(peer).stats()).records, 0)
    assert.equal(await open(b).receive({ waitMs: 60_000 }), [])
    for (const peer of [a, b])
      assert.match((await refusal(open(peer).byReceipt(receipt).ack())).message, 'was already acknowledged or rejected')
  }))

test('a record is acknowledged by its receipt after the receiving peer was killed and started again', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const open = openerOf({})
    const { receipt } = await receiveOne([a, b, c], open)
    await a.crash()
    await a.restart()
    await open(a).byReceipt(receipt).ack()
    for (const peer of [a, b, c]) assert.equal(await open(peer).receive({ waitMs: 20_000 }), [])
  }))

test('a record is acknowledged after its time, unless somebody has received it since', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const open = openerOf({ visibilityMs: 2_000 })
    const late = await receiveOne([a, b], open)
    await world.sleep(3_000)
    await late.ack()
    assert.equal(await open(b).receive({ waitMs: 10_000 }), [])
    await open(a).send(2)
    const [first] = await open(a).receive({ waitMs: 5_000 })
    await world.sleep(3_000)
    const [second] = await open(b).receive({ waitMs: 5_000 })
    assert.is(second?.attempt, 2)
    for (const peer of [a, b]) {
      const settling = open(peer).byReceipt(first?.receipt ?? '')
      for (const settle of [() => settling.ack(), () => settling.nack(), () => settling.extend(60_000)])
        assert.is((await refusal(settle())).code, 'LeaseLost')
    }
    await second?.ack()
    assert.is((await open(a).stats()).records, 0)
  }))

test('a record of a consumer is settled by its receipt, which makes room for the next', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const open = openerOf({})
    const receipts: string[] = []
    a.run(async () => {
      for await (const { receipt } of open(a).consume()) receipts.push(receipt)
    })
    for (let i = 0; i < 4; i++) {
      await open(b).send(i)
      await world.until(() => receipts.length > i)
      await open(b)
        .byReceipt(receipts[i] ?? '')
        .ack()
    }
    assert.is((await open(b).stats()).records, 0)
  }))

test('a record is refused and extended through another peer', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const open = openerOf({ visibilityMs: 4_000 })
    const { receipt } = await receiveOne([a, b, c], open)
    await open(b).byReceipt(receipt).extend(20_000)
    const extended = world.now
    const [second] = await open(c).receive({ waitMs: 60_000 })
    assert.ok(world.now - extended >= 19_900 && world.now - extended < 23_000, `${world.now - extended} ms`)
    await open(a)
      .byReceipt(second?.receipt ?? '')
      .nack({ delayMs: 10_000 })
    const refused = world.now
    const [third] = await open(b).receive({ waitMs: 60_000 })
    assert.is(third?.attempt, 3)
    assert.ok(world.now - refused >= 9_900 && world.now - refused < 11_000, `${world.now - refused} ms`)
    await open(c)
      .byReceipt(third?.receipt ?? '')
      .release()
    const released = world.now
    const [fourth] = await open(a).receive({ waitMs: 60_000 })
    assert.is(fourth?.attempt, 4)
    assert.ok(world.now - released < 1_000, `${world.now - released} ms`)
    await fourth?.ack()
  }))

test('a record that is extended after its time waits once more', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const open = openerOf({ visibilityMs: 2_000 })
    const record = await receiveOne([a, b], open)
    await world.sleep(3_000)
    await record.extend(10_000)
    const extended = world.now
    const [second] = await open(b).receive({ waitMs: 60_000 })
    assert.ok(world.now - extended >= 9_900 && world.now - extended < 11_000, `${world.now - extended} ms`)
    await second?.ack()
  }))

test.run()
