import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import type { Compared, ComparedRatio } from '../../sim/bench/compare.ts'
import { pageOf } from '../../sim/bench/page.ts'
import {
  changesOf,
  changeText,
  isAlike,
  readSavedResults,
  renewResult,
  type SavedResult,
  savedResult,
  savedResultOf,
  saveResults,
} from '../../sim/bench/saved-results.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')

const ratio = (median: number, rest: Partial<ComparedRatio> = {}): ComparedRatio => ({
  of: 'grapevine',
  figure: '',
  to: 'nats',
  toFigure: '',
  better: 'more',
  median,
  low: median,
  high: median,
  rounds: 7,
  ...rest,
})
const compared = (name: string, ratios: ComparedRatio[]): Compared => ({
  name,
  title: `<${name}>`,
  figures: [{ name: '', unit: '/s', better: 'more' }],
  rows: [
    {
      system: 'grapevine',
      version: '1.0.0',
      client: 'createPeer()',
      durability: 'none',
      figures: { '': [10, null, 1_000] },
      medians: { '': 505 },
      beside: 'a & b',
    },
  ],
  ratios,
  skipped: [{ system: 'nats', why: 'its server is not installed here' }],
})

test('a ratio has fallen when it is less than three quarters of what it was', () => {
  const table: [before: number, now: number, better: 'more' | 'less', hasFallen: boolean][] = [
    [2, 2, 'more', false],
    [2, 1.51, 'more', false],
    [2, 1.49, 'more', true],
    [2, 4, 'more', false],
    // Lower times are better.
    [1.5, 1.9, 'less', false],
    [1.5, 2.1, 'less', true],
    [1.5, 0.5, 'less', false],
  ]
  for (const [before, now, better, hasFallen] of table) {
    const [change] = changesOf(compared('one', [ratio(before, { better })]), compared('one', [ratio(now, { better })]))
    assert.is(change?.hasFallen, hasFallen, `${before} to ${now}, ${better}`)
    if (change) assert.is(changeText(change).endsWith('FALLEN'), hasFallen)
  }
})

test('a ratio has not fallen as long as the intervals meet', () => {
  const now = [ratio(1, { low: 0.5, high: 1.9 })]
  const [wide, narrow] = [[ratio(2, { low: 1.8, high: 2.2 })], [ratio(2, { low: 1.95, high: 2.05 })]]
  assert.is(changesOf(compared('one', wide), compared('one', now))[0]?.hasFallen, false)
  assert.is(changesOf(compared('one', narrow), compared('one', now))[0]?.hasFallen, true)
})

test('machines are alike where processor, cores and major version of Node are the same, and the other system as fast', () => {
  const atPace = (pace: number): Compared => {
    const one = compared('one', [ratio(1)])
    return { ...one, rows: one.rows.concat({ ...one.rows[0], system: 'nats', medians: { '': pace } } as Row) }
  }
  const here = savedResult(atPace(100))
  const on = (machine: object) => ({ ...here, machine: { ...here.machine, ...machine } })
  assert.ok(isAlike(here, on({ memoryGiB: 1, system: 'other' })))
  for (const other of [{ cpu: 'other' }, { cores: here.machine.cores + 1 }, { node: '1.0.0' }])
    assert.not.ok(isAlike(here, on(other)))
  for (const [pace, expected] of [
    [70, true],
    [145, true],
    [60, false],
    [155, false],
  ] as const)
    assert.is(isAlike(here, savedResult(atPace(pace))), expected, `${pace}`)
})

test('only ratios of the same figures of the same systems are compared', () => {
  const before = compared('one', [ratio(2, { to: 'redis' }), ratio(3, { figure: 'half within' })])
  assert.equal(changesOf(before, compared('one', [ratio(1)])), [])
})

