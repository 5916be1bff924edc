import * as assert from 'uvu/assert'
import { type GroupRecord, isError } from '../../../node/index.ts'
import { type SimulatedPeer, type SimulatedWorld, simulate } from '../../../sim/index.ts'
import { shares, suite } from '../../helper/suite.ts'
import { type Handle, numbers, Shift, slowly } from './shift.ts'

const test = suite('group')
/** Those with much virtual time. */
const slow = { deadlineMs: 90_000 }

test('members share the records of a topic alike, and each record is handed out once', () =>
  simulate({ peers: 3 }, async (world) => {
    const shift = new Shift(world)
    for (const one of world.peers) shift.begin(one, slowly(world))
    const [a] = world.peers
    const jobs = a.topic<number>('jobs')
    await jobs.publishMany(numbers(200))
    await world.until(() => shift.acked.size === 200)
    await world.sleep(10_000)
    const { members, lag } = await shift.status(a)
    assert.equal([lag, members.length, shift.repeated], [0, 3, []])
    await jobs.publishMany(numbers(300, 200))
    await world.until(() => shift.acked.size === 500)
    for (const { name } of world.peers) {
      const share = shift.handed.filter(({ by, value }) => by === name && value >= 200).length
      assert.ok(share > 60 && share < 140, `${name} got ${share} of 300`)
    }
  }))

test('members whose clocks are minutes apart hear each other, and share the records as others do', () =>
  simulate({ peers: [{}, { skewMs: 300_000 }, {}] }, async (world) => {
    const [a, b, publisher] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const shift = new Shift(world)
    for (const one of [a, b]) shift.begin(one)
    await world.sleep(12_000)
    await publisher.topic<number>('jobs').publishMany(numbers(100))
    await world.until(() => shift.acked.size === 100)
    assert.equal(shift.repeated, [])
    for (const one of [a, b]) assert.ok(shift.of(one).length > 20, `${one.name} got ${shift.of(one).length} of 100`)
  }))

test('a member whose clock is behind is listed while it lives, and no longer', () =>
  simulate({ peers: [{}, { skewMs: -30_000 }, {}] }, async (world) => {
    const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer]
    const shift = new Shift(world)
    const listed = async () => (await a.groups('jobs'))[0]?.members.map(({ peer }) => peer)
    shift.begin(b)
    await world.sleep(10_000)
    assert.equal(await listed(), [b.id])
    shift.begin(a)
    await world.sleep(5_000)
    await b.crash()
    await world.sleep(10_000)
    assert.equal(await listed(), [a.id])
  }))

test('records that nobody had are not tried, however often they were about to be handed out', () =>
  simulate({ peers: 2 }, async (world) => {
    const group = (peer: SimulatedPeer) => peer.topic<number>('jobs').group('workers', { from: 'earliest' })
    await world.peers[0].topic<number>('jobs').publishMany(numbers(20))
    const had: [number, number][] = []
    for (let round = 0; round < 9; round++) {
      for await (const record of group(world.peers[(round % 2) as 0 | 1]).consume({ concurrency: 10 })) {
        had.push([record.value, record.attempt])
        await record.ack()
        break
      }
      await world.sleep(3_000)
    }
    assert.equal(
      had.map(([, attempt]) => attempt),
      new Array(9).fill(1),
    )
    assert.is((await group(world.peers[0]).status()).lag, 11)
  }))

test('the list of groups counts what is left of each key where it is', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const jobs = a.topic<number>('jobs')
    let done = 0
    a.run(async () => {
      for await (const record of jobs.group('workers', { type: 'key-shared' }).consume({ concurrency: 10 })) {
        await record.ack()
        done++
      }
    })
    await world.until(async () => (await a.groups('jobs')).length === 1)
    await jobs.publishMany(numbers(100).map(({ value }) => ({ value, key: 'one' })))
    await world.until(() => done === 100)
    assert.is((await a.groups('jobs'))[0]?.lag, 0)
  }))

