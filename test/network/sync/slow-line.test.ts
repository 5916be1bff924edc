/** Large bodies over slow lines, between simulated peers. */
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sync')
const bytes = 1_000_000

for (const bytesPerSecond of [50_000, 10_000])
  test(`a large record comes over a line of ${bytesPerSecond / 1_000} KB/s, once, and its sender stays a friend`, () =>
    simulate({ peers: 2 }, async (world) => {
      const [a, b] = world.peers
      const subscription = b.topic<Uint8Array>('films', { codec: 'bytes' }).subscribe()
      await subscription.ready
      await world.link(a, b, { bytesPerSecond })
      const before = (await b.status()).bytes.received
      const film = Uint8Array.from({ length: bytes }, () => 256 * Math.random())
      await a.topic('films', { codec: 'bytes' }).publish(film, { confirm: 0 })
      const begun = world.now
      const { value: record } = await subscription[Symbol.asyncIterator]().next()
      assert.equal(record?.value, film)
      const neededMs = (1_000 * bytes) / bytesPerSecond
      assert.ok(world.now - begun < 1.1 * neededMs, `it took ${world.now - begun} ms`)
      assert.ok((await b.status()).bytes.received - before < 1.05 * bytes)
      assert.equal(
        b.history.filter(({ type }) => type === 'friend-left'),
        [],
      )
    }))

test.run()
