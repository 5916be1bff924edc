/** Shared groups on logs, through the JavaScript API on three simulated peers. */
import * as assert from 'uvu/assert'
import { encodeEntryBlock } from '../../../node/base/wire/block.ts'
import { encodeEntry } from '../../../node/base/wire/pulsar-entry.ts'
import { anybody } from '../../../node/broker/permissions.ts'
import { withChecksum } from '../../../node/gateway/pulsar/frames.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log sharing')
const upTo = (count) => Array.from({ length: count }, (_, at) => at)
const valuesOf = (...consumers) => consumers.flatMap(({ records }) => records.map(({ value }) => value))
const sorted = (numbers) => numbers.toSorted((a, b) => a - b)

function withLog(name, story) {
  const begin = async ({ hosts, ...tools }) => {
    await on(hosts[0], (peer) => peer.log('l').create())
    const log = (at, act) => on(hosts[at], (peer) => act(peer.log('l')))
    const fill = (at, values, keyOf) =>
      log(at, (l) => l.appendMany(values.map((value) => ({ value, ...(keyOf && { key: keyOf(value) }) }))))
    /** Collects the records, and passes each to `act`, which acknowledges by default. */
    const consume = (at, mode, { act = (record) => record.ack(), concurrency = 100, ...options } = {}) => {
      const stop = new AbortController()
      const consumer = { records: [], stop: () => on(hosts[at], () => stop.abort()), error: undefined }
      log(at, async (l) => {
        const group = l.group('g', { mode, from: 'earliest', ...options })
        for await (const record of group.consume({ concurrency, signal: stop.signal })) {
          consumer.records.push(record)
          act(record)?.catch(() => undefined)
        }
      }).catch((error) => {
        consumer.error = error
      })
      return consumer
    }
    const status = (at) => log(at, (l) => l.group('g').status())
    const leader = async () => {
      const [{ leader: id }] = (await log(0, (l) => l.status())).state
      return hosts.findIndex(({ peer }) => peer.id === id)
    }
    await tools.until(async () => (await log(0, (l) => l.status())).state[0].voters.length === 3)
    await story({ ...tools, hosts, log, fill, consume, status, leader })
  }
  test(name, () => withMesh(3, begin), { deadlineMs: 120_000 })
}

const keep = () => undefined
const exclusive = { mode: 'exclusive', name: '', leaseMs: 5_000, priority: 0, unackedMax: 9, consumersMax: 9 }

withLog('consumers on three peers share one partition', async ({ fill, consume, status, until, world }) => {
  const consumers = [0, 1, 2].map((at) => consume(at, 'shared'))
  await until(async () => (await status(1)).members.length === 3)
  // A member's credit follows its join by a round trip.
  await world.sleep(500)
  await fill(0, upTo(300))
  await until(async () => (await status(1)).lag === 0)
  assert.equal(sorted(valuesOf(...consumers)), upTo(300))
  assert.ok(consumers.every(({ records }) => records.length > 0))
})

withLog('the records of a key stream to one consumer, and move only when none is open', async (tools) => {
  const { fill, consume, until, world, hosts } = tools
  const keyOf = (value) => `k${value % 20}`
  const first = consume(0, 'keys', { act: keep, leaseMs: 60_000, concurrency: 500 })
  await fill(0, upTo(100), keyOf)
  await until(() => first.records.length === 100)
  const second = consume(1, 'keys')
  await world.sleep(1_000)
  await fill(2, upTo(200).slice(100), keyOf)
  await world.sleep(2_000)
  assert.equal(second.records, [])
  await on(hosts[0], () => Promise.all(first.records.map((record) => record.ack())))
  await until(() => valuesOf(first, second).length === 200)
  const keysOf = (records) => new Set(records.map(({ key }) => key))
  assert.ok(second.records.length > 0)
  assert.equal(keysOf(first.records.slice(100)).intersection(keysOf(second.records)).size, 0)
  assert.equal(valuesOf(second), sorted(valuesOf(second)))
})

withLog(
  'gaps of any size survive the failure of the leader',
  async ({ fill, consume, status, until, hosts, leader }) => {
    const isKept = (value) => value % 2 === 0 && value < 12_000
    for (let from = 0; from < 70_000; from += 10_000)
      await fill(
        0,
        upTo(10_000).map((at) => from + at),
      )
    const act = (record) => (isKept(record.value) ? record.nack({ delayMs: 3_600_000 }) : record.ack())
    const first = consume(0, 'shared', { act, concurrency: 500 })
    await until(async () => first.records.length === 70_000 && (await status(0)).lag === 6_000, 600_000)
    await first.stop()
    await until(async () => (await status(0)).members.length === 0)
    const failed = await leader()
    hosts[failed].crash('kill')
    const second = consume((failed + 1) % 3, 'shared', { concurrency: 500 })
    await until(() => second.records.length >= 6_000, 120_000)
    await until(async () => (await status((failed + 1) % 3)).lag === 0)
    assert.equal(valuesOf(second), upTo(70_000).filter(isKept))
  },
)

