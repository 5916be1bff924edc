/** The registry alone, on real disks. GRAPEVINE_SOAK=1 passes a million names, with the real limits. */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import * as assert from 'uvu/assert'
import { limits } from '../../node/base/limits.ts'
import type { TopicName } from '../../node/base/types.ts'
import { lower, Registries } from '../cluster/registry/registries.ts'
import { suite } from '../helper/suite.ts'

const test = suite('process')
const isSoak = process.env.GRAPEVINE_SOAK !== undefined
const names = isSoak ? 1_000_000 : 4_000
/** Two registries write the names after the first together, until both have forgotten some. Then one is away. */
const [first, together, step] = [2_000, isSoak ? 104_000 : 1_000, 100_000]
const [kept, deleted] = ['kept', 'deleted'] as [TopicName, TopicName]
const MiB = 2 ** 20

function heapBytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return process.memoryUsage().heapUsed
}

function bytesIn(folder: string): number {
  const tables = readdirSync(join(folder, 'state')).filter((name) => /\.(ldb|log)$/.test(name))
  return tables.reduce(
    (sum, name) => sum + (statSync(join(folder, 'state', name), { throwIfNoEntry: false })?.size ?? 0),
    0,
  )
}

test(
  `${names} short-lived names pass through the registry, and what was deleted stays deleted`,
  async ({ use, dir }) => {
    if (!isSoak) lower(use, { registryEndedMax: 1_500 })
    const folders = [dir(), dir()] as const
    const mesh = use(new Registries())
    const [a, b] = [await mesh.start(folders[0]), await mesh.start(folders[1])]
    const settle = () => mesh.pass(limits.registryEndedMsMin + 2 * limits.shuffleMs)
    mesh.connect(a, b)
    for (const queue of [kept, deleted]) await a.queues.set(queue, 'amqp', '{}')
    await mesh.churn(a, 'first', first)
    const heapBefore = heapBytes()

    await Promise.all([mesh.churn(a, 'of-a', together / 2), mesh.churn(b, 'of-b', together / 2)])
    await settle()
    await mesh.agree()
    assert.ok(b.registry.horizon.time > 0, 'both have forgotten the same entries')
    await mesh.stop(b)
    await a.topics.delete(deleted)
    for (let done = first + together; done < names; done += step) {
      await mesh.churn(a, `alone-${done}`, Math.min(step, names - done))
      if (isSoak) console.log(`${Math.min(names, done + step)} names, ${a.registry.counts.ended} ended entries`)
    }
    await settle()
    const heapAfter = heapBytes()
    assert.ok(heapAfter < heapBefore * 1.2, `the heap grew from ${heapBefore} to ${heapAfter} bytes`)
    assert.equal([...a.alerts, ...b.alerts], [])

    const back = await mesh.start(b)
    mesh.connect(back, a)
    await mesh.agree(3_600_000)
    await mesh.pass(limits.shuffleMs)
    const sentBefore = mesh.sentBytes
    await mesh.pass(6 * limits.shuffleMs)
    assert.ok(mesh.sentBytes - sentBefore < 5_000, 'only prints are sent')
    for (const { registry, queues } of [a, back]) {
      assert.equal(queues.names('amqp'), [kept])
      assert.ok(registry.counts.ended <= limits.registryEndedMax)
    }
    assert.match(back.alerts.join('\n'), /This peer was offline or was restored/)
    const diskBytes = Math.max(...folders.map(bytesIn))
    assert.ok(diskBytes < 150 * MiB, `${diskBytes} bytes on disk`)
    const [before, after, disk] = [heapBefore, heapAfter, diskBytes].map((bytes) => (bytes / MiB).toFixed(1))
    if (isSoak) console.log(`heap ${before} MiB after 2,000 names, ${after} MiB after all; ${disk} MiB on disk`)
  },
  { deadlineMs: isSoak ? 2_300_000 : 120_000 },
)

test.run()
