/** The status of clusters, logs, groups, namespaces and links says what is so. The tests run in simulated time. */
import * as assert from 'uvu/assert'
import { findingsOf } from '../../node/base/diagnosis/diagnosis.ts'
import { simulate } from '../../sim/index.ts'
import { on, withMesh } from '../cluster/claim/mesh.ts'
import { refusal } from '../helper/refusal.ts'
import { suite } from '../helper/suite.ts'
import { link, linked, reaches } from './link/kit.ts'

const test = suite('broker/true-status')

for (const [count, how] of [
  [3, 'killed'],
  [5, 'power'],
])
  test(`when most of ${count} peers are gone (${how}), a member and a guest tell one story`, () =>
    withMesh(
      count,
      async ({ world, hosts, add, until }) => {
        const [first] = hosts
        const guest = await add({ role: 'guest' })
        await on(first, (peer) => peer.log('orders', { replicas: count }).create())
        await world.sleep(15_000)
        const hasMajority = async (host) => (await on(host, (peer) => peer.status())).hasMajority
        const votersOn = async (host) => (await on(host, (peer) => peer.log('orders').status())).state[0].voters
        const runningOn = async (host) => (await votersOn(host)).filter(({ isThere }) => isThere).length
        for (const host of [first, guest]) assert.equal([await hasMajority(host), await runningOn(host)], [true, count])
        const lost = hosts.slice(count >> 1)
        const titles = lost.map(({ name, peer }) => `${name} (${peer.id.slice(-6)})`)
        for (const host of lost) host.crash(how)
        await until(async () => !(await hasMajority(first)) && !(await hasMajority(guest)), 60_000)
        for (let seconds = 0; seconds < 90; seconds++) {
          assert.equal([await hasMajority(first), await hasMajority(guest)], [false, false])
          await world.sleep(1_000)
        }
        for (const host of [first, guest]) assert.is(await runningOn(host), count >> 1)
        const { message } = await refusal(on(first, (peer) => peer.log('orders').grow(2)))
        for (const title of titles) assert.ok(message.includes(title), message)
        await lost[0].start()
        await until(() => hasMajority(first), 60_000)
      },
      { options: { isNamed: true } },
    ))

test('a peer without a replica does not repeat the last report of voters that have died', () =>
  withMesh(3, async ({ world, hosts, add }) => {
    const guest = await add({ role: 'guest' })
    await on(hosts[0], (peer) => peer.log('orders').create())
    await world.sleep(5_000)
    const stateOf = async () => (await on(guest, (peer) => peer.log('orders').status())).state[0]
    assert.ok((await stateOf()).leader)
    for (const host of hosts) host.crash('killed')
    await world.sleep(10_000)
    const { leader, voters } = await stateOf()
    assert.equal([leader, voters.map(({ isThere }) => isThere)], [undefined, [false, false, false]])
  }))

test('a log shows its raised replicas, and a pair waits for no move that its leaders will not make', () =>
  withMesh(3, async ({ world, hosts, until }) => {
    const [a, b, c] = hosts
    for (const replicas of [1, 3]) await on(a, (peer) => peer.log(`of-${replicas}`, { replicas }).create())
    await world.sleep(15_000)
    const statusOf = (name) => on(a, (peer) => peer.log(name).status())
    const raised = async () => [(await statusOf('of-1')).effectiveReplicas, (await statusOf('of-3')).effectiveReplicas]
    assert.equal(await raised(), [3, undefined])
    const { id } = c.peer
    await on(a, (peer) => peer.removePeer(id))
    await world.sleep(20_000)
    assert.equal(await raised(), [2, undefined])

    // While `a` is alone, a rebalance places each partition on `a`. Then the votes pass to `b`.
    await b.stop()
    await world.sleep(20_000)
    assert.equal((await on(a, (peer) => peer.rebalance())).skipped, [])
    await b.start()
    await world.sleep(20_000)
    await a.stop()
    await world.sleep(20_000)
    await a.start()
    await world.sleep(20_000)
    assert.is((await statusOf('of-1')).state[0].leader, b.peer.id)
    await until(async () => (await on(a, (peer) => peer.balance())).moves.length === 0, 60_000)
  }))

const backlogsOn = async (peer) =>
  Object.fromEntries((await peer.inventory()).subscriptions.map(({ name, backlog }) => [name, backlog]))

test('a partition in which a Kafka group has no commit counts from its start', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const log = peer.log('orders', { partitions: 3 })
    await log.create()
    for (const partition of [0, 1, 2]) await log.appendMany([{ value: 1 }, { value: 2 }, { value: 3 }], { partition })
    await log.trim({ partition: 2, before: 1 })
    const group = log.group('kafka:billing')
    await group.seek(2, { partition: 0 })
    const { partitions, lag } = await group.status()
    assert.equal(
      partitions.map(({ lag, missed, hasNoCommit }) => [lag, missed, hasNoCommit]),
      [
        [1, 0, undefined],
        [3, 0, true],
        [2, 0, true],
      ],
    )
    assert.equal([lag, await backlogsOn(peer)], [6, { 'kafka:billing': 6 }])
    assert.is((await log.group('kafka:unknown').status()).lag, 0)
  }))