test('whoever looks at a group while another look is under way sees all of it as well', () =>
  simulate({ peers: [{}, {}, { role: 'guest' }], network: { delayMs: 40 } }, async (world) => {
    const [a, b, c] = world.peers as [SimulatedPeer, SimulatedPeer, SimulatedPeer]
    const jobs = a.topic<number>('jobs')
    await jobs.publishMany(numbers(100))
    let done = 0
    b.run(async () => {
      for await (const record of b.topic('jobs').group('workers', { from: 'earliest' }).consume({ concurrency: 8 })) {
        await record.ack()
        done++
      }
    })
    c.run(async () => {
      for await (const _ of c.topic('jobs').subscribe());
    })
    await world.until(() => done === 100)
    await world.sleep(5_000)
    const looks = [0, 50, 100, 150].map((ms) => world.sleep(ms).then(() => c.groups('jobs')))
    const lags = (await Promise.all(looks)).map(([group]) => group?.lag)
    assert.equal(lags, [0, 0, 0, 0])
  }))

test('a key that is worked on for long keeps no other waiting, however many records wait behind it', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const jobs = a.topic<number>('jobs')
    await jobs.publishMany(numbers(20_000).map(({ value }) => ({ value, key: 'slow' })))
    for (const { value } of numbers(100)) void jobs.publish(value, { key: `${value}` })
    const done: string[] = []
    a.run(async () => {
      for await (const record of jobs
        .group('workers', { type: 'key-shared', from: 'earliest' })
        .consume({ concurrency: 8 })) {
        if (record.key === 'slow') continue
        done.push(record.key ?? '')
        await record.ack()
      }
    })
    await world.sleep(4_000)
    assert.is(done.length, 100)
  }))

test('consumers of one member take turns, also where there is never enough for all', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const jobs = a.topic<number>('jobs')
    const counts = [0, 0, 0]
    const consume = async (which: number) => {
      for await (const record of jobs.group('workers').consume({ concurrency: 100 })) {
        counts[which] = (counts[which] ?? 0) + 1
        await record.ack()
      }
    }
    for (const which of counts.keys()) void consume(which)
    await world.sleep(5_000)
    for (const { value } of numbers(90)) {
      await jobs.publish(value)
      await world.sleep(20)
    }
    assert.equal(counts, [30, 30, 30])
  }))

test(
  'members that begin at the same moment hand nothing out twice, also over slow links',
  async () => {
    for (const delayMs of [20, 100, 150, 200])
      await simulate({ peers: 4, seed: delayMs }, async (world) => {
        const shift = new Shift(world)
        const [met, ...others] = world.peers
        for (const one of others) {
          await one.crash()
          await world.link(one, met, { delayMs })
          for (const other of others) await world.link(one, other, { delayMs: 500 })
        }
        for (const one of others) shift.begin(one)
        await Promise.all(others.map((one) => one.restart()))
        await met.topic<number>('jobs').publishMany(numbers(30))
        await shift.over(world, met, 30)
        assert.equal(shift.repeated, [], `${delayMs} ms to the one they meet at`)
      })
  },
  slow,
)

test('a member that crashes in the middle loses nothing: others have its records within seconds', () =>
  simulate({ peers: 3, seed: 7 }, async (world) => {
    const shift = new Shift(world)
    const [a, b, c] = world.peers
    for (const one of world.peers)
      shift.begin(one, async (record) => {
        await world.sleep(20)
        await record.ack()
      })
    await world.sleep(12_000)
    const publishing = a.topic<number>('jobs').publishMany(numbers(600))
    await world.sleep(800)
    await c.crash()
    const crashed = world.now
    await publishing
    await shift.over(world, a, 600)
    // The acknowledgement of what it had at the time may not have been heard of.
    const again = shift.handed.filter(({ at, value }) => at > crashed && shift.repeated.includes(value))
    assert.ok(again.length <= 8, `${again.length} were handed out again`)
    assert.ok(again.every(({ attempt, by }) => attempt === 2 && by !== c.name))
    const first = shift.handed.filter(({ at, attempt }) => at > crashed && attempt === 2)[0]
    assert.ok(first === undefined || first.at - crashed <= 7_500, `after ${(first?.at ?? 0) - crashed} ms`)
    await c.restart()
    await world.until(async () => (await shift.status(b)).members.length === 3)
  }))

