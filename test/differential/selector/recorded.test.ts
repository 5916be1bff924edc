/** Compares with the results of ActiveMQ 6.1.7, which `main.ts --record` has saved. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { casesOf, digestOf, resultsOf } from './cases.ts'

const test = suite('differential')

test('2,000 generated selectors select the messages that ActiveMQ selects', () => {
  const { seed, digest, results } = JSON.parse(readFileSync(join(import.meta.dirname, 'recorded.json'), 'utf8'))
  const all = casesOf(seed, 2_000)
  assert.is(digestOf(all), digest, 'the generator has changed: record the results again')
  const [theirs, ours] = [results.split(' '), resultsOf(all)]
  assert.equal(
    all.cases.filter((_, at) => theirs[at] !== ours[at]),
    [],
  )
})

test.run()
