/** Removal by acknowledgement, backlog quotas, time to live and termination, on three simulated peers. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { blockOf, keyed, partitionOf } from './block-tools.ts'

const test = suite('log backlog')
const noise = randomBytes(10_000)

function withLog(name, options, story) {
  const begin = async ({ hosts, ...tools }) => {
    const [a, b, c] = hosts.map((host) => clientOf(host))
    await on(hosts[0], (peer) => peer.log('l', { codec: 'bytes', ...options }).create())
    await story({ ...tools, hosts, a, b, c })
  }
  test(name, () => withMesh(3, begin), { deadlineMs: 60_000 })
}

function clientOf(host) {
  const call = (act) => on(host, (peer) => act(peer.log('l', { codec: 'bytes' }), peer))
  return {
    call,
    /** Appends records of 10 kB, each in a batch of its own. */
    fill: (count) =>
      call(async (log) => {
        for (let at = 0; at < count; at++) await log.append(noise)
      }),
    start: () => call(async (_, peer) => (await (await partitionOf(peer, 'l')).bounds()).start),
    move: (group, offset) => call((log) => log.group(group).seek(offset)),
  }
}

withLog('a record is removed when the slowest group has acknowledged it', {}, async ({ a, b, c, until, world }) => {
  await a.fill(10)
  await b.move('slow', 2)
  await c.move('fast', 9)
  await a.move('kafka:reports', 4)
  await b.call((log) => log.configure({ acknowledged: { maxAgeMs: 0 } }))
  const settlesAt = async (start) => {
    await until(async () => (await c.start()) >= start)
    await world.sleep(10_000)
    assert.is(await c.start(), start)
  }
  await settlesAt(2)
  await b.move('slow', 7)
  await settlesAt(4)
  await a.move('kafka:reports', 10)
  await settlesAt(7)
})

withLog(
  'acknowledged records stay for their time and size, also under a new leader',
  { acknowledged: { maxAgeMs: 120_000, maxBytes: 35_000 } },
  async ({ a, b, c, until, world, hosts }) => {
    await a.move('group', 0)
    await a.fill(10)
    await b.move('group', 8)
    await until(async () => (await c.start()) > 0)
    assert.is(await c.start(), 5)
    const [{ leader }] = (await a.call((log) => log.status())).state
    const survivor = clientOf(hosts.find(({ peer }) => peer.id !== leader))
    await hosts.find(({ peer }) => peer.id === leader).crash('killed')
    await world.sleep(60_000)
    assert.is(await survivor.start(), 5)
    await world.sleep(90_000)
    assert.is(await survivor.start(), 8)
  },
)

withLog(
  'a full backlog refuses records and blocks through every peer, until the group catches up',
  { backlog: { maxBytes: 25_000, action: 'refuse' } },
  async ({ a, b, c }) => {
    await a.move('group', 0)
    await a.fill(3)
    for (const client of [a, b, c]) assert.is(await codeOf(client.fill(1)), 'BacklogFull')
    const block = b.call(async (_, peer) => (await partitionOf(peer, 'l')).append(blockOf([keyed('k', 'v')]), 5_000))
    assert.is(await codeOf(block), 'BacklogFull')
    await c.move('group', 3)
    assert.is((await b.call((log) => log.append(noise))).offset, 3)
  },
)

withLog(
  'held records are appended in their order when the group catches up',
  { backlog: { maxBytes: 25_000, action: 'hold' } },
  async ({ a, hosts, world }) => {
    await a.move('group', 0)
    await a.fill(3)
    const logs = hosts.map((host) => on(host, (peer) => peer.log('l', { codec: 'bytes' })))
    const offsets = hosts.map(() => [])
    const send = (number) =>
      hosts.map(async (host, at) => {
        offsets[at][number] = (await on(host, () => logs[at].append(Uint8Array.of(number)))).offset
      })
    const first = send(0)
    await world.sleep(7_000)
    assert.equal(offsets.flat(), [])
    await a.move('group', 3)
    await Promise.all([...first, ...send(1)])
    for (const [earlier, later] of offsets) assert.ok(earlier < later)
    assert.equal(offsets.flat().sort(), [3, 4, 5, 6, 7, 8])
  },
)

withLog('eviction removes the oldest records', { backlog: { maxBytes: 25_000, action: 'evict' } }, async (tools) => {
  await tools.a.move('group', 0)
  await tools.b.fill(10)
  await tools.until(async () => (await tools.c.start()) === 8)
})

withLog('records expire although a group lacks them', { ttlMs: 20_000 }, async ({ a, b, world }) => {
  await a.move('group', 0)
  await a.fill(2)
  await world.sleep(15_000)
  await a.fill(1)
  assert.is(await b.start(), 0)
  await world.sleep(10_000)
  assert.is(await b.start(), 2)
})

withLog('a terminated log refuses records on every peer, also after a restart', {}, async ({ a, b, c, hosts }) => {
  await a.fill(2)
  assert.equal(await b.call((log) => log.terminate()), { ends: [2] })
  for (const client of [a, b, c]) assert.is(await codeOf(client.fill(1)), 'LogTerminated')
  for (const host of hosts) await host.crash('killed')
  for (const host of hosts) await host.start()
  assert.is(await codeOf(c.fill(1)), 'LogTerminated')
  assert.is((await a.call((log) => log.settings())).terminated, true)
  assert.is(await codeOf(a.call((log) => log.grow(2))), 'LogTerminated')
})

withLog('invalid settings are refused', {}, async ({ a }) => {
  const changes = [{ backlog: { action: 'hold' } }, { ttlMs: 5 }, { acknowledged: { maxAgeMs: -1 } }]
  for (const change of changes) assert.is(await codeOf(a.call((log) => log.configure(change))), 'InvalidOption')
})

test.run()