test('who is alone does nothing twice and goes on at once when its process stood still, or its clock was set ahead', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const shift = new Shift(world)
    shift.begin(a, async (record) => {
      await world.sleep(200)
      await record.ack()
    })
    await a.topic<number>('jobs').publishMany(numbers(200))
    for (const standStill of [
      async () => {
        await a.pause()
        await world.sleep(4_600)
        await a.resume()
      },
      () => a.setClock(4_600),
    ]) {
      const count = shift.handed.length
      await world.until(() => shift.handed.length > count + 20)
      await standStill()
      const had = shift.handed.length
      await world.sleep(1_000)
      assert.ok(shift.handed.length > had + 2, `${shift.handed.length - had} in the second after`)
    }
    await world.until(() => shift.acked.size === 200)
    assert.equal(shift.repeated, [])
  }))

test('who stood still while another came and took over hands out nothing that the other has', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    const shift = new Shift(world)
    const handle: Handle = async (record) => {
      await world.sleep(200)
      await record.ack()
    }
    shift.begin(a, handle)
    await a.topic<number>('jobs').publishMany(numbers(300))
    await world.until(() => shift.handed.length > 20)
    await a.pause()
    const had = shift.handed.filter(({ acked }) => !acked).map(({ value }) => value)
    shift.begin(b, handle)
    await world.until(() => shift.of(b).length > 20)
    await a.resume()
    await world.until(() => shift.acked.size === 300)
    assert.equal(
      shift.repeated.filter((value) => !had.includes(value)),
      [],
    )
  }))

test('the tokens of a key never go back, whoever dies and comes', () =>
  simulate({ peers: 3, seed: 3 }, async (world) => {
    const shift = new Shift(world, { type: 'key-shared' })
    for (const one of world.peers) shift.begin(one)
    const highest = new Map<number, number>()
    for (const [round, victim] of world.peers.entries()) {
      await world.peers[(round + 1) % 3]?.topic<number>('jobs').publishMany(numbers(64, 0, (value) => `key ${value}`))
      await world.sleep(9_000)
      await victim.crash()
      await world.sleep(9_000)
      await victim.restart()
    }
    for (const { value, token } of shift.handed) {
      assert.ok(token >= (highest.get(value) ?? 0), `the token of key ${value} went back to ${token}`)
      highest.set(value, token)
    }
    assert.ok([...highest.values()].some((token) => token > 2))
  }))

test('a consumer that is fast never has more than it may have, and keeps nothing that others wait for when it turns slow', () =>
  simulate({ peers: 2, seed: 12 }, async (world) => {
    const shift = new Shift(world)
    const [a, b] = world.peers
    const most = 64
    const kept = new Set<number>()
    const slow: GroupRecord<number>[] = []
    let hasMost = 0
    shift.begin(
      a,
      async (record) => {
        slow.push(record)
        hasMost = Math.max(hasMost, slow.length)
        if (record.value >= 1_000) {
          kept.add(record.value)
          return 'kept'
        }
        record.ack()
        slow.pop()
      },
      most,
    )
    await b.topic<number>('jobs').publishMany(numbers(4_000))
    await world.until(() => kept.size > 0)
    shift.begin(a, async (record) => void record.ack(), most)
    await world.sleep(3_500)
    assert.is(hasMost, most)
    assert.is(kept.size, most)
    // What was told ahead, and nobody had, was not tried.
    for (const { value, attempt } of shift.handed) assert.is(attempt, 1, String(value))
    assert.is(shift.acked.size, 4_000 - most)
  }))