withLog('one open record does not stop a group that divides partitions', async ({ fill, consume, until }) => {
  await fill(0, upTo(9_000), (value) => `k${value}`)
  const consumer = consume(1, 'partitions', {
    act: (record) => (record.value > 0 ? record.ack() : undefined),
    leaseMs: 600_000,
  })
  await until(() => consumer.records.length === 9_000, 120_000)
})

withLog('a new leader redelivers nothing that a consumer still has', async (tools) => {
  const { fill, consume, status, until, hosts, leader, world } = tools
  const failed = await leader()
  const [here, there] = [(failed + 1) % 3, (failed + 2) % 3]
  const holder = consume(here, 'shared', { act: keep, leaseMs: 30_000, concurrency: 10 })
  await fill(here, upTo(10))
  await until(() => holder.records.length === 10)
  const other = consume(there, 'shared')
  hosts[failed].crash('kill')
  await fill(there, [10])
  await until(() => other.records.length > 0)
  await on(hosts[here], () => Promise.all(holder.records.map((record) => record.ack())))
  await world.sleep(1_000)
  assert.equal([valuesOf(holder), valuesOf(other), (await status(here)).lag], [upTo(10), [10], 0])
})

withLog('an acknowledgement that reaches the leader after the lease has expired is not confirmed', async (tools) => {
  const { fill, consume, until, hosts, leader, world } = tools
  const here = await leader()
  const away = (here + 1) % 3
  const holder = consume(away, 'shared', { act: keep, leaseMs: 3_000 })
  await fill(here, [0])
  await until(() => holder.records.length === 1)
  const other = consume(here, 'shared', { act: keep })
  cutOff(world, hosts[away])
  const outcome = on(hosts[away], () => codeOf(holder.records[0].ack()))
  await until(() => other.records.length === 1)
  cutOff(world)
  assert.is(await outcome, 'LeaseLost')
})

withLog(
  'a delayed record waits in a shared group, and later records pass it',
  async ({ log, consume, until, world }) => {
    const consumer = consume(1, 'shared')
    await log(0, (l) => l.append('late', { delayMs: 10_000 }))
    await log(0, (l) => l.append('now'))
    await world.sleep(9_000)
    assert.equal(valuesOf(consumer), ['now'])
    await until(() => consumer.records.length === 2, 2_000)
  },
)

withLog('an exclusive group refuses a second consumer, and every group refuses another mode', async (tools) => {
  const { consume, status, until } = tools
  consume(0, 'exclusive')
  await until(async () => (await status(1)).members.length === 1)
  const refused = [consume(1, 'exclusive'), consume(2, 'shared'), consume(2, 'partitions')]
  await until(() => refused.every(({ error }) => error !== undefined))
  assert.equal(
    refused.map(({ error }) => [error.code, error.data.option]),
    Array(3).fill(['InvalidOption', 'mode']),
  )
})

withLog('a standby continues after the last acknowledgement of a consumer that has failed', async (tools) => {
  const { fill, consume, status, until, hosts } = tools
  const active = consume(1, 'failover', { act: (record) => (record.value < 5 ? record.ack() : undefined) })
  await until(async () => (await status(0)).members.length === 1)
  const standby = consume(2, 'failover')
  await fill(0, upTo(10))
  await until(async () => active.records.length === 10 && (await status(0)).lag === 5)
  assert.equal(standby.records, [])
  hosts[1].crash('kill')
  await until(() => standby.records.length === 5)
  assert.equal(valuesOf(standby), [5, 6, 7, 8, 9])
  assert.ok(standby.records[0].fencingToken > active.records[0].fencingToken)
})

