/** A release would misread the checksums of the state database, so it must refuse a directory of this release. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../helper/suite.ts'
import { releasedCheckout } from './checkout.ts'

const test = suite('released')
const root = join(import.meta.dirname, '../..')
const publish =
  'for (const n of [1, 2, 3, 4]) await Promise.all(topics.map((topic) => topic.publish(n, { confirm: 0 })))'
const count = 'console.log(String((await peer.topics()).reduce((sum, { records }) => sum + records, 0)))'

function run(checkout: string, data: string, ...steps: string[]): string {
  const program = `
    const { createPeer } = await import(${JSON.stringify(join(checkout, 'node/index.ts'))})
    const peer = await createPeer({ data: ${JSON.stringify(data)}, discover: false })
    const topics = Array.from({ length: 50 }, (_, at) => peer.topic('t' + at))
    ${steps.join(';')}
    await peer.close()`
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    encoding: 'utf8',
  })
  return stdout.trim() || stderr
}

for (const commit of ['a641435', '98695bed', '56184942', 'e58665c8'] as const) {
  const release = releasedCheckout(commit)
  if ('missing' in release) {
    test.skip(`${commit} and the format`, release.missing)
    continue
  }
  test(
    `${commit} refuses its directory after an upgrade, and leaves it whole`,
    ({ dir }) => {
      const data = dir()
      assert.is(run(release.path, data, publish, count), '200')
      run(root, data, publish, "process.kill(process.pid, 'SIGKILL')")
      assert.match(run(release.path, data, count), 'FolderTooNew')
      assert.is(run(root, data, publish, count), '600')
      assert.match(run(release.path, data, count), 'FolderTooNew')
    },
    { deadlineMs: 120_000 },
  )
}

test.run()
