/** Simulated peers whose state database is damaged while they are down. */
import * as assert from 'uvu/assert'
import { Rng } from '../../../sim/world/random.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { cutOff, on, withMesh } from '../claim/mesh.ts'

const test = suite('damage')
const slow = { deadlineMs: 120_000 }
const three = { options: { expectPeers: 3 } }

/** Kills the peer, and flips a bit in the value of each row whose key begins with `prefix`. */
async function flip(host, prefix: string): Promise<void> {
  host.crash('killed')
  const { files, state } = await host.copy()
  assert.ok(state.some(([key]) => key.startsWith(prefix)))
  const flipped = (value: Uint8Array) => Uint8Array.from(value, (byte, at) => (at === 0 ? byte ^ 1 : byte))
  await host.restore({
    files,
    state: state.map(([key, value]) => [key, key.startsWith(prefix) ? flipped(value) : value]),
  })
}

function deleteState(host): void {
  host.crash('killed')
  host.damageState('delete', new Rng('unused'))
}

async function reportsOf(host) {
  return (await on(host, (peer) => peer.status())).troubles.filter(({ type }) => type === 'state-damaged')
}

async function valuesOf(host, name: string, count: number) {
  return on(host, async (peer) => {
    const values = []
    for await (const { value } of peer.log(name).read({ from: 'earliest' })) if (values.push(value) === count) break
    return values
  })
}

for (const [what, harm] of [
  ['a flipped binding', (host) => flip(host, 'registry/binding/')],
  ['a deleted state/', deleteState],
] as const)
  test(
    `after ${what}, a peer routes nothing until it has fetched the settings again`,
    () =>
      withMesh(
        3,
        async ({ world, hosts: [a, , c], until }) => {
          await on(a, async (peer) => {
            await peer.queue('billing').send('first')
            await peer.exchange('orders', { type: 'direct' })
            await peer.queue('billing').bind('orders', { route: 'new' })
          })
          await world.sleep(2_000)
          await harm(c)
          cutOff(world, c)
          await c.start()
          let isConfirmed = false
          const sending = on(c, async (peer) => {
            await (await peer.exchange('orders')).publish('second', { route: 'new' })
            isConfirmed = true
          })
          await world.sleep(40_000)
          assert.equal([isConfirmed, (await reportsOf(c)).length], [false, 1])
          cutOff(world)
          await sending
          await until(async () => (await reportsOf(c)).length === 0)
          const got = await on(a, (peer) => peer.queue('billing').receive({ max: 2, waitMs: 5_000 }))
          assert.equal(
            got.map(({ value }) => value),
            ['first', 'second'],
          )
        },
        three,
      ),
    slow,
  )

test(
  'two damaged peers and a new one wait for the intact member, and three damaged members go on together',
  () =>
    withMesh(3, async ({ world, hosts, add, until }) => {
      const [a, b, c] = hosts
      const publish = (host, value) =>
        on(host, async (peer) => (await peer.exchange('orders', { type: 'fanout' })).publish(value))
      await publish(a, 'unbound')
      for (const name of ['billing', 'audit']) await on(a, (peer) => peer.queue(name).bind('orders'))
      await world.sleep(2_000)
      c.crash('killed')
      for (const host of [a, b]) deleteState(host)
      await Promise.all([a.start(), b.start(), add({ join: [a], ephemeral: true })])
      let isConfirmed = false
      const sending = publish(a, 'during').then(() => {
        isConfirmed = true
      })
      await world.sleep(30_000)
      assert.equal([isConfirmed, (await reportsOf(a)).length], [false, 1])
      await c.start()
      await sending
      await until(async () => (await reportsOf(b)).length === 0)
      const got = await on(c, (peer) => peer.queue('billing').receive({ waitMs: 10_000 }))
      assert.is(got[0]?.value, 'during')
      for (const host of hosts) await flip(host, 'registry/binding/')
      await Promise.all(hosts.map((host) => host.start()))
      for (const host of hosts) await until(async () => (await reportsOf(host)).length === 0, 60_000)
    }),
  slow,
)

for (const hasCouncil of [true, false])
  test(
    `a damaged peer and a peer that was away do not create a log twice, ${hasCouncil ? 'under' : 'before'} a council`,
    () =>
      withMesh(
        3,
        async ({ world, hosts: [a, b, c], until }) => {
          if (hasCouncil) await on(a, (peer) => peer.log('other').create())
          await world.sleep(2_000)
          c.crash('killed')
          await on(a, (peer) => peer.log('orders').create())
          await on(a, (peer) => peer.log('orders').append('early'))
          a.crash('killed')
          deleteState(b)
          await Promise.all([b.start(), c.start()])
          await world.sleep(60_000)
          for (const host of [b, c])
            assert.is((await refusal(on(host, (peer) => peer.log('orders').create()))).code, 'NoMajority')
          await a.start()
          await until(async () => (await on(c, (peer) => peer.logs())).some(({ name }) => name === 'orders'), 60_000)
          await on(c, (peer) => peer.log('orders').append('late'))
          assert.equal(await valuesOf(b, 'orders', 2), ['early', 'late'])
        },
        three,
      ),
    slow,
  )

