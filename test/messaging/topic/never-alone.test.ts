import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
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
