/** Random faults, many seeds, shrinking and the report of `simulate()`. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/index.ts'
import {
  type FaultEvent,
  faultKinds,
  losesData,
  type SimulatedWorld,
  SimulationFailed,
  simulate,
} from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sim/story/faults')
const slow = { deadlineMs: 120_000 }

const runs = 12
const orders = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

/** `charges` stands for a database that survives all crashes. */
type Worker = (peer: Peer, charges: number[]) => unknown

function chargeOnce(charges: number[], order: number): void {
  if (!charges.includes(order)) charges.push(order)
}

const correct: Worker = (peer, charges) =>
  peer.queue<number>('orders').work(async ({ value }) => {
    await sleep(50)
    chargeOnce(charges, value)
  })

const planted: Record<string, Worker> = {
  'repeats its side effect': (peer, charges) =>
    peer.queue<number>('orders').work(async ({ value }) => {
      await sleep(50)
      charges.push(value)
    }),
  'acknowledges before its work': async (peer, charges) => {
    for await (const order of peer.queue<number>('orders').consume()) {
      await order.ack()
      await sleep(50)
      chargeOnce(charges, order.value)
    }
  },
  'keeps its results in memory for a second': (peer, charges) =>
    peer.queue<number>('orders').work(({ value }) => void setTimeout(() => chargeOnce(charges, value), 1_000)),
}

const shop = (worker: Worker) => async (world: SimulatedWorld<3>) => {
  const charges: number[] = []
  const queue = world.peers[0].queue<number>('orders')
  for (const order of orders) await queue.send(order)
  for (const peer of world.peers) peer.run((inside) => worker(inside, charges))
  await world.playFaults({ forMs: 5_000 })
  await world.until(async () => {
    const { ready, inFlight, delayed } = await queue.stats()
    return ready + inFlight + delayed === 0
  })
  await world.sleep(2_000)
  // The failed assertions of uvu would also fail this file's tests.
  if (charges.sort().join() !== orders.join()) throw new RangeError(`charged ${charges} by ${world.now}`)
}

async function failureOf(simulation: Promise<unknown>): Promise<SimulationFailed> {
  const error = await simulation.then(
    () => 'it passed',
    (reason: unknown) => reason,
  )
  assert.instance(error, SimulationFailed, String(error))
  return error as SimulationFailed
}

const kill = (peer: string, at: number, forMs: number) => ({ kind: 'kill', at, forMs, peer }) as const

for (const [at, [bug, worker]] of Object.entries(planted).entries()) {
  const tier = at === 0 ? test : test.release
  tier(
    `a worker that ${bug} is caught, and the printed options repeat the run with at most three faults`,
    async () => {
      const { message, cause, seed, faults } = await failureOf(simulate({ runs }, shop(worker)))
      assert.instance(cause, RangeError)
      assert.ok(message.startsWith((cause as Error).message), message)
      assert.ok(faults.length >= 1 && faults.length <= 3, message)
      const pasted = new Function(`return { ${message.slice(message.indexOf('  seed:'))} }`)()
      assert.equal(pasted, { seed, faults })
      const again = await failureOf(simulate(pasted, shop(worker)))
      assert.is((again.cause as Error).message, (cause as Error).message)
    },
    slow,
  )
}

test(
  'the corrected worker passes the same seeds',
  async () => {
    const seeds: unknown[] = []
    const last = await simulate({ runs }, async (world) => {
      await shop(correct)(world)
      return seeds.push(world.seed)
    })
    assert.equal(seeds, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])
    assert.is(last, runs)
  },
  slow,
)

test(
  'a worker that overwrites newer results after a long pause is caught with the default faults',
  async () => {
    const { faults } = await failureOf(
      simulate({ runs: 20 }, async (world) => {
        const written: number[] = []
        for (let at = 0; at < 40; at++) await world.peers[0].queue('states', { fifo: true }).send(at, { groupId: 'g' })
        const write = async ({ value }) => {
          await sleep(400)
          written.push(value)
        }
        for (const peer of world.peers) peer.run((inside) => inside.queue('states').work(write))
        await world.playFaults()
        if (written.some((value, at) => value < written[at - 1])) throw new RangeError('went back')
      }),
    )
    assert.is(faults.length, 1)
    assert.ok(faults[0].forMs >= 5_000)
  },
  slow,
)

test('shrinking keeps the failure, and does not turn to another that needs fewer faults', async () => {
  const failure = await failureOf(
    simulate({ peers: 1, faults: ['kill'] }, async (world) => {
      let starts = 0
      world.peers[0].run(() => starts++)
      await world.playFaults()
      if (starts === 1) throw new Error('never restarted')
      throw new Error('restarted')
    }),
  )
  assert.is((failure.cause as Error).message, 'restarted')
  assert.equal(
    failure.faults.map(({ kind }) => kind),
    ['kill'],
  )
})

