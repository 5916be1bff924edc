/** Processes of chaos runs and tests. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { Neighbourhood } from '../../sim/real/chaos/neighbourhood.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('neighbourhood')

test('a killed process has ended even if something keeps its pipes open', async ({ use, dir }) => {
  const script = join(dir(), 'main.js')
  writeFileSync(
    script,
    `const { pid } = require('node:child_process').spawn('sleep', ['60'], { stdio: 'inherit', detached: true })
    console.log(pid)
    setInterval(() => {}, 1000)`,
  )
  const running = new Neighbourhood({ use, dir }, script).start([])
  await until(() => running.output().includes('\n'))
  const heir = Number(running.output())
  use(() => process.kill(heir, 'SIGKILL'))
  await running.kill()
  const { code, stdout } = await running.ended
  assert.is(code, 'SIGKILL')
  assert.is(Number(stdout), heir)
})

test.run()
