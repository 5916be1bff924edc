/** Selectors and sticky groups, between simulated peers. */
import * as assert from 'uvu/assert'
import { type ConsumeOptions, isError, type QueueRecord } from '../../../node/index.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'
import { range, valuesOf } from './jobs.ts'

const test = suite('selectors')
const slow = { deadlineMs: 120_000 }

const jobs = (peer: SimulatedPeer) => peer.queue<number>('jobs', { visibilityMs: 300_000 })

function fill(peer: SimulatedPeer, values: number[], headersOf: (value: number) => Record<string, string>) {
  return peer.topic<number>('jobs').publishMany(values.map((value) => ({ value, headers: headersOf(value) })))
}

/** Starts a consumer, and returns the list that collects its records. */
function collect(peer: SimulatedPeer, options: ConsumeOptions, acks = true): QueueRecord<number>[] {
  const records: QueueRecord<number>[] = []
  peer.run(async () => {
    for await (const record of jobs(peer).consume({ concurrency: 100, ...options })) {
      records.push(record)
      if (acks) record.ack().catch(() => undefined)
    }
  })
  return records
}

test('consumers on three peers get exactly the messages that they select, in order', () =>
  simulate({ peers: 3 }, async (world) => {
    const regions = ['eu', 'us', 'asia', 'nobody']
    const wheres = ["region = 'eu'", "region IN ('us')", "region LIKE 'as%' AND amount >= 0"]
    const got = world.peers.map((peer, i) => collect(peer, { where: wheres[i] }))
    await world.sleep(10_000)
    await fill(world.peers[0], range(2_000), (i) => ({ region: regions[i % 4] as string, amount: String(i) }))
    await world.until(() => got.every(({ length }) => length === 500))
    for (const [i, records] of got.entries()) {
      assert.equal(
        valuesOf(records),
        range(500).map((n) => 4 * n + i),
      )
      assert.ok(records.every(({ attempt }) => attempt === 1))
    }
    await world.sleep(3_000)
    assert.is((await jobs(world.peers[1]).stats()).records, 500)
    const rest = collect(world.peers[2], {})
    await world.until(() => rest.length === 500)
    assert.ok(rest.every(({ value, attempt }) => value % 4 === 3 && attempt === 1))
  }))

test('selected messages keep their order while another member is paused', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const got = collect(a, { where: "kind = 'wanted'" })
    collect(b, { where: "kind = 'other'" })
    await world.sleep(10_000)
    await b.pause()
    fill(a, range(100), () => ({ kind: 'wanted' })).catch(() => undefined)
    await world.sleep(3_500)
    await b.resume()
    await world.until(() => got.length === 100)
    assert.equal(valuesOf(got), range(100))
  }))

test(
  'a message is found behind many unwanted messages',
  () =>
    simulate({ peers: 2 }, async (world) => {
      const [a, b] = world.peers
      const count = 60_000
      await fill(a, range(count + 10), (i) => ({ kind: i < count ? 'other' : 'wanted' }))
      collect(a, { where: "kind = 'none'" })
      await world.sleep(5_000)
      const got = collect(b, { where: "kind = 'wanted'" })
      await world.until(() => got.length === 10)
      assert.equal(
        valuesOf(got),
        range(10).map((i) => count + i),
      )
    }),
  slow,
)

test('each request finds its reply by correlation id, on another peer', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    await jobs(c).receive()
    const replies = range(200).map((i) => jobs(b).receive({ where: `JMSCorrelationID = 'id-${i}'`, waitMs: 30_000 }))
    await fill(a, range(200).reverse(), (i) => ({ 'correlation-id': `id-${i}` }))
    assert.equal(valuesOf((await Promise.all(replies)).flat()), range(200))
    assert.equal(await jobs(b).receive({ where: "JMSCorrelationID = 'id-7'" }), [])
  }))

test('receive and browse without waiting find a matching message', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await fill(a, range(50), (i) => ({ amount: String(i) }))
    await jobs(a).receive({ where: 'amount < 0' })
    assert.equal(valuesOf(await jobs(b).browse({ where: 'amount > 47' })), [48, 49])
    assert.equal(valuesOf(await jobs(b).receive({ where: 'amount BETWEEN 10 AND 12', max: 10 })), [10, 11, 12])
  }))

