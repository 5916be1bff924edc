import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')

test('one peer with neverAlone makes every peer wait for a second disk, also after a restart', () =>
  simulate({ peers: [{ neverAlone: true }, {}, { ephemeral: true }] }, async (world) => {
    const [a, b] = world.peers
    await b.log('events').create()
    await a.close()
    await b.crash()
    await b.restart()
    await world.sleep(20_000)
    const writes = () => [b.publish('news', 1), b.queue('jobs').send(1), b.log('events').append(1)]
    const [topic, queue, log] = await Promise.all(writes().map((write) => refusal(write)))
    for (const { message } of [topic, queue]) assert.match(message, 'needs a second disk')
    assert.match(log.code, /ConfirmTimeout|NoMajority/)
    await a.restart()
    await world.sleep(5_000)
    await Promise.all(writes())
    assert.is((await b.status()).confirmedAlone, 0)
  }))

for (const count of [2, 3])
  for (const when of ['before', 'after'])
    test(`among ${count} peers, a log of one replica from ${when} the setting confirms only with a second disk`, () =>
      withMesh(count, async ({ world, hosts: [a, b] }) => {
        const turnOn = () => on(a, (peer) => peer.broker.secondDisk.set(true))
        const append = (host, value) => on(host, (peer) => peer.log('events').append(value))
        if (when === 'after') await turnOn()
        await on(a, (peer) => peer.log('events').create({ replicas: 1 }))
        if (when === 'before') await turnOn()
        await append(a, 'first')
        cutOff(world, a)
        assert.match((await refusal(append(a, 'alone'))).code, /ConfirmTimeout|NoMajority/)
        if (count === 2) return
        await world.sleep(20_000)
        assert.is((await append(b, 'second')).offset, 1)
      }))

test('a cluster with one disk has no second disk to wait for', () =>
  simulate({ peers: [{ neverAlone: true }] }, async ({ peers: [a] }) => {
    assert.is((await a.publish('news', 1)).copies, 0)
  }))

test('without the setting, lone confirmations are counted', () =>
  simulate({ peers: 2 }, async (world) => {
    const [a] = world.peers
    await a.publish('news', 1)
    await world.partition([a])
    await a.publish('news', 2)
    assert.is((await a.status()).confirmedAlone, 1)
  }))

test.run()