test('a redriven record is backlog before a consumer has taken it', () =>
  simulate({ peers: 1 }, async ({ peers: [peer] }) => {
    const log = peer.log('orders')
    await log.create()
    await log.append(1)
    const group = log.group('billing', { from: 'earliest' })
    for await (const record of group.consume()) {
      await record.reject()
      break
    }
    assert.is(await group.redrive(), 1)
    assert.equal([(await group.status()).lag, await backlogsOn(peer)], [1, { billing: 1 }])
  }))

test('markers and aborted records at the end of a log are no backlog', () =>
  withMesh(3, async ({ world, hosts: [host], add }) => {
    const guest = await add({ role: 'guest' })
    const names = ['kafka:billing', 'own', 'shared']
    const write = (isAborted) =>
      on(host, async (peer) => {
        const writing = peer.producer('till').transaction(async (transaction) => {
          await transaction.append(peer.log('orders'), 1)
          if (isAborted) throw new Error('aborted')
        })
        await writing.catch((error) => assert.is(error.message, 'aborted'))
      })
    await on(host, (peer) => peer.log('orders').create())
    await write(false)
    await write(true)
    for (const name of names)
      await on(host, (peer) =>
        peer
          .log('orders')
          .group(name, name === 'shared' ? { mode: name } : {})
          .seek(1),
      )
    await world.sleep(2_000)
    const lagsOn = (where) =>
      on(where, (peer) => Promise.all(names.map(async (name) => (await peer.log('orders').group(name).status()).lag)))
    for (const where of [host, guest]) assert.equal(await lagsOn(where), [0, 0, 0])
    assert.equal(await on(host, backlogsOn), { 'kafka:billing': 0, own: 0, shared: 0 })
    const inventory = await on(host, (peer) => peer.inventory())
    assert.equal(findingsOf({ at: 0, inventory, stuckMs: 0 }), [])
    await write(false)
    await world.sleep(2_000)
    assert.ok((await lagsOn(guest)).every((lag) => lag > 0))
  }))

test('a namespace with only schemas, retained values, sessions or schedules is deleted only by force', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await a.schemas({ namespace: 'typed' }).register('orders-value', { format: 'json', schema: '{"type":"number"}' })
    for (const subject of ['a', 'b']) await a.subjects({ namespace: 'kept' }).publish(subject, 1, { retain: true })
    const session = a.subjects({ namespace: 'durable' }).subscribe('#', { name: 'lamp' })
    await session.ready
    await session.close()
    await a.schedules.add({ queue: 'vhost-timed.ticks', value: 1 }, { delayMs: 600_000, periodMs: 600_000, repeat: 5 })
    await a.queue('vhost-timed.ticks').delete()
    await world.sleep(5_000)
    const shown = async (name) => {
      const { schemas, retained } = await b.namespaces.get(name)
      return [schemas, retained]
    }
    assert.equal(await shown('typed'), [['orders-value'], 0])
    assert.equal(await shown('kept'), [[], 2])
    const namesOn = async (peer) => (await peer.namespaces.list()).map(({ name }) => name)
    assert.equal(await namesOn(a), ['/', 'durable', 'kept', 'typed'])
    for (const name of ['typed', 'kept', 'durable', 'timed']) {
      assert.match((await refusal(b.namespaces.delete(name))).message, 'is not empty')
      await b.namespaces.delete(name, { force: true })
      await world.sleep(2_000)
      assert.match((await refusal(a.namespaces.delete(name))).message, 'there is no namespace')
    }
    assert.equal([await namesOn(a), await namesOn(b), await a.schedules.list()], [['/'], ['/'], []])
  }))

test('both ends report when a link connects or disconnects, but not each retry', () =>
  linked({}, async (world, [hub], [site]) => {
    const changesOf = ({ history }) => history.filter(({ type }) => type === 'link-changed')
    const statesOf = (peer) => changesOf(peer).map(({ link, state }) => `${link} ${state}`)
    await link(world, hub, site, { in: ['queue:orders'] })
    await hub.links.delete('shop')
    await reaches(world, site, 'refused')
    await world.sleep(120_000)
    assert.equal(statesOf(hub), ['shop connected', 'shop offline'])
    assert.equal(statesOf(site), ['shop connected', 'shop offline', 'shop refused'])
    assert.match(changesOf(hub)[1].reason, 'the link was deleted')
    assert.match(changesOf(site)[2].reason, 'the hub has no such link')
  }))

test.run()