test('consumers with the same selector share the messages, and take over from a killed peer', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b, c] = world.peers
    const where = "kind = 'wanted'"
    const held = collect(a, { where, concurrency: 40 }, false)
    await fill(c, range(400), (i) => ({ kind: i % 2 === 0 ? 'wanted' : 'other' }))
    await world.until(() => held.length === 40)
    const done = [collect(b, { where, concurrency: 1 }), collect(c, { where })]
    await world.until(() => done.flat().length === 160)
    await world.sleep(5_000)
    assert.is(done.flat().length, 160)
    await a.crash()
    await world.until(() => done.flat().length === 200)
    assert.is(new Set(valuesOf(done.flat())).size, 200)
  }))

test('priorities, delays, nacks and dead letters apply to selected messages', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    const queue = b.queue<number>('jobs', { maxReceives: 2 })
    await a.queue('jobs').receive({ where: 'x = 1' })
    const headers = { kind: 'wanted' }
    await queue.send(1, { headers, delayMs: 20_000 })
    await queue.send(2, { headers })
    await queue.send(3, { headers, priority: 9 })
    const next = async () => (await queue.receive({ where: "kind = 'wanted'", waitMs: 30_000 }))[0]
    const seen: number[][] = []
    for (const act of ['ack', 'nack', 'nack', 'ack'] as const) {
      const record = await next()
      seen.push([record?.value ?? 0, record?.attempt ?? 0])
      await record?.[act]()
    }
    assert.equal(seen, [
      [3, 1],
      [2, 1],
      [2, 2],
      [1, 1],
    ])
    assert.equal(valuesOf(await b.queue<number>('jobs.dead').browse()), [2])
  }))

test('in a FIFO queue, a selected message overtakes unwanted messages of its group, but not wanted ones', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers.map((peer) => peer.queue<number>('jobs', { fifo: true }))
    for (const i of range(6)) await a?.send(i, { groupId: 'g', headers: { odd: String(i % 2) } })
    await a?.receive({ where: 'odd = 2' })
    for (const value of [1, 3, 5]) {
      const records = (await b?.receive({ where: 'odd = 1', max: 10, waitMs: 5_000 })) ?? []
      assert.equal(valuesOf(records), [value])
      await records[0]?.ack()
    }
    assert.equal(valuesOf((await a?.receive({ waitMs: 5_000 })) ?? []), [0])
  }))

test('a group and a durable subscription skip the records that their selector does not match', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await fill(a, range(100), (i) => ({ amount: String(i) }))
    const where = 'amount >= 97'
    await a.topic('jobs').group('big', { where, from: 'earliest' }).status()
    const group = b.topic<number>('jobs').group('big')
    assert.is((await group.status()).settings.where, where)
    for (const records of [
      group.consume(),
      b.topic<number>('jobs').subscribe({ name: 'big', from: 'earliest', where }),
    ]) {
      const values: number[] = []
      for await (const record of records) {
        await record.ack()
        if (values.push(record.value) === 3) break
      }
      assert.equal(values, [97, 98, 99])
    }
    assert.is((await group.status()).lag, 0)
    assert.throws(
      () => b.topic('jobs').group('big', { where: 'amount > 1' }),
      (error: unknown) => isError(error, 'GroupConflict'),
    )
  }))

test('a wrong selector is refused at once, and the error names the place', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const where = 'amount > > 1'
    const isAtFault = (error: unknown) => isError(error, 'InvalidSelector') && error.data.position === 9
    assert.throws(() => jobs(a).consume({ where }), isAtFault)
    assert.throws(() => a.topic('jobs').subscribe({ where }), isAtFault)
    assert.throws(() => a.topic('jobs').group('g', { where }), isAtFault)
    assert.ok(await jobs(a).receive({ where }).catch(isAtFault))
  }))

async function sendGroups(peer: SimulatedPeer, values: number[], groups: number) {
  await Promise.all(values.map((i) => jobs(peer).send(i, { stickyGroup: `g${i % groups}` })))
}