withLog('an exclusive consumer or producer that was cut off does nothing once its place is taken', async (tools) => {
  const { fill, status, leader, world, hosts, until } = tools
  await fill(0, upTo(5))
  const kept = await leader()
  const cut = (kept + 1) % 3
  const partition = (at, act) =>
    on(hosts[at], (peer) => act(peer.broker.enter(anybody, '/').logs.find('l', 'see').partition(0)))
  const join = (at) =>
    partition(at, async ({ groups }) => {
      const sink = { hasRoom: () => true, onLent() {}, onEnded() {} }
      const borrower = groups.borrower({ group: 'g', start: 'earliest', isTemporary: false, terms: exclusive }, sink)
      await borrower.open()
      return borrower
    })
  const register = (at, access) =>
    partition(at, ({ groups }) =>
      groups.registration({ name: access, access, producer: -1, writersMax: 9 }, { onReady() {}, onLost() {} }).open(),
    )
  const append = (at, { epoch: writerEpoch }) =>
    partition(at, (each) => {
      const { entry, checksum } = withChecksum(
        encodeEntry({ producerName: '', sequenceId: 0, publishTime: 0 }, Buffer.of(1)),
      )
      const header = { span: 1, timeMax: 0, producer: -1, epoch: 0, sequence: 0n, after: -1n, writerEpoch, checksum }
      return each.append(encodeEntryBlock(entry, header), 60_000)
    })
  const refusalOf = (asking) =>
    asking.then(
      () => 'none',
      ({ refusal }) => refusal,
    )
  const [stale, writer] = [await join(cut), await register(cut, 'exclusive')]
  cutOff(world, hosts[cut])
  await until(async () => (await status(kept)).members.length === 0)
  await world.sleep(2_000)
  await join(kept)
  assert.is(await append(kept, await register(kept, 'shared')), 5)
  const appending = refusalOf(append(cut, writer))
  cutOff(world)
  assert.is(await appending, 'fenced')
  for (const act of [() => stale.seek('latest'), () => stale.deleteGroup(true)])
    assert.is(await refusalOf(on(hosts[cut], act)), 'expired')
  assert.is((await status(kept)).lag, 6)
})

withLog('a producer keeps its name while the leadership moves', async ({ hosts, leader, world }) => {
  const lost = []
  const terms = { name: 'till', access: 'shared', producer: -1, writersMax: 9 }
  const register = (at) =>
    on(hosts[at], (peer) => {
      const { groups } = peer.broker.enter(anybody, '/').logs.find('l', 'see').partition(0)
      return groups.registration(terms, { onReady() {}, onLost: (error) => lost.push(error) }).open()
    })
  const first = await leader()
  await register((first + 1) % 3)
  const closing = on(hosts[first], (peer) => peer.close())
  for (let turn = 0; turn < 300; turn++) {
    assert.is(await register((first + 2) % 3).catch(({ refusal }) => refusal), 'busy')
    await world.sleep(10)
  }
  await closing
  assert.equal(lost, [])
})

withLog('records that reach a paused consumer after its lease has expired are not delivered', async (tools) => {
  const { fill, status, leader, world, hosts, until } = tools
  const kept = await leader()
  const paused = hosts[(kept + 1) % 3]
  const seen = []
  await on(paused, async (peer) => {
    const { groups } = peer.broker.enter(anybody, '/').logs.find('l', 'see').partition(0)
    const sink = {
      hasRoom: () => true,
      onLent: (loans) => seen.push(...loans),
      onEnded: ({ refusal }) => seen.push(refusal),
    }
    const borrower = groups.borrower({ group: 'g', start: 'earliest', isTemporary: false, terms: exclusive }, sink)
    borrower.grant(9)
    await borrower.open()
  })
  await world.sleep(100)
  paused.pause()
  await fill(kept, upTo(3))
  await until(async () => (await status(kept)).members.length === 0)
  paused.resume()
  await until(() => seen.length > 0)
  assert.equal(seen, ['expired'])
})

withLog('a shared group has dead letters, and can be redriven, moved and deleted', async (tools) => {
  const { log, fill, consume, status, until } = tools
  let isBroken = true
  const consumer = consume(1, 'shared', {
    maxReceives: 2,
    act: (each) => (each.value === 1 && isBroken ? each.nack() : each.ack()),
  })
  await fill(0, upTo(3))
  await until(async () => consumer.records.length === 4 && (await status(2)).lag === 0)
  assert.equal(
    consumer.records.splice(0).map(({ value, attempt }) => [value, attempt]),
    [
      [0, 1],
      [1, 1],
      [2, 1],
      [1, 2],
    ],
  )
  isBroken = false
  assert.is(await log(1, (l) => l.group('g').redrive()), 1)
  await until(async () => consumer.records.length === 1 && (await status(2)).lag === 0)
  await log(2, (l) => l.group('g').seek(2))
  await until(() => consumer.records.length === 2)
  assert.equal([valuesOf(consumer), (await log(0, (l) => l.status())).groups], [[1, 2], ['g']])
  await log(0, (l) => l.group('g').delete())
  await until(() => consumer.error !== undefined)
  assert.equal([consumer.error.code, (await log(0, (l) => l.status())).groups], ['GroupDeleted', []])
  assert.is(await codeOf(log(0, async (l) => l.group('g', { mode: 'other' }))), 'InvalidOption')
})

test.run()