test('what is measured anew takes the place of what was kept, and the rest stays', ({ dir }) => {
  const path = join(dir(), 'kept.json')
  const medians = (all: readonly SavedResult[]) => all.map(({ name, ratios }) => `${name} ${ratios[0]?.median}`)
  saveResults(path, 'full', [savedResult(compared('b', [ratio(1)])), savedResult(compared('a', [ratio(2)]))])
  saveResults(path, 'quick', [savedResult(compared('a', [ratio(5)]))])
  saveResults(path, 'full', [savedResult(compared('b', [ratio(3)]))])
  assert.equal(medians(readSavedResults(path, 'full')), ['a 2', 'b 3'])
  assert.equal(medians(readSavedResults(path, 'quick')), ['a 5'])
})

test('the results for the manual are renewed one section at a time', ({ dir }) => {
  const path = join(dir(), 'kept.json')
  const keep = (name, commit) => {
    renewResult(path, { ...savedResult(compared(name, [])), commit })
    return readSavedResults(path, 'full').map((result) => `${result.name} ${result.commit}`)
  }
  saveResults(path, 'quick', [savedResult(compared('a', []))])
  keep('a', 'old')
  assert.equal(keep('b', 'old'), ['a old', 'b old'])
  assert.equal(keep('a', 'new'), ['b old', 'a new'])
  assert.is(readSavedResults(path, 'quick').length, 1)
})

test('a file of something else is neither read as results nor written to', ({ dir }) => {
  const path = join(dir(), 'package.json')
  for (const text of ['{"name":"one"}', '[]', 'null']) {
    writeFileSync(path, text)
    assert.throws(() => readSavedResults(path, 'full'), 'no results')
    assert.throws(() => saveResults(path, 'full', []), 'no results')
    assert.is(readFileSync(path, 'utf8'), text)
  }
})

test('what was left out this time stays as it was, with the time it is from', ({ dir }) => {
  const path = join(dir(), 'kept.json')
  const both = compared('a', [ratio(2), ratio(3, { to: 'redis' })])
  const rowOf = (system: string) => ({ ...both.rows[0], system }) as Compared['rows'][number]
  saveResults(path, 'full', [
    { ...savedResult({ ...both, rows: ['grapevine', 'nats', 'redis'].map(rowOf) }), at: 'before' },
  ])
  for (let i = 0; i < 2; i++)
    saveResults(path, 'full', [savedResult({ ...compared('a', [ratio(4)]), rows: ['grapevine', 'nats'].map(rowOf) })])
  const [now] = readSavedResults(path, 'full')
  assert.equal(
    now?.rows.map(({ system, at }) => [system, at]),
    [
      ['grapevine', undefined],
      ['nats', undefined],
      ['redis', 'before'],
    ],
  )
  assert.equal(
    now?.ratios.map(({ median, at }) => [median, at]),
    [
      [4, undefined],
      [3, 'before'],
    ],
  )
})

test('each kind of machine has results of its own, and what has none is compared with those of another', ({ dir }) => {
  const path = join(dir(), 'kept.json')
  const here = savedResult(compared('a', [ratio(1)]))
  const there = { ...here, ratios: [ratio(2)], machine: { ...here.machine, cpu: 'other' } }
  saveResults(path, 'full', [there])
  assert.is(savedResultOf(readSavedResults(path, 'full'), here)?.ratios[0]?.median, 2)
  saveResults(path, 'full', [here])
  const both = readSavedResults(path, 'full')
  assert.is(both.length, 2)
  assert.is(savedResultOf(both, here)?.ratios[0]?.median, 1)
  assert.is(savedResultOf(both, there)?.ratios[0]?.median, 2)
  assert.is(savedResultOf(both, { ...here, name: 'b' }), undefined)
})

test('the page stands alone, and shows text as text', () => {
  const page = pageOf([savedResult(compared('one', [ratio(2, { aim: 1.5, met: true })]))])
  for (const text of ['&lt;one&gt;', 'a &amp; b', 'class="met"', 'logarithmic', 'nats is left out'])
    assert.match(page, text)
  assert.not.match(page, /<one>|src=|href=|NaN/)
})

test.run()
