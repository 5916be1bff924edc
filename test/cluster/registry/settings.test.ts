import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('registry')

test('all peers share the settings of a topic, and those that are away learn them', () =>
  simulate({ peers: 3, seed: 1 }, async (world) => {
    const [a, b, c] = world.peers
    await c.crash()
    const settings = await a.topic('orders').configure({ retention: { maxAgeMs: 60_000, maxRecords: 500 }, keep: 2 })
    assert.equal(settings, { retention: { maxAgeMs: 60_000, maxRecords: 500 }, keep: 2 })
    assert.equal(await b.topic('orders').settings(), settings, 'others know them when `configure` resolves')
    await b.topic('orders').configure({ retention: { maxRecords: null } })
    await c.restart()
    await world.connected()
    const isKnown = async () => (await c.topic('orders').settings()).retention.maxAgeMs === 60_000
    await world.until(isKnown, { withinMs: 5_000, what: 'the peer that was away knows the settings' })
    assert.equal(await c.topic('orders').settings(), { retention: { maxAgeMs: 60_000 }, keep: 2 })
    const names = (await a.topics()).map(({ name }) => name)
    assert.equal(names, ['orders'], 'the topic exists before anybody has published to it')
  }))

test('a topic keeps the newest records, as many as its settings say and up to a segment more', () =>
  simulate({ peers: 2, seed: 2 }, async (world) => {
    const [a, b] = world.peers
    await a.topic('orders').configure({ retention: { maxRecords: 2_000 } })
    for (let i = 0; i < 10; i++) {
      await a.topic('orders').publishMany(Array.from({ length: 500 }, (_, at) => ({ value: i * 500 + at })))
      await world.sleep(2_500)
    }
    await world.sleep(5_000)
    for (const peer of [a, b]) {
      const [{ records = 0 } = {}] = await peer.topics()
      assert.ok(records >= 2_000 && records <= 3_500, `${records} are left`)
      assert.is((await peer.read('orders')).at(-1)?.value, 4_999)
    }
  }))

test('as many peers keep a topic as its settings say', () =>
  simulate({ peers: 6, seed: 4 }, async (world) => {
    const [a] = world.peers
    const carriers = async () => {
      const topics = await Promise.all(world.peers.map((peer) => peer.topics()))
      return topics.flat().filter(({ name, held }) => name === 'orders' && held === 'carry').length
    }
    await a.topic('orders').configure({ keep: 5 })
    await a.publish('orders', 1)
    await world.until(async () => (await carriers()) === 5, { withinMs: 20_000, what: 'five peers keep the topic' })
    await a.topic('orders').configure({ keep: 2 })
    await world.until(async () => (await carriers()) === 2, { withinMs: 60_000, what: 'two peers keep the topic' })
  }))

test('settings that cannot be kept are refused by name', () =>
  simulate({ peers: 1, seed: 3 }, async (world) => {
    const topic = world.peers[0].topic('orders')
    const wrong: [object, string][] = [
      [{ retention: { maxBytes: 1_000 } }, 'retention.maxBytes'],
      [{ retention: { maxAge: 5 } }, 'retention.maxAge'],
      [{ keep: 0 }, 'keep'],
      [{ copies: 3 }, 'copies'],
    ]
    for (const [change, option] of wrong)
      assert.equal((await refusal(topic.configure(change))).data, { option }, option)
    assert.equal(await topic.settings(), { retention: {}, keep: undefined })
  }))

test('a peer that heard of settings while its disk was full still has them after a restart', () =>
  simulate({ peers: 2, seed: 7 }, async (world) => {
    const [a, b] = world.peers
    await b.fillDisk()
    await a.topic('orders').configure({ keep: 2 })
    assert.is((await b.topic('orders').settings()).keep, 2)
    await b.freeDisk()
    await world.sleep(30_000)
    await world.partition([b])
    await b.restart()
    assert.is((await b.topic('orders').settings()).keep, 2)
  }))

test.run()