test(
  'a damaged voter does not vote until the others have taken it in again',
  () =>
    withMesh(
      3,
      async ({ world, hosts: [a, b, c] }) => {
        const append = (host, value: string) => on(host, (peer) => peer.log('events').append(value))
        await on(a, (peer) => peer.log('events').create())
        await append(a, 'one')
        a.crash('killed')
        await flip(b, 'log/promised/')
        await b.start()
        await world.sleep(10_000)
        assert.is((await refusal(append(c, 'refused'))).code, 'NoMajority')
        await a.start()
        await world.sleep(30_000)
        a.crash('killed')
        await world.sleep(10_000)
        await append(b, 'two')
        assert.equal(await valuesOf(c, 'events', 2), ['one', 'two'])
      },
      three,
    ),
  slow,
)

for (const count of [1, 2])
  test(
    `the only voter among ${count} peers reports its lost votes, and its logs go on`,
    () =>
      withMesh(count, async ({ hosts: [a], until }) => {
        await on(a, (peer) => peer.log('events').create())
        await on(a, (peer) => peer.log('events').append('one'))
        await flip(a, 'log/promised/')
        await a.start()
        await on(a, (peer) => peer.log('events').append('two'))
        await on(a, (peer) => peer.log('more').create())
        assert.equal(await valuesOf(a, 'events', 2), ['one', 'two'])
        assert.ok(a.events.some(({ type, lost }) => type === 'state-damaged' && lost.includes('votes')))
        await until(async () => (await reportsOf(a)).length === 0)
      }),
    slow,
  )

for (const when of ['before', 'after'])
  for (const crashAfterMs of [10, 20, 30, 50, 90])
    test(
      `a founder loses its state ${crashAfterMs} ms into a creation, which another peer repeats ${when} its return`,
      () =>
        withMesh(
          3,
          async ({ world, hosts: [a, b] }) => {
            await on(a, (peer) => peer.log('first').create())
            on(a, (peer) => peer.log('events').create()).catch(() => {})
            await world.sleep(crashAfterMs)
            deleteState(a)
            if (when === 'before') await on(b, (peer) => peer.log('events').create())
            await a.start()
            await world.sleep(10_000)
            if (when === 'after') await on(b, (peer) => peer.log('events').create())
            await world.sleep(10_000)
            await on(b, (peer) => peer.log('events').append('one'))
            assert.equal(await valuesOf(a, 'events', 1), ['one'])
          },
          three,
        ),
      slow,
    )

test('lost users keep the ports closed, and a peer that never had users keeps them open', async () => {
  for (const hasUsers of [true, false])
    await withMesh(1, async ({ world, hosts: [a] }) => {
      if (hasUsers) await on(a, (peer) => peer.users.add('ann'))
      await world.sleep(100)
      deleteState(a)
      for (const _ of ['with the damage', 'after it was accepted']) {
        await a.start()
        assert.equal([await on(a, (peer) => peer.users.list()), a.peer.users.accounts.areUsed], [[], hasUsers])
        await a.stop()
        a.disk.removeNow('state-damaged')
      }
    })
})

test(
  'a peer without others that has lost settings removes no records until the operator accepts the loss',
  () =>
    withMesh(
      1,
      async ({ world, hosts: [a] }) => {
        const count = async () => (await on(a, (peer) => peer.topics())).find(({ name }) => name === 'prices')?.records
        await on(a, async (peer) => {
          await peer.topic('prices').configure({ compact: true })
          await peer.topic('prices').publish(7, { key: 'tea' })
        })
        await world.sleep(1_000)
        deleteState(a)
        await a.start()
        await world.sleep(120_000)
        assert.is(await count(), 1)
        assert.match((await reportsOf(a))[0].reason, /has lost some settings.*retention removes no records/)
        await a.stop()
        a.disk.removeNow('state-damaged')
        await a.start()
        await world.sleep(120_000)
        assert.equal([(await count()) ?? 0, await reportsOf(a)], [0, []])
      },
      { options: { retention: { maxAgeMs: 10_000 } } },
    ),
  slow,
)

test('a flipped bit in the key is reported', () =>
  withMesh(1, async ({ world, hosts: [a] }) => {
    await a.stop()
    a.disk.flipBit('key')
    await a.start()
    await world.sleep(100)
    assert.ok(a.events.some(({ type }) => type === 'identity-new'))
  }))

test('the loss of a removal of a user is reported, even if it was confirmed only just now', () =>
  withMesh(1, async ({ world, hosts: [a] }) => {
    await on(a, (peer) => peer.users.add('root', { password: 'secret', administrator: true }))
    await on(a, (peer) => peer.users.add('ann', { password: 'secret' }))
    await world.sleep(1_000)
    const { state } = await a.copy()
    await on(a, (peer) => peer.users.remove('ann'))
    a.crash('killed')
    await a.restore({ files: (await a.copy()).files, state })
    await a.start()
    assert.is((await reportsOf(a)).length, 1)
  }))

test.run()