test('a sticky group streams to one consumer without acknowledgements, and stays there', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a] = world.peers
    const got = [...world.peers, a].map((peer) => collect(peer, { concurrency: 1_000 }, false))
    await world.sleep(10_000)
    await sendGroups(a, range(600), 30)
    await world.until(() => got.flat().length === 600)
    await Promise.all(got.flat().map((record) => record.ack()))
    await world.sleep(20_000)
    await sendGroups(a, range(1_200).slice(600), 30)
    await world.until(() => got.flat().length === 1_200)
    assert.ok(got.every(({ length }) => length > 0))
    for (const group of range(30)) {
      const shares = got.map((records) => valuesOf(records).filter((value) => value % 30 === group))
      assert.equal(
        shares.filter(({ length }) => length > 0),
        [range(40).map((n) => 30 * n + group)],
      )
    }
  }))

test('an idle sticky group waits for its busy consumer, but not for one that has ended or hangs', () =>
  simulate({ peers: 3, limitMs: 1_000_000 }, async (world) => {
    const [a, b, c] = world.peers
    // An idle group can also move with the leader, so let the leader settle.
    await jobs(a).stats()
    await world.sleep(30_000)
    const send = (value, stickyGroup) => jobs(c).send(value, { stickyGroup })
    const owners = [0, 1].map(() => jobs(a).consume({ concurrency: 1 })[Symbol.asyncIterator]())
    const take = async (owner) => (await owner.next()).value
    for (const [at, owner] of owners.entries()) {
      await send(10 * at, `idle${at}`)
      await (await take(owner)).ack()
      await send(10 * at + 1, `busy${at}`)
      if (at === 1) await take(owner)
      else owner.held = await take(owner)
    }
    const other = collect(b, {})
    await Promise.all([send(2, 'idle0'), send(12, 'idle1'), send(20, 'new')])
    await world.sleep(60_000)
    assert.equal(valuesOf(other), [20])

    await owners[0].held.ack()
    const next = await take(owners[0])
    assert.is(next.value, 2)
    await send(3, 'busy0')
    await world.sleep(10_000)
    await next.ack()
    await owners[0].return()
    await world.until(() => other.length === 2)
    assert.equal(valuesOf(other), [20, 3])
    await world.sleep(700_000)
    assert.ok(valuesOf(other).includes(12))
  }))

test("a sticky group moves to another consumer, in order, when its consumer's peer is killed", () =>
  simulate({ peers: 3 }, async (world) => {
    const got = world.peers.map((peer) => collect(peer, { concurrency: 20 }, false))
    await world.sleep(10_000)
    await sendGroups(world.peers[0], range(50), 1)
    await world.until(() => got.flat().length === 20)
    await world.sleep(10_000)
    const owner = got.findIndex(({ length }) => length === 20)
    assert.is(got.flat().length, 20)
    await world.peers[owner]?.crash()
    const others = got.filter((_, i) => i !== owner)
    await world.until(() => others.flat().length === 20)
    assert.equal(valuesOf(others.find(({ length }) => length > 0) ?? []), range(20))
  }))

test('messages with and without a sticky group keep their order', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const got = collect(a, { concurrency: 30 })
    const optionsOf = (i: number) => (i > 40 && i % 3 === 0 ? { stickyGroup: `g${i % 2}` } : {})
    await Promise.all(range(20).map((i) => jobs(a).send(i)))
    await Promise.all(
      range(200)
        .slice(20)
        .map((i) => jobs(a).send(i, optionsOf(i))),
    )
    await world.until(() => got.length === 200)
    assert.equal(valuesOf(got), range(200))
  }))

test('receive returns one message of a sticky group at a time', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a, b] = world.peers
    await sendGroups(a, range(4), 1)
    for (const value of range(4)) {
      const [one, other] = value % 2 === 0 ? [a, b] : [b, a]
      const records = await jobs(one).receive({ max: 10, waitMs: 5_000 })
      assert.equal(valuesOf(records), [value])
      assert.equal(await jobs(other).receive({ max: 10 }), [])
      await records[0]?.ack()
    }
  }))

test.run()
