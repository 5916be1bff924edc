/** Transactions through the JavaScript API, on simulated peers. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { begin, coordinatorAmong, valuesIn } from './transaction-tools.ts'

const test = suite('log transactions')
const slow = { deadlineMs: 120_000 }

const create = (host, ...names) => on(host, (peer) => Promise.all(names.map((name) => peer.log(name).create())))

test(
  'a transaction commits in all of its logs when its function returns, and in none when it throws',
  () =>
    withMesh(3, async ({ hosts: [a, b, c] }) => {
      await create(a, 'orders', 'stock')
      await on(b, async (peer) => {
        const [orders, stock, producer] = [peer.log('orders'), peer.log('stock'), peer.producer('shop')]
        const both = (tx, value) => Promise.all([orders, stock].map((log) => tx.append(log, value, { key: 'k' })))
        const declined = new Error('declined')
        const failing = producer.transaction(async (tx) => {
          await both(tx, 'aborted')
          throw declined
        })
        assert.is(await failing.catch((error) => error), declined)
        const [place] = await producer.transaction((tx) => both(tx, 'committed'))
        assert.equal(place, { partition: 0, offset: 2 })
        assert.equal([(await orders.latest('k')).offset, (await stock.latest('k')).value], [2, 'committed'])
        assert.is(await producer.transaction(() => 'empty'), 'empty')
      })
      for (const name of ['orders', 'stock']) assert.equal(await valuesIn(c, name), ['committed'])
    }),
  slow,
)

test(
  'a conditional append conflicts with the record of an open transaction, unless the transaction is aborted',
  () =>
    withMesh(3, async ({ hosts: [a] }) => {
      await create(a, 'orders')
      await on(a, async (peer) => {
        const orders = peer.log('orders')
        const appendFirst = () => codeOf(orders.append('first', { key: 'k', expect: null }))
        const aborting = peer.producer('shop').transaction(async (tx) => {
          await tx.append(orders, 'aborted', { key: 'k' })
          throw await appendFirst()
        })
        assert.is(await aborting.catch((code) => code), 'Conflict')
        assert.is(await appendFirst(), 'none')
      })
    }),
  slow,
)

test(
  'a failed append aborts the transaction even if it is not awaited, and an ended transaction takes no records',
  () =>
    withMesh(3, async ({ hosts: [a] }) => {
      await create(a, 'orders')
      await on(a, async (peer) => {
        const [orders, producer] = [peer.log('orders'), peer.producer('shop')]
        const mistakes = [
          (tx) => tx.append(peer.log('missing'), 1),
          (tx) => tx.append(orders, undefined),
          (tx) => tx.append(orders, 1, { partition: 1 }),
          (tx) => tx.append(orders, 1, { expect: null }),
          (tx) => tx.append('orders', 1),
          (tx) => tx.appendRaw(orders, { key: 'text' }),
        ]
        const codes = []
        for (const mistake of mistakes) {
          const running = producer.transaction(async (tx) => {
            await tx.append(orders, 'aborted')
            void mistake(tx)
          })
          codes.push(await codeOf(running))
        }
        assert.equal(codes, ['NoLog', 'CodecFailed', ...Array(4).fill('InvalidOption')])
        const ended = await producer.transaction(async (tx) => {
          assert.is(await codeOf(producer.transaction(() => undefined)), 'InvalidOption')
          return tx
        })
        assert.is(await codeOf(ended.append(orders, 'late')), 'InvalidOption')
      })
      assert.equal(await valuesIn(a, 'orders'), [])
    }),
  slow,
)

test(
  'a newer producer on another peer aborts the open transaction, and the earlier producer stays fenced',
  () =>
    withMesh(3, async ({ hosts: [a, b, c] }) => {
      await create(a, 'orders')
      const [earlier, newer] = [a.peer.producer('shop'), b.peer.producer('shop')]
      const zombie = await begin(a, earlier, 'orders', 'zombie')
      const successor = await begin(b, newer, 'orders', 'successor')
      assert.is(await zombie.commit(), 'ProducerFenced')
      assert.is(await codeOf(on(a, () => earlier.transaction(assert.unreachable))), 'ProducerFenced')
      assert.is(await successor.commit(), 'none')
      assert.equal(await valuesIn(c, 'orders'), ['successor'])
    }),
  slow,
)

test(
  'a transaction that times out or that an operator aborts releases its readers, and its producer continues',
  () =>
    withMesh(3, async ({ hosts: [a, b], until }) => {
      await on(a, (peer) => peer.namespace('shop').log('orders').create())
      const name = 'vhost-shop.orders'
      const producer = a.peer.namespace('shop').producer('my till', { timeoutMs: 20_000 })
      const stuck = await begin(a, producer, name, 'stuck')
      const [listed] = await on(b, (peer) => peer.transactions())
      const [inside] = await on(b, (peer) => peer.namespace('shop').transactions())
      assert.equal([listed.id, listed.state, listed.partitions[0].log], ['vhost-shop.my_20till', 'open', name])
      assert.equal([inside.id, inside.partitions], ['my till', [{ log: 'orders', partition: 0 }]])
      assert.is(await codeOf(on(b, (peer) => peer.abortTransaction('my till'))), 'InvalidOption')
      await on(b, (peer) => peer.namespace('shop').abortTransaction('my till'))
      assert.equal(await valuesIn(b, name), [])
      assert.is(await stuck.commit(), 'TransactionAborted')

      const late = await begin(a, producer, name, 'late')
      await until(async () => (await on(b, (peer) => peer.transactions())).length === 0)
      assert.is(await late.commit(), 'TransactionAborted')
      assert.is(await (await begin(a, producer, name, 'in time')).commit(), 'none')
      assert.equal(await valuesIn(b, name), ['in time'])
    }),
  slow,
)

test(
  'a transaction stores each record once if the coordinator crashes at any moment',
  () =>
    withMesh(3, async ({ world, hosts }) => {
      await create(hosts[0], 'orders', 'stock')
      await on(hosts[0], (peer) => peer.producer('shop').transaction(() => undefined))
      const sent = []
      for (const crashAfterMs of [0, 10, 25, 50, 80, 120, 160, 220, 300]) {
        const coordinator = await coordinatorAmong(hosts)
        const values = [1, 2, 3].map((number) => `${crashAfterMs}/${number}`)
        const running = on(
          hosts.find((host) => host !== coordinator),
          (peer) =>
            peer.producer('shop').transaction(async (tx) => {
              for (const value of values)
                await Promise.all(['orders', 'stock'].map((name) => tx.append(peer.log(name), value)))
            }),
        )
        await world.sleep(crashAfterMs)
        coordinator.crash('power')
        await running
        sent.push(...values)
        await coordinator.start()
        await world.sleep(5_000)
      }
      for (const name of ['orders', 'stock']) assert.equal(await valuesIn(hosts[2], name), sent)
    }),
  slow,
)

test(
  'a producer that is cut off during its commit never reports a committed transaction as failed',
  () =>
    withMesh(3, async ({ world, hosts }) => {
      await create(hosts[0], 'orders')
      await on(hosts[0], (peer) => peer.producer('shop').transaction(() => undefined))
      const codes = new Map()
      for (const cutAfterMs of [0, 10, 20, 30, 45, 70, 100]) {
        const coordinator = await coordinatorAmong(hosts)
        const host = hosts.find((each) => each !== coordinator)
        const open = await begin(host, host.peer.producer('shop'), 'orders', cutAfterMs)
        const committing = open.commit()
        await world.sleep(cutAfterMs)
        // The producer's requests still arrive, but it gets no responses until its call has timed out.
        world.network.setCut((_, to) => to === host.name)
        await world.sleep(limits.coordinatorCallMs + 1_000)
        await on(coordinator, (peer) => peer.producer('shop').transaction(() => undefined))
        cutOff(world)
        codes.set(cutAfterMs, await committing)
        await world.sleep(5_000)
      }
      const committed = await valuesIn(hosts[0], 'orders')
      for (const [value, code] of codes)
        if (code !== 'CommitUnknown') assert.is(committed.includes(value), code === 'none', `${value}: ${code}`)
      assert.ok(
        committed.some((value) => codes.get(value) === 'CommitUnknown'),
        `no response to a commit was lost: ${[...codes]}`,
      )
    }),
  slow,
)

test(
  'an atomic append refuses records that need several batches or partitions',
  () =>
    withMesh(3, async ({ hosts: [a, b] }) => {
      await on(a, (peer) => peer.log('orders', { partitions: 2 }).create())
      await on(b, async (peer) => {
        const append = (records) => codeOf(peer.log('orders').appendMany(records, { atomic: true }))
        const failing = async function* () {
          yield { value: 1 }
          yield { value: undefined }
        }
        assert.is(await append([...'abcdefgh'].map((key) => ({ key, value: 1 }))), 'InvalidOption')
        assert.is(await append(Array(20_000).fill({ value: 1 })), 'RecordTooLarge')
        assert.is(await append(failing()), 'CodecFailed')
        assert.is(await append([{ value: 1 }, { value: 2 }]), 'none')
        assert.equal((await peer.log('orders').status()).state.map(({ end }) => end).sort(), [0, 2])
      })
    }),
  slow,
)

test.run()
