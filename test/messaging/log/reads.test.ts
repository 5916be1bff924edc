/** Reads of logs tell the truth, and batches are atomic. */
import * as assert from 'uvu/assert'
import { connectPeer, startGateway } from '../../../node/index.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf, meshOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const slow = { deadlineMs: 60_000 }
const logOn = (host, act) => on(host, (peer) => act(peer.log('accounts')))

function withLog(count, story) {
  return withMesh(count, async (mesh) => {
    await logOn(mesh.hosts[0], (log) => log.create())
    await story(mesh)
  })
}

test(
  'each peer reads what it has appended, and the record that it was refused for',
  () =>
    withLog(4, async ({ hosts }) => {
      for (const [at, host] of [...hosts, ...hosts].entries()) {
        const seen = await logOn(host, (log) => log.append(0, { key: 'ann', expect: null })).catch(({ data }) => data)
        assert.is((await logOn(host, (log) => log.latest('ann'))).offset, seen.offset)
        const { offset } = await logOn(host, (log) => log.append(at, { key: 'ann' }))
        assert.is((await logOn(host, (log) => log.latest('ann'))).offset, offset)
      }
    }),
  slow,
)

test(
  'a linearizable read has the appends of other peers, and fails without a majority',
  () =>
    withLog(3, async ({ world, hosts: [a, b, c] }) => {
      for (let value = 0; value < 6; value++) {
        await logOn([a, b][value % 2], (log) => log.append(value, { key: 'ann' }))
        assert.is((await logOn(c, (log) => log.latest('ann', { linearizable: true }))).value, value)
      }
      assert.is(await logOn(c, (log) => log.latest('bob', { linearizable: true })), undefined)
      assert.is((await logOn(c, (log) => log.status())).state[0].end, 6)
      cutOff(world, c)
      assert.is(await codeOf(logOn(c, (log) => log.latest('ann', { linearizable: true }))), 'ReadTimeout')
      assert.is((await logOn(c, (log) => log.latest('ann'))).value, 5)
    }),
  slow,
)

test(
  'a peer without a copy waits for slow voters, and never says that a key is missing',
  () =>
    withLog(3, async ({ world, hosts, add, until }) => {
      await logOn(hosts[0], (log) => log.append(1, { key: 'ann' }))
      const guest = await add({ role: 'guest' })
      await until(async () => (await guest.peer.logs()).length === 1)
      for (const host of hosts) host.pause()
      assert.is(await codeOf(logOn(guest, (log) => log.latest('ann', { timeoutMs: 3_000 }))), 'ReadTimeout')
      const reading = logOn(guest, (log) => log.latest('ann'))
      await world.sleep(3_000)
      for (const host of hosts) host.resume()
      assert.is((await reading).value, 1)
    }),
  slow,
)

test(
  'a restarted peer reads its last append, alone or without a majority',
  async () => {
    for (const count of [1, 3])
      await withLog(count, async ({ world, hosts }) => {
        await logOn(hosts[0], (log) => log.append(1, { key: 'ann' }))
        if (count > 1) await world.sleep(1_000)
        for (const host of hosts) host.crash('killed')
        await hosts[0].start()
        assert.is((await logOn(hosts[0], (log) => log.latest('ann'))).value, 1)
      })
  },
  slow,
)

test(
  'a batch is whole or absent, whenever its leader loses power',
  async () => {
    const records = Array.from({ length: 6 }, (_, at) => ({ value: `${at}`.repeat(700_000) }))
    for (const crashAfterMs of [100, 500, 900])
      await withLog(3, async ({ world, hosts }) => {
        const { leader } = (await logOn(hosts[0], (log) => log.status())).state[0]
        const writer = hosts.find(({ peer }) => peer.id !== leader)
        const appending = logOn(writer, (log) => log.appendMany(records))
        const ends = new Set()
        const look = async () => ends.add((await logOn(writer, (log) => log.status())).state[0].end)
        await world.sleep(crashAfterMs)
        hosts.find(({ peer }) => peer.id === leader).crash('power')
        await world.until(async () => (await look()).has(6), 30_000)
        assert.equal(await appending, { appended: 6 })
        await look()
        assert.equal(
          [...ends].filter((end) => end !== 0),
          [6],
        )
      })
  },
  slow,
)

for (const way of ['embedded', 'over the API'])
  test(
    `appendMany appends all records or none, and honours expect: ${way}`,
    async ({ use }) => {
      const [first, second] = await meshOf(use, 3)
      await first.log('seats').create()
      const gateway = way === 'embedded' ? undefined : use(await startGateway({ peer: second }))
      const peer = gateway ? use(await connectPeer({ api: gateway.address, token: gateway.token })) : second
      const log = peer.log('seats')
      const end = async () => await log.append('probe', { expect: 1e9 }).catch(({ data }) => data.offset + 1)
      const seat = (key, expect) => ({ value: key, key, expect })
      assert.equal(await log.appendMany([seat('a', null), seat('b', null), seat('a', 0)]), { appended: 3 })
      const refused = await log.appendMany([seat('c', null), seat('b', null), seat('d')]).catch((error) => error)
      assert.equal([refused.code, refused.data.offset], ['Conflict', 1])
      assert.match(refused.message, 'key b')
      assert.is(await codeOf(log.appendMany([seat('e', null), seat('e', null)])), 'Conflict')
      assert.is(await codeOf(log.appendMany([{ value: 1 }, { value: 2 }], { expect: 1 })), 'Conflict')
      assert.is(await codeOf(log.appendMany([{ value: 1 }, { value: 2n }])), 'CodecFailed')
      assert.is(await codeOf(log.appendMany([{ value: 1 }, { value: 'x'.repeat(17 * 2 ** 20) }])), 'RecordTooLarge')
      const many = Array.from({ length: 20_001 }, (_, value) => ({ value }))
      assert.is(await codeOf(log.appendMany(many, { expect: 2 })), 'RecordTooLarge')
      assert.is(await end(), 3)
      assert.equal(await log.appendMany(many.slice(2), { expect: 2 }), { appended: 19_999 })
      assert.equal(await log.appendMany(many), { appended: 20_001 })
      assert.is(await end(), 40_003)
    },
    slow,
  )

test(
  'a batch over several partitions says which of them took their records',
  () =>
    withMesh(1, async ({ hosts: [host] }) => {
      const log = host.peer.log('seats', { partitions: 4 })
      await host.within(() => log.create())
      const taken = await host.within(() => log.append(0, { key: 's0' }))
      const seats = [0, 1, 2, 3, 4, 5].map((value) => ({ value, key: `s${value}`, expect: null }))
      const { code, data, message } = await host.within(() => log.appendMany(seats)).catch((error) => error)
      const { state } = await host.within(() => log.status())
      const others = state.filter(({ partition, end }) => end > 0 && partition !== taken.partition)
      assert.equal([code, data.appendedTo.toSorted()], ['Conflict', others.map(({ partition }) => partition)])
      assert.match(message, 'only the records for partition')
    }),
  slow,
)

test.run()