test('attempts are counted across members: a record that kills its consumer ends as a dead letter', () =>
  simulate({ peers: [{}, {}, {}, ...Array(3).fill({ role: 'guest' })], seed: 5 }, async (world) => {
    const shift = new Shift(world, { maxReceives: 2, leaseMs: 2_000 })
    const [a, , , ...workers] = world.peers
    for (const one of workers) shift.begin(one, (record) => (record.value === 13 ? one.crash() : record.ack()), 1)
    await world.sleep(5_000)
    await a.topic<number>('jobs').publishMany(numbers(20))
    await world.until(async () => (await a.read('jobs.dead')).length === 1)
    await shift.over(world, a, 20)
    assert.equal(
      shift.handed.filter(({ value }) => value === 13).map(({ attempt }) => attempt),
      [1, 2],
    )
    assert.is(workers.filter(({ running }) => running).length, 1)
  }))

test('a value that no consumer can decode goes to the dead letters and holds nobody up', () =>
  simulate({ peers: 2, seed: 6 }, async (world) => {
    const shift = new Shift(world, { type: 'failover' })
    const [a, b] = world.peers
    shift.begin(b)
    await a.topic<string>('jobs', { codec: 'text' }).publish('{nonsense')
    await a.topic<number>('jobs').publish(1)
    await world.until(() => shift.acked.has(1))
    await world.until(async () => (await a.queues()).some(({ name }) => name === 'jobs.dead'))
    const dead = a.topic<string>('jobs.dead', { codec: 'text' }).subscribe({ from: 'earliest' })
    for await (const { value, headers } of dead) {
      assert.equal([value, headers['grapevine-dead-reason']], ['{nonsense', 'undecodable'])
      break
    }
  }))

test('who drains leaves the group at once, and nothing is handed out twice', () =>
  simulate({ peers: 3, seed: 8 }, async (world) => {
    const shift = new Shift(world)
    const [a, b] = world.peers
    for (const one of world.peers)
      shift.begin(one, async (record) => {
        await world.sleep(100)
        await record.ack()
      })
    await world.sleep(10_000)
    const publishing = a.topic<number>('jobs').publishMany(numbers(300))
    await world.sleep(1_000)
    const begun = world.now
    await shift.group(b).drain()
    assert.ok(world.now - begun < 2_000, `draining took ${world.now - begun} ms`)
    const drained = world.now
    await publishing
    await world.until(() => shift.acked.size === 300)
    assert.equal(shift.repeated, [])
    assert.ok(shift.handed.every(({ by, at }) => by !== b.name || at <= drained))
    const { members } = await shift.status(a)
    assert.is(members.length, 2)
  }))

test('while members are restarted one after the other no record waits for longer than a moment', () =>
  simulate({ peers: 4, seed: 3 }, async (world) => {
    const shift = new Shift(world)
    const [publisher, ...members] = world.peers as [SimulatedPeer, ...SimulatedPeer[]]
    for (const one of members) shift.begin(one)
    await world.sleep(10_000)
    const publishedAt: number[] = []
    let isOver = false
    publisher.run(async (peer) => {
      while (!isOver) {
        publishedAt.push(world.now)
        await peer.topic<number>('jobs').publish(publishedAt.length - 1)
        await world.sleep(50)
      }
    })
    for (const [i, one] of members.entries()) {
      await world.sleep(3_000)
      if (i > 0) await one.drain()
      await one.close()
      await world.sleep(1_000)
      await one.restart()
    }
    await world.sleep(6_000)
    isOver = true
    // The first member closes without draining: others may know of its last acknowledgement before it does.
    await shift.over(world, publisher, publishedAt.length)
    const waits = shift.handed.map(({ value, at }) => at - (publishedAt[value] as number))
    assert.ok(Math.max(...waits) < 500, `a record waited for ${Math.max(...waits)} ms`)
    assert.equal(shift.repeated, [])
  }))

