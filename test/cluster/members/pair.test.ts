/** Two members with disks: both confirm, and at most one of them goes on alone. */
import * as assert from 'uvu/assert'
import { restoredData } from '../../../node/cluster/backup/state.ts'
import { aloneKey } from '../../../node/cluster/members/pair.ts'
import { drawPlan, runPlan, simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { assertHas, assertWaits, setUp, write } from './writes.ts'

const test = suite('pair')
const laptop = [{ machine: 'laptop' }, { machine: 'laptop' }]

const withPair = (peers, story, seed = 1) =>
  simulate({ peers, seed }, async (world) => {
    await setUp(world.peers[0])
    await write(world.peers[0], 'before')
    await story(world, ...world.peers)
  })

for (const victim of [0, 1])
  for (const [how, peers, end] of [
    ['is killed on the same machine', laptop, (peer) => peer.crash()],
    ['closes on another machine', 2, (peer) => peer.close()],
  ])
    test(`if peer ${victim} ${how}, the other goes on, and both have everything after its return`, () =>
      withPair(peers, async (world) => {
        const [gone, survivor] = [world.peers[victim], world.peers[1 - victim]]
        await end(gone)
        await write(survivor, 'alone')
        await survivor.crash()
        await survivor.restart()
        await write(survivor, 'restarted')
        await gone.restart()
        await world.sleep(10_000)
        await end(survivor)
        await write(gone, 'swapped')
        await assertHas(gone, ['before', 'alone', 'restarted', 'swapped'])
      }))

for (const [how, peers, fail] of [
  ['killed on another machine', 2, (_, peer) => peer.crash()],
  ['paused on the same machine', laptop, (_, peer) => peer.pause()],
  ['cut off on the same machine', laptop, (world, peer) => world.partition([peer])],
  ['killed under neverAlone', [{ ...laptop[0], neverAlone: true }, laptop[1]], (_, peer) => peer.crash()],
])
  for (const victim of [0, 1])
    test(`a member waits for partner ${victim} that is ${how}, and goes on after its removal`, () =>
      withPair(peers, async (world) => {
        const [gone, survivor] = [world.peers[victim], world.peers[1 - victim]]
        const command = `grapevine peer delete ${gone.id.slice(-6)} --force`
        await fail(world, gone)
        await world.sleep(120_000)
        for (const { message } of await assertWaits(survivor)) assert.match(message, command)
        assert.match((await survivor.status()).waiting, command)
        await survivor.removePeer(command.split(' ')[3], { force: true })
        await write(survivor, 'after')
        await assertHas(survivor, ['before', 'after'])
      }))

test('a member that has missed what its partner confirmed alone does not take over', () =>
  withPair(laptop, async (world, a, b) => {
    await a.crash()
    await write(b, 'alone')
    await b.crash()
    await a.restart()
    await assertWaits(a)
    await b.restart()
    await world.sleep(10_000)
    await write(a, 'after')
    await assertHas(a, ['before', 'alone', 'after'])
  }))

for (let afterMs = 0; afterMs <= 600; afterMs += 60)
  test(`nothing is lost if the lone member dies ${afterMs} ms after its partner's return`, () =>
    withPair(laptop, async (world, a, b) => {
      await a.crash()
      await write(b, 'alone')
      await a.restart()
      await world.sleep(afterMs)
      await b.crash()
      const taken = await write(a, 'maybe').then(
        () => ['maybe'],
        () => [],
      )
      await b.restart()
      await world.sleep(10_000)
      await assertHas(b, ['before', 'alone', ...taken])
    }))

test('a returning leader confirms nothing alone when it learns that its partner goes on alone', async () => {
  const { violations } = await runPlan(drawPlan(11, { seconds: 20, workload: ['log'] }))
  assert.equal(violations, [])
})

for (const victim of [0, 1])
  test(`a new member confirms with the one that went on alone after the death of peer ${victim}`, () =>
    withPair(laptop, async (world) => {
      const survivor = world.peers[1 - victim]
      await world.peers[victim].crash()
      await survivor.queue('jobs').send('alone')
      await world.sleep(10_000)
      const heir = await world.addPeer(laptop[0])
      await write(heir, 'after')
      await write(survivor, 'last')
      await assertHas(heir, ['before', 'after', 'last'])
    }))

for (const afterMs of [0, 50, 100, 200, 300, 600])
  test(`a member that stops ${afterMs} ms after it has joined lets the other go on`, () =>
    simulate({ peers: 1 }, async (world) => {
      const [first] = world.peers
      await setUp(first)
      const second = await world.addPeer()
      await world.until(
        async () => (await first.status()).peersKnown === 1 && (await second.status()).waiting === undefined,
      )
      await world.sleep(afterMs)
      await second.close()
      await write(first, 'alone')
    }))

test('meeting again ends the right to go on alone', () =>
  withPair(laptop, async (world, a, b) => {
    await b.crash()
    await write(a, 'alone')
    assert.ok((await a.status()).confirmedAlone > 0)
    await b.restart()
    await world.connected()
    await world.sleep(1_000)
    await b.pause()
    await assertWaits(a)
  }))

for (const peers of [2, laptop])
  for (const apartMs of [0, 5, 20, 50, 100, 400, 1_500])
    test(`of two members that stop ${apartMs} ms apart, at most one goes on (${peers === 2 ? 'two machines' : 'one machine'})`, () =>
      withPair(peers, async (world, a, b) => {
        await Promise.all([a.close(), world.sleep(apartMs).then(() => b.close())])
        await world.partition([a])
        await Promise.all([a.restart(), b.restart()])
        const writes = await Promise.allSettled([write(a, 'a'), write(b, 'b')])
        const taken = ['a', 'b'].filter((_, at) => writes[at].status === 'fulfilled')
        assert.ok(apartMs < 1_500 ? taken.length < 2 : taken.join() === 'b', taken.join())
        await world.heal()
        await world.sleep(60_000)
        await assertHas(a, ['before', ...taken])
      }))

test('an application in memory follows the member that goes on alone', () =>
  withPair([...laptop, { ephemeral: true }], async (_, a, b, app) => {
    await a.crash()
    await write(app, 'alone')
    await b.crash()
    await assertWaits(app)
  }))

test('a backup does not bring back the right to go on alone', () => {
  assert.is(restoredData(aloneKey, Uint8Array.of(1)), undefined)
})

test('a pair on one disk is reported as such', async () => {
  await withPair(laptop, async (_, a, b) => assert.is((await a.status()).sharesDiskWith, b.id))
  await withPair(2, async (_, a) => assert.is((await a.status()).sharesDiskWith, undefined))
})

test('a log that asks for one replica confirms only with a second disk', () =>
  simulate({ peers: 3 }, async (world) => {
    const [a, b] = world.peers
    await a.log('events', { replicas: 1 }).create()
    await a.log('events').append('first')
    await world.partition([a])
    assert.match((await refusal(a.log('events').append('alone'))).code, /ConfirmTimeout|NoMajority/)
    assert.is((await b.log('events').append('second')).offset, 1)
  }))

test('of three members, one that is cut off confirms nothing, so nothing confirmed dies with it', () =>
  withPair(3, async (world, a, _, c) => {
    await world.partition([c])
    await world.sleep(120_000)
    await assertWaits(c)
    await write(a, 'after')
    await c.crash()
    await assertHas(a, ['before', 'after'])
  }))

test('of three members, the last one running confirms nothing, even after orderly stops', () =>
  withPair(3, async (_, a, b, c) => {
    await b.close()
    await write(a, 'two')
    await c.close()
    await assertWaits(a)
    for (const { id } of (await a.peers()).slice(1)) await a.removePeer(id, { force: true })
    await write(a, 'one')
    await assertHas(a, ['before', 'two', 'one'])
  }))

test.run()