test('a failure that needs no fault shrinks to none, and one that does not repeat is not shrunk', async () => {
  const always = simulate({ peers: 1 }, async (world) => {
    await world.playFaults()
    throw new Error('always')
  })
  assert.match((await failureOf(always)).message, /fails with 0 of its .*faults: \[\],/s)
  let calls = 0
  const once = simulate({ peers: 1 }, async (world) => {
    await world.playFaults()
    if (calls++ === 0) throw new Error('once')
  })
  assert.match((await failureOf(once)).message, 'only sometimes')
})

test('a failure without faults names its seed, and later seeds do not run', async () => {
  const seeds: unknown[] = []
  const failure = await failureOf(
    simulate({ peers: 1, seed: 5, runs: 9 }, async ({ seed }) => {
      if (seeds.push(seed) === 2) throw new Error('second')
    }),
  )
  assert.equal(seeds, [5, 6])
  assert.match(failure.message, /^second\n\nSeed 6 fails\.\n.*\n\n {2}seed: 6,$/)
})

test(
  'each kind that destroys no data can be named, and all peers run afterwards',
  () =>
    simulate({ runs: 3, faults: faultKinds.filter((kind) => !losesData.has(kind)) }, async (world) => {
      await world.playFaults()
      for (const peer of world.peers) await peer.publish('t', peer.name, { confirm: 2 })
      assert.is((await world.peers[0].read('t')).length, 3)
    }),
  slow,
)

test('a list plays across several calls, also on a peer that is starting', () => {
  const slowStart: FaultEvent = { kind: 'slowdisk', at: 0, forMs: 400, peer: 'p0', operationMs: 50, syncMs: 500 }
  const faults = [slowStart, kill('p0', 100, 100), kill('p0', 210, 90), kill('p0', 1_500, 9_000)]
  return simulate({ peers: 1, faults }, async (world) => {
    let starts = 0
    world.peers[0].run(() => starts++)
    await world.playFaults({ forMs: 1_000 })
    assert.is(starts, 2)
    await world.playFaults({ forMs: 1_000 })
    assert.is(starts, 3)
  })
})

test("faults leave the story's own crashes and partitions in place", () => {
  const split: FaultEvent = { kind: 'partition', at: 0, forMs: 500, shape: 'one', a: ['p1'], b: ['p0'] }
  return simulate({ faults: [kill('p2', 0, 100), split] }, async (world) => {
    const [a, b, c] = world.peers
    await c.crash()
    await world.partition([a], [b])
    await world.playFaults({ forMs: 60_000 })
    await a.publish('t', 1, { confirm: 0 })
    assert.is(c.running, false)
    assert.equal(await b.read('t'), [])
  })
})

test('by default, no fault crashes a peer without a disk', () =>
  simulate({ peers: [{ ephemeral: true }], runs: 3 }, async (world) => {
    let starts = 0
    world.peers[0].run(() => starts++)
    await world.playFaults()
    assert.is(starts, 1)
  }))

test('the report shows the shrunk run with its marks and faults, or else the last run', async ({ dir }) => {
  const report = join(dir(), 'new/report.html')
  const shown = () => JSON.parse(readFileSync(report, 'utf8').match(/>(\{".*\})</)?.[1] ?? '')
  const failure = await failureOf(
    simulate({ peers: 1, faults: ['power'], report }, async (world) => {
      let starts = 0
      world.peers[0].run(() => world.mark(`start ${++starts}`))
      await world.playFaults()
      if (starts > 1) throw new Error('it restarted')
    }),
  )
  assert.match(failure.message, report)
  const { marks, faults, violations } = shown()
  assert.equal(
    marks.map(({ text, peer }: Record<string, string>) => `${text} on ${peer}`),
    ['start 1 on p0', 'start 2 on p0'],
  )
  assert.is(faults.length, 1)
  assert.is(violations[0].text, 'it restarted')
  await simulate({ runs: 2, report }, async (world) => {
    await world.partition([world.peers[0]])
    await world.sleep(1_000)
    await world.heal()
  })
  const [{ event, at, endedAt }] = shown().faults
  assert.equal([shown().seed, shown().violations], [2, []])
  assert.equal([event.a, event.b, Math.round(endedAt - at)], [['p0'], ['p1', 'p2'], 1_000])
})

test('faults that did not play are refused', async () => {
  const unplayed = await refusal(simulate({ peers: 1, faults: ['kill'] }, async () => undefined))
  assert.match(unplayed.message, 'await `world.playFaults()`')
  const late = simulate({ peers: 1, faults: [kill('p0', 900, 1)] }, (world) => world.playFaults({ forMs: 500 }))
  assert.match((await refusal(late)).message, 'a larger `forMs`')
  const stranger = simulate({ peers: 1, faults: [kill('p7', 0, 1)] }, (world) => world.playFaults())
  assert.match((await refusal(stranger)).message, 'names p7, but the peers are p0')
})

test.run()