test('a peer that drains waits only so long for who extends a record, and others have it after the lease', () =>
  simulate({ peers: 3 }, async (world) => {
    const shift = new Shift(world)
    const [a, b] = world.peers
    await b.topic<number>('jobs').publish(0)
    shift.begin(a, async (record) => {
      for (;;) {
        await world.sleep(1_000)
        await record.extend(5_000)
      }
    })
    await world.until(() => shift.handed.length === 1)
    shift.begin(b)
    await world.sleep(10_000)
    const begun = world.now
    await a.drain()
    assert.ok(world.now - begun < 6_000, `draining took ${world.now - begun} ms`)
    await a.close()
    await world.until(() => shift.acked.has(0), { withinMs: 10_000 })
    assert.is(shift.handed.length, 2)
  }))

/** Crashes one worker after the other, while keys are published to. */
async function churn(world: SimulatedWorld<4>, shift: Shift, crash: 'killed' | 'power'): Promise<void> {
  const [publisher, ...workers] = world.peers
  for (const one of workers)
    shift.begin(one, async (record) => {
      await world.sleep(10)
      await (world.random() < 0.05 ? record.nack() : record.ack())
    })
  const jobs = publisher.topic<number>('jobs')
  for (let round = 0; round < 6; round++) {
    await jobs.publishMany(numbers(100, round * 100, (value) => `key ${value % 10}`))
    await world.sleep(2_000)
    const victim = workers[round % 3] as SimulatedPeer
    await victim.crash(crash)
    await world.sleep(3_000)
    await victim.restart()
  }
  await shift.over(world, publisher, 600)
}

function inOrder(shift: Shift): void {
  for (let key = 0; key < 10; key++) {
    let highest = -1
    for (const { value, acked } of shift.handed.filter(({ value }) => value % 10 === key)) {
      assert.ok(value >= highest, `${value} came after ${highest} of its key was done`)
      if (acked) highest = value
    }
    const firsts = [...new Set(shift.handed.map(({ value }) => value).filter((value) => value % 10 === key))]
    assert.equal(
      firsts,
      firsts.toSorted((x, y) => x - y),
      `key ${key}`,
    )
  }
}

test(
  'with key-shared, the records of each key come one at a time and in order, while members are killed and come back',
  () =>
    simulate({ peers: 4, seed: 9 }, async (world) => {
      const shift = new Shift(world, { type: 'key-shared', leaseMs: 3_000, maxReceives: 100 })
      await churn(world, shift, 'killed')
      inOrder(shift)
    }),
  slow,
)

for (const [part, seeds] of shares(test, [9, 56, 96, 99], 1))
  for (const seed of seeds)
    part(
      `the records of each key also stay in order through power cuts (seed ${seed})`,
      () =>
        simulate({ peers: 4, seed }, async (world) => {
          const shift = new Shift(world, { type: 'key-shared', leaseMs: 3_000, maxReceives: 100 })
          await churn(world, shift, 'power')
          inOrder(shift)
        }),
      slow,
    )

test('a member that is cut off gets nothing, the others go on, and nothing is delivered twice', () =>
  simulate({ peers: 3, seed: 14 }, async (world) => {
    const shift = new Shift(world)
    for (const one of world.peers) shift.begin(one)
    await world.sleep(10_000)
    for (const [round, alone] of world.peers.entries()) {
      const other = world.peers[(round + 1) % 3]
      await world.partition([alone])
      const had = shift.of(alone).length
      await alone.topic<number>('jobs').publishMany(numbers(10, 100 * round), { confirm: 0 })
      await other.topic<number>('jobs').publishMany(numbers(40, 100 * round + 10))
      await world.until(() => shift.acked.size === 50 * round + 40, { withinMs: 15_000 })
      assert.is(await shift.status(alone).catch(({ code }) => code), 'NoMajority')
      assert.is(shift.of(alone).length, had)
      await world.heal()
      await shift.over(world, alone, 50 * round + 50)
    }
    assert.equal(shift.repeated, [])
  }))

