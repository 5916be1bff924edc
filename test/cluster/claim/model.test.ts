import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { explore, mistakes, scenarios } from './model.ts'

const test = suite('claim')
const limits = { deadlineMs: 120_000 }

for (const [name, scenario] of Object.entries(scenarios))
  test(
    `no run of the model has two winners: ${name}`,
    () => {
      const { broken, ends } = explore(scenario)
      assert.is(broken, undefined)
      assert.ok(ends > 0, 'some run has a winner')
    },
    limits,
  )

for (const [mistake, scenario] of Object.entries(mistakes))
  test(
    `the model finds the mistake ${mistake}`,
    () => assert.match(explore(scenarios[scenario], mistake).broken ?? '', /^two/),
    limits,
  )

test.run()
