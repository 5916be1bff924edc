/** Neither a delayed job nor workers that come and go keep much on disk. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { simulate } from '../../../sim/index.ts'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('queue')
const KiB = 1_024

test('a delayed job shares its batch with few other jobs', async ({ use }) => {
  const queue = (await peerOf(use)).queue('jobs', { codec: 'bytes' })
  const send = (_: unknown, n: number) => queue.send(new Uint8Array(4 * KiB), n === 100 ? { delayMs: 60_000 } : {})
  const batches = (await Promise.all(Array.from({ length: 200 }, send))).map(({ seq }) => seq)
  const neighbours = batches.filter((seq) => seq === batches[100])
  assert.ok(neighbours.length * 4 * KiB <= limits.queueDelayedBatchBytes, `${neighbours.length} jobs`)
  assert.is(new Set(batches).size, 3)
})

test(
  'workers that each stay for a moment write the snapshots that keep the control topic small',
  async ({ use }) => {
    const before = { ...limits }
    use(() => Object.assign(limits, before))
    Object.assign(limits, {
      groupSumBytes: 2 * KiB,
      groupNoticeSegmentBytes: 2 * KiB,
      groupNoticeBytes: 8 * KiB,
      groupNoticeBytesMax: 48 * KiB,
    })
    await simulate({ peers: 1 }, async (world) => {
      const [peer] = world.peers
      for (let run = 0; run < 20; run++) {
        const queue = peer.queue<number>('jobs')
        for (let n = 0; n < 5; n++) {
          await queue.send(n)
          const [job] = await queue.receive({ waitMs: 10_000 })
          assert.is(job?.value, n)
          await job?.ack()
        }
        await world.sleep(limits.groupSweepMs)
        await peer.restart()
      }
      assert.not.match(JSON.stringify(peer.history), 'groupNoticeBytesMax')
    })
  },
  { deadlineMs: 120_000 },
)

test.run()