test('an exclusive group refuses a second member, until the first has left', () =>
  simulate({ peers: 3, seed: 15 }, async (world) => {
    const shift = new Shift(world, { type: 'exclusive' })
    const [a, b, c] = world.peers
    shift.begin(b)
    await world.sleep(5_000)
    const refused = async () => {
      for await (const _ of shift.group(c).consume()) return undefined
      return undefined
    }
    const error = await refused().catch((error) => error)
    assert.ok(isError(error, 'GroupInUse'), String(error))
    assert.is(error.data.holder, b.id)
    await a.topic<number>('jobs').publishMany(numbers(20))
    await world.until(() => shift.acked.size === 20)
    assert.equal(
      shift.handed.map(({ value }) => value),
      numbers(20).map(({ value }) => value),
      'in order',
    )
    await shift.group(b).drain()
    shift.begin(c)
    await a.topic<number>('jobs').publish(99)
    await world.until(() => shift.acked.has(99))
    // One that has died is no member: the next member waits until the leader has noticed that.
    await c.crash()
    shift.begin(b)
    await a.topic<number>('jobs').publish(100)
    await world.until(() => shift.acked.has(100))
    assert.is(shift.handed.at(-1)?.by, b.name)
  }))

test('in a failover group one member works, and another goes on when it dies', () =>
  simulate({ peers: 3, seed: 16 }, async (world) => {
    const shift = new Shift(world, { type: 'failover' })
    const [a, b, c] = world.peers
    shift.begin(b)
    await world.sleep(4_000)
    shift.begin(c)
    await a.topic<number>('jobs').publishMany(numbers(50))
    await world.until(() => shift.acked.size === 50)
    assert.ok(shift.handed.every(({ by }) => by === b.name))
    await b.crash()
    const crashed = world.now
    await a.topic<number>('jobs').publishMany(numbers(50, 50))
    await world.until(() => shift.acked.size === 100)
    const took = (shift.handed.find(({ value }) => value === 50)?.at ?? 0) - crashed
    assert.ok(took < 7_000, `the takeover took ${took} ms`)
    assert.equal(
      shift.handed.map(({ value }) => value),
      numbers(100).map(({ value }) => value),
      'in order',
    )
  }))

test('a group that is opened with another type says so and shows both, and a new lease applies to all', () =>
  simulate({ peers: 2, seed: 17 }, async (world) => {
    const [a, b] = world.peers
    const settingsAt = async (peer: SimulatedPeer) => (await peer.topic('jobs').group('work').status()).settings
    await a.topic('jobs').group('work', { type: 'failover', leaseMs: 4_000 }).status()
    assert.throws(
      () => a.topic('jobs').group('work', { type: 'shared' }),
      (error: unknown) => isError(error, 'GroupConflict') && error.data.has.type === 'failover',
    )
    const elsewhere = async () => b.topic('jobs').group('work', { leaseMs: 5_000, type: 'key-shared' }).status()
    const conflict = await elsewhere().catch((error) => error)
    assert.ok(isError(conflict, 'GroupConflict'), String(conflict))
    assert.equal([conflict.data.has.type, conflict.data.asked.type], ['failover', 'key-shared'])
    assert.is((await settingsAt(b)).leaseMs, 4_000)
    await b.topic('jobs').group('work', { leaseMs: 6_000 }).status()
    const { type, leaseMs } = await settingsAt(a)
    assert.equal([type, leaseMs], ['failover', 6_000])
  }))

