import * as assert from 'uvu/assert'
import { addressesOf, peerOf } from '../../helper/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { on, withMesh } from '../claim/mesh.ts'

const test = suite('members')
const membersOf = (host) => on(host, (peer) => peer.peers())
const guestsOf = async (host) => (await host.peer.status()).guests?.map(({ state }) => state) ?? []
const work = (host) => on(host, (peer) => Promise.all([peer.log('payroll').append(1), peer.queue('mails').send(1)]))
const segmentsOf = (host) => [...host.disk.paths()].filter((path) => path.endsWith('.seg'))

async function restart(host, options) {
  await host.stop()
  Object.assign(host.options, options)
  await host.start()
}

test('guests store nothing of the hub, are listed apart, and do not stop the hub when they lose power', () =>
  withMesh(
    3,
    async ({ world, hosts: [hub], add, until }) => {
      const shops = [await add({ role: 'guest', zone: 'shop-1' }), await add({ role: 'guest', zone: 'shop-2' })]
      await on(hub, (peer) => peer.log('payroll').create())
      await work(hub)
      await on(hub, (peer) => peer.subjects().publish('a', 1, { retain: true }))
      await on(hub, (peer) => peer.commit({ send: ['left', 'right'].map((queue) => ({ queue, value: 1 })) }))
      await on(hub, (peer) => peer.schedules.add({ queue: 'mails', value: 1 }, { cron: '0 0 * * *' }))
      await world.sleep(15_000)
      assert.equal(shops.flatMap(segmentsOf), [])
      assert.equal([(await membersOf(hub)).length, await guestsOf(hub)], [3, ['running', 'running']])
      const { id } = shops[0].peer
      for (const shop of shops) shop.crash('power')
      await work(hub)
      await until(async () => String(await guestsOf(hub)) === 'absent,absent', 60_000)
      assert.equal(await on(hub, (peer) => peer.shortfalls()), [])
      assert.is((await refusal(on(hub, (peer) => peer.removePeer(id)))).code, 'RemovalRefused')
      await on(hub, (peer) => peer.removePeer(id, { force: true }))
      assert.equal(await guestsOf(hub), ['absent'])
    },
    { options: { zone: 'hub' } },
  ))

for (const count of [1, 2])
  test(`a guest of ${count} members does not vote on the log that it creates`, () =>
    withMesh(count, async ({ hosts: [hub], add }) => {
      const shop = await add({ role: 'guest' })
      await on(shop, (peer) => peer.log('payroll').create())
      await work(shop)
      shop.crash('power')
      assert.is((await work(hub))[0].offset, 1)
    }))

for (const count of [2, 3, 4])
  test(`one of ${count} members hands over when it restarts as a guest, and can become a member again`, () =>
    withMesh(count, async ({ world, hosts: [shop, hub], until }) => {
      await on(shop, (peer) => peer.log('payroll').create({ partitions: 3 }))
      await work(shop)
      shop.crash('killed')
      await restart(shop, { role: 'guest' })
      await until(async () => (await membersOf(hub)).length === count - 1, 90_000)
      assert.equal(await guestsOf(hub), ['running'])
      await work(shop)
      shop.crash('power')
      await world.sleep(1_000)
      await work(hub)
      await on(hub, (peer) => peer.log('other').create())
      assert.is((await on(hub, (peer) => peer.queue('mails').stats())).records, 3)
      await restart(shop, { role: 'peer' })
      await until(async () => (await guestsOf(hub)).length === 0 && (await membersOf(hub)).length === count)
    }))

test('a member stays a member while a temporary guest uses its directory', () =>
  withMesh(2, async ({ world, hosts: [a, b] }) => {
    await restart(b, { role: 'guest', temporary: true })
    await world.sleep(10_000)
    await b.stop()
    assert.equal([(await membersOf(a)).map(({ state }) => state), await guestsOf(a)], [['running', 'stopped'], []])
  }))

test('a rotation names the absent guest that it locks out, and the new secret lets it back in', async ({
  use,
  dir,
}) => {
  const hub = await peerOf(use, { mesh: 'first', data: dir() })
  const options = { mesh: 'first', role: 'guest', name: 'shop', data: dir(), join: await addressesOf(hub) } as const
  const shop = await peerOf(use, options)
  await shop.topic('news').publish(1)
  await shop.close()
  await until(async () => String(await guestsOf({ peer: hub })) === 'stopped')
  const { peers, secret } = await hub.secret.rotate()
  assert.equal(peers.slice(1), [{ id: shop.id, name: 'shop', state: 'excluded', isAbsentGuest: true }])
  await (await peerOf(use, { ...options, mesh: secret })).topic('news').publish(2, { confirm: 1 })
})

test.run()
