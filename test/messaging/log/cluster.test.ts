/** Random runs of replicas under all faults, judged from outside. `node test/messaging/log/run.ts 1 1000` makes more of them. */
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { runOnce } from './run.ts'

const test = suite('log')

async function judgeRuns(): Promise<void> {
  const wrong: string[] = []
  let records = 0
  for (let seed = 1; seed <= 60; seed++) {
    const cluster = await runOnce(seed)
    records += cluster.truth.length
    if (cluster.wrong.length > 0) wrong.push(`seed ${seed}: ${cluster.wrong[0]}`)
  }
  assert.equal(wrong, [])
  assert.ok(records > 2_000, `${records}`)
}

test('whatever fails, offsets keep their values, and what is confirmed stays', judgeRuns, { deadlineMs: 60_000 })

test.run()