test('each delivery is settled once', () =>
  simulate({ peers: 2, seed: 18 }, async (world) => {
    const [a] = world.peers
    const group = a.topic<number>('jobs').group('work')
    const records = group.consume()[Symbol.asyncIterator]()
    await a.topic<number>('jobs').publish(1)
    const { value: record } = await records.next()
    await record.ack()
    for (const again of [() => record.ack(), () => record.nack(), () => record.extend(1_000)]) {
      const error = await again().catch((error: unknown) => error)
      assert.ok(isError(error, 'LeaseLost') && error.data.reason === 'settled', String(error))
    }
    assert.match(await record.extend(50_000_000).catch((error: Error) => error.message), 'ms is 50000000')
  }))

test('a group goes on where it was when all its members were gone', () =>
  simulate({ peers: 3, seed: 19 }, async (world) => {
    const shift = new Shift(world)
    const [a, b, c] = world.peers
    shift.begin(b)
    await a.topic<number>('jobs').publishMany(numbers(30))
    await world.until(() => shift.acked.size === 30)
    await b.crash()
    await a.topic<number>('jobs').publishMany(numbers(30, 30))
    await world.sleep(60_000)
    shift.begin(c)
    await world.until(() => shift.acked.size === 60)
    assert.equal(shift.repeated, [])
    await b.restart()
    await world.sleep(10_000)
    assert.is(shift.handed.length, 60)
  }))

test('what was refused for a while waits for that long, whoever joins, leaves or restarts; only a seek ends it', () =>
  simulate({ peers: 3, seed: 21 }, async (world) => {
    const shift = new Shift(world)
    const [a, b, c] = world.peers
    const refuse: Handle = (record) => (record.attempt === 1 ? record.nack({ delayMs: 40_000 }) : record.ack())
    shift.begin(b, refuse)
    await a.topic<number>('jobs').publishMany(numbers(20))
    await world.until(() => shift.acked.size === 20)
    const refused = world.now
    await b.crash()
    shift.begin(c, refuse)
    await world.sleep(10_000)
    await b.restart()
    await world.sleep(10_000)
    await shift.group(c).drain()
    await world.sleep(refused + 39_000 - world.now)
    assert.is(shift.handed.length, 20)
    await world.until(() => shift.handed.length === 40, { withinMs: 3_000 })
    await a.topic<number>('jobs').publishMany(numbers(20, 20))
    await world.until(() => shift.handed.length === 60)
    await b.crash()
    await b.restart()
    await world.sleep(10_000)
    assert.is(shift.handed.length, 60)
    await shift.group(a).seek('earliest')
    await world.until(() => shift.handed.length === 100, { withinMs: 3_000 })
  }))

test('a new group begins where it is told to, and with what is published from the call on', () =>
  simulate({ peers: 3, seed: 20 }, async (world) => {
    const [a, b, c] = world.peers
    await a.topic<number>('jobs').publishMany(numbers(10))
    const latest = new Shift(world, { from: 'latest' })
    latest.begin(b)
    await world.sleep(3_000)
    await c.topic<number>('jobs').publish(77)
    await world.until(() => latest.acked.size === 1)
    const late = new Shift(world, { from: 'earliest' })
    late.begin(c)
    await world.sleep(10_000)
    assert.equal([...latest.acked], [77], 'the group is there already, and where it begins is settled')
    assert.is((await latest.status(a)).lag, 0)
  }))

test('where the clock is set back, what nobody acknowledged and what a dead member had comes again as soon as ever', () =>
  simulate({ peers: 3, seed: 22 }, async (world) => {
    const [a, b] = world.peers
    const shift = new Shift(world, { leaseMs: 5_000 })
    for (const one of [a, b]) shift.begin(one, async () => 'kept', 20)
    await a.topic<number>('jobs').publishMany(numbers(8))
    await world.until(() => shift.handed.length === 8)
    await a.setClock(-3_600_000)
    await b.crash()
    await world.until(() => shift.repeated.length === 8, { withinMs: 10_000 })
  }))

test.run()
