/** Plans in which Grapevine breaks a promise. When a fault is fixed, move its plan to the regressions. */
import { readFileSync } from 'node:fs'
import * as assert from 'uvu/assert'
import { suite } from '../helper/suite.ts'
import { passing, patient } from './seeds.ts'

const test = suite('sim')
const saved = JSON.parse(readFileSync(new URL('../../sim/known-faults.json', import.meta.url), 'utf8'))

for (const { story, promise, violations, plan } of saved)
  test(
    `known fault: ${story}`,
    async () => {
      const found = (await passing(plan)).knownFaults.filter((fault) => fault.promise === promise)
      for (const violation of violations) assert.match(found.map(({ text }) => text).join('\n'), violation)
    },
    patient,
  )

test.run()
