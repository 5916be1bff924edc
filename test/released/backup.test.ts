/** A log of an earlier release has signed batches, and then batches with checksums. A backup keeps both. */
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { createBackup, restoreBackup } from '../../node/index.ts'
import { peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'
import { mesh } from './72fd9ca6/scene.ts'

const test = suite('backups of released logs')

const releases = [
  ['98695bed/data', 'data', {}],
  ['56184942/data', 'data', {}],
  ['e58665c8/data', 'data', {}],
  ['72fd9ca6/one', 'cluster/peer-0', { mesh }],
]

/** Appends a record to each partition that takes it, and returns all records up to that one. */
async function appendAndRead(peer, text) {
  const found = {}
  for (const { name, partitions } of await peer.logs()) {
    const log = peer.log(name, { codec: 'bytes' })
    if ((await log.settings()).terminated) continue
    for (let partition = 0; partition < partitions; partition++) {
      const last = await log.append(Buffer.from(JSON.stringify(text)), { partition })
      const lines = []
      for await (const { offset, key, value } of log.read({ from: 'earliest', partition })) {
        lines.push(`${offset} ${key} ${value && Buffer.from(value).toString('hex')}`)
        if (offset === last.offset) break
      }
      found[`${name} ${partition}`] = lines
    }
  }
  return found
}

for (const [archive, folder, options] of releases)
  test(
    `the logs of ${archive} go on, also after a backup and a restore`,
    async ({ dir, use }) => {
      const root = dir()
      execFileSync('tar', ['-xzf', join(import.meta.dirname, `${archive}.tar.gz`), '-C', root])
      const data = join(root, folder)
      // Retention must not remove the records, so the clock is set to the time of the archive.
      const { now } = Date
      const shiftMs = statSync(data).mtimeMs + 60_000 - now()
      Date.now = () => now() + shiftMs
      use(() => Object.assign(Date, { now }))

      const upgraded = await peerOf(use, { ...options, data })
      const before = await appendAndRead(upgraded, 'upgraded')
      assert.ok(Object.values(before).some((lines) => lines.length > 1))
      const file = join(dir(), 'peer.tgz')
      await createBackup({ peer: upgraded, file })
      await upgraded.close()

      const restored = dir()
      await restoreBackup({ file, data: restored })
      const back = await peerOf(use, { ...options, data: restored })
      await Promise.all((await back.logs()).map(({ name }) => back.log(name).recover()))
      const after = await appendAndRead(back, 'restored')
      assert.equal(Object.fromEntries(Object.entries(after).map(([name, lines]) => [name, lines.slice(0, -1)])), before)
    },
    { deadlineMs: 120_000 },
  )

test.run()
