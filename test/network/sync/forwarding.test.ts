/** Trees in a simulated mesh whose links are cut down to a known shape. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { background } from '../../../sim/background.ts'
import { World } from '../../../sim/world/world.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('forwarding')

/** The author reaches the reader only through `left` or `right`. The path through `left` is the shorter one. */
function inDiamond(story) {
  const world = new World({ seed: 1, quality: { delayMs: 10, jitterMs: 0 } })
  const copies: { seq: number; from: string }[] = []
  const ways = new Map<number, string>()
  const nameOf = (id) => world.peers.find(({ running, name }) => running && ids.get(name) === id)?.name
  const ids = new Map<string, string>()
  world.tracerOf = ({ name }) => ({
    received({ fields }, from) {
      if (name === 'reader' && fields.topic === 'news') copies.push({ seq: fields.seq, from: nameOf(from) })
    },
    arrived({ head: { fields } }, _from, _now, way) {
      if (name === 'reader' && fields.topic === 'news') ways.set(fields.seq, way)
    },
  })
  world.network.setCut((from, to) => [from, to].sort().join() === 'author,reader')
  world.network.setQuality((from, to) => ([from, to].includes('right') ? { delayMs: 30 } : {}))
  return world.run(async () => {
    const peers = {}
    for (const name of ['left', 'right', 'author', 'reader']) {
      peers[name] = world.addPeer({ name, carry: ['news'], join: world.peers.slice(0, 2) })
      ids.set(name, (await peers[name].start()).id)
    }
    const got: number[] = []
    const read = async () => {
      for await (const _ of peers.reader.peer.topic('news', { codec: 'bytes' }).subscribe()) got.push(world.time.now())
    }
    peers.reader.within(() => background(read()))
    await world.sleep(30_000)
    const publish = (bytes = 100) =>
      peers.author.within(() => {
        const value = crypto.getRandomValues(new Uint8Array(bytes))
        return peers.author.peer.topic('news', { codec: 'bytes' }).publish(value, { confirm: 0 })
      })
    /** Resolves with the time that one record takes to the reader. */
    const timed = async () => {
      const [count, sentAt] = [got.length, world.time.now()]
      await publish()
      assert.ok(await world.until(() => got.length > count, 30_000, 5))
      return got[count] - sentAt
    }
    for (let at = 0; at < 10; at++) await Promise.all([timed(), world.sleep(300)])
    copies.length = 0
    await story({ world, ...peers, publish, timed, got, copies, ways })
  })
}

test('a settled tree brings each record once, along the shorter path', () =>
  inDiamond(async ({ world, timed, copies, ways }) => {
    for (let at = 0; at < 20; at++) await Promise.all([timed(), world.sleep(300)])
    assert.equal(
      copies.map(({ from }) => from),
      Array(20).fill('left'),
    )
    assert.is(ways.get(30), 'forwarded')
  }))

test('after its parent is killed, a peer gets the next record without any wait', () =>
  inDiamond(async ({ world, left, timed, copies }) => {
    left.crash('killed')
    await world.sleep(100)
    assert.ok((await timed()) < 80)
    assert.equal(copies, [{ seq: 11, from: 'right' }])
  }))

for (const [fault, act] of Object.entries({
  pauses: (peer) => peer.pause(),
  'loses power': (peer) => peer.crash('power'),
}))
  test(`if its parent ${fault}, a peer fetches one record, long before a comparison, and then has a new parent`, () =>
    inDiamond(async ({ world, left, timed, ways }) => {
      act(left)
      const repairMs = await timed()
      assert.ok(repairMs < limits.digestMs / 2, `${repairMs} ms`)
      await world.sleep(100)
      assert.ok((await timed()) < 80)
      assert.equal([ways.get(11), ways.get(12)], ['repaired', 'forwarded'])
    }))

test('small records that overtake a large one wait for it, and do not cross the network again', () =>
  inDiamond(async ({ world, publish, got, copies, ways }) => {
    await publish(10 * limits.inlineBodyBytesMax)
    for (let at = 0; at < 50; at++) await publish()
    assert.ok(await world.until(() => got.length === 61, 5_000))
    await world.sleep(1_000)
    assert.is(copies.length, 51)
    assert.equal([ways.get(11), ways.get(12)], ['fetched', 'forwarded'])
  }))

test('a new replica has fetched the earlier records of its topic, and has not repaired them', () =>
  inDiamond(async ({ world, reader, author }) => {
    const { feed } = await author.within(() => author.peer.topic('news').publish(1))
    const late = await world.addPeer({ carry: ['news'], join: [reader] }).start()
    await world.sleep(3_000)
    const sights = await reader.within(() => reader.peer.why(`${feed}/0`))
    assert.is(sights.find(({ peer }) => peer === late.id)?.way, 'fetched')
  }))

test.run()
