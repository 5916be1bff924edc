/** A data folder of release e58665c8 opens whole in this version. `write.ts` has written it. */
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { expected } from '../printed.ts'
import { withEveryFeature } from './uses.ts'

const test = suite('folder of e58665c8')

test(
  'at the second start, the clients of every protocol find what they found in the release',
  async ({ dir, use }) => {
    const data = join(dir(), 'data')
    execFileSync('tar', ['-xzf', join(import.meta.dirname, 'data.tar.gz'), '-C', join(data, '..')])
    // SQS and Kafka remove old messages by default, so the clock is set to an hour after the folder was written.
    const { now } = Date
    const shiftMs = statSync(data).mtimeMs + 3_600_000 - now()
    Date.now = () => now() + shiftMs
    use(() => Object.assign(Date, { now }))
    await (await peerOf(use, { data })).close()
    const lines = await withEveryFeature('read', join(import.meta.dirname, '../../..'), await peerOf(use, { data }))
    assert.equal([...lines, ''], expected('e58665c8/program.txt'))
  },
  { deadlineMs: 120_000 },
)

test.run()
