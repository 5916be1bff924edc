import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { misordered } from './linear.ts'

const test = suite('log')
const appends = (...times: [beganAt: number, endedAt: number][]) =>
  times.map(([beganAt, endedAt], offset) => ({ beganAt, endedAt, offset }))

test('appends that overlap may have any order', () => {
  assert.is(misordered(appends([0, 10], [5, 6], [3, 20], [19, Number.POSITIVE_INFINITY], [1, 30])), undefined)
})

test('an append that ended before another began must have the lower offset', () => {
  const [late, early] = appends([50, 60], [10, 49])
  assert.equal(misordered(appends([50, 60], [10, 49])), [late, early])
  const all = appends([0, 100], [70, 80], [60, 90], [10, 69])
  assert.equal(misordered(all), [all[1], all[3]])
})

test.run()
