/** Compares with the verdicts of Apache Avro 1.11.4, which `main.ts --record` has saved. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { digestOf, pairsOf, verdictsOf } from './pairs.ts'

const test = suite('differential')

test("2,000 generated pairs of Avro schemas get the verdicts of Apache Avro's Java library", () => {
  const { seed, digest, verdicts } = JSON.parse(readFileSync(join(import.meta.dirname, 'recorded.json'), 'utf8'))
  const pairs = pairsOf(seed, 2_000)
  assert.is(digestOf(pairs), digest, 'the generator has changed: record the verdicts again')
  const theirs = verdicts.split(' ')
  assert.equal(
    pairs.filter((pair, at) => theirs[at] !== verdictsOf(pair)),
    [],
  )
})

test.run()
