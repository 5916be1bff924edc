/**
 * What topics cost while nobody uses them: `node test/process/unused-topics.ts [COUNT=10000]`. Three peers have ten topics,
 * then COUNT topics, then one topic with a record of each of COUNT publishers that are gone.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TopicName } from '../../node/base/types.ts'
import { encodeRecords } from '../../node/base/wire/body.ts'
import { signingKeyOf } from '../../node/base/wire/key.ts'
import { systemClock, turnBetweenWrites } from '../../node/network/host/system.ts'
import { FeedWriter } from '../../node/storage/feed/writer.ts'
import { systemDisk } from '../../node/storage/store/disk.ts'
import { openState } from '../../node/storage/store/state.ts'
import { openStore } from '../../node/storage/store/store.ts'
import { idleOf, printIdle } from '../../sim/bench/idle-use.ts'
import { Mesh } from '../../sim/bench/mesh/mesh.ts'

const settleMs = 150_000
/** A peer collects garbage once in a minute or two, for a third of a second. */
const measureMs = 60_000
const count = Number(process.argv[2] ?? 10_000)

/** It need not survive a power cut. */
const quick = { everyMs: 1_000, clock: systemClock, turn: turnBetweenWrites() }

/** Makes a data folder with one record of each publisher in each topic. */
async function fill(data: string, topics: number, publishers: number): Promise<void> {
  const ports = { clock: systemClock, disk: systemDisk(data, quick), openState: () => openState(data) }
  const store = await openStore(ports, { data })
  const time = Date.now()
  for (let topic = 0; topic < topics; topic++) {
    const name = `idle.${topic}` as TopicName
    const log = await store.open(name)
    const batches = Array.from({ length: publishers }, (_, publisher) => {
      const seed = Buffer.alloc(32)
      seed.writeUInt32BE(publisher)
      const writer = new FeedWriter(signingKeyOf(seed), name, time, Buffer.alloc(8))
      return writer.seal(encodeRecords([{ value: Buffer.from('0') }], time), 1, { time, tick: 0 })
    })
    await log.append(batches)
  }
  await store.close()
}

async function measure(what: string, topics: number, publishers: number): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-topics-'))
  try {
    await fill(folder, topics, publishers)
    await using mesh = await Mesh.start({ peers: 3, data: folder })
    await sleep(settleMs)
    printIdle(what, await idleOf(mesh, measureMs))
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

await measure('10 topics', 10, 1)
await measure(`${count} topics`, count, 1)
await measure(`${count} publishers`, 1, count)
