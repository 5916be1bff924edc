/** A release would lose the records that only the journal has synced, so it must refuse a folder with a journal. */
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

for (const commit of ['a641435', '98695bed', '56184942'] as const) {
  const release = releasedCheckout(commit)
  if ('missing' in release) {
    test.skip(`${commit} and the journal`, release.missing)
    continue
  }
  test(
    `${commit} refuses the folder of a killed peer with a journal, and opens it after an orderly stop`,
    ({ dir }) => {
      const data = dir()
      run(root, data, publish, "process.kill(process.pid, 'SIGKILL')")
      assert.match(run(release.path, data, count), 'FolderTooNew')
      assert.is(run(root, data, publish, count), '400')
      assert.is(run(release.path, data, count), '400')
    },
    { deadlineMs: 120_000 },
  )
}

test.run()
