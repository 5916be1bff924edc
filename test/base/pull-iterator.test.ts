import { getEventListeners } from 'node:events'
import * as assert from 'uvu/assert'
import { PullIterator } from '../../node/base/pull-iterator.ts'
import { suite } from '../helper/suite.ts'

const test = suite('pull iterator')

class Numbers extends PullIterator<number> {
  ready: (number | Error)[] = []
  ends: unknown[] = []

  constructor(signal?: AbortSignal) {
    super()
    this.endOn(signal)
  }

  take() {
    const next = this.ready.shift()
    if (next instanceof Error) throw next
    return next
  }

  onEnd(error: unknown) {
    this.ends.push(error)
  }
}

const ask = (numbers: Numbers, calls: number) =>
  Promise.all(
    Array.from({ length: calls }, () => numbers.next().then(({ done, value }) => (done ? 'done' : value), String)),
  )

test('concurrent calls are answered in order, and nothing is taken without a call', async () => {
  const numbers = new Numbers()
  const early = ask(numbers, 2)
  numbers.ready.push(0, 1, 2, 3, 4)
  assert.is(numbers.nextReady(), undefined)
  assert.equal([await ask(numbers, 1), await early], [[2], [0, 1]])
  assert.is(numbers.nextReady(), 3)
  numbers.serve()
  assert.equal(numbers.ready, [4])
})

test('return ends the waiting and the later calls, and leaves the values in the source', async () => {
  const { signal } = new AbortController()
  const numbers = new Numbers(signal)
  const waiting = ask(numbers, 2)
  numbers.ready.push(1)
  assert.equal(await numbers.return(), { done: true, value: undefined })
  numbers.fail(new Error('late'))
  assert.equal([await waiting, await ask(numbers, 1)], [['done', 'done'], ['done']])
  assert.equal([numbers.ready, numbers.ends, getEventListeners(signal, 'abort')], [[1], [undefined], []])
})

test('an abort ends the iteration, also before it begins', async () => {
  const stop = new AbortController()
  const numbers = new Numbers(stop.signal)
  const waiting = ask(numbers, 2)
  stop.abort()
  const late = new Numbers(stop.signal)
  assert.equal([await waiting, await ask(late, 1)], [['done', 'done'], ['done']])
  assert.equal([numbers.ends, late.ends, getEventListeners(stop.signal, 'abort')], [[undefined], [undefined], []])
})

test('a failure reaches one call, whether that call waits or comes later', async () => {
  const [busy, idle, error] = [new Numbers(), new Numbers(), new Error('gone')]
  const waiting = ask(busy, 2)
  for (const each of [busy, idle]) each.fail(error)
  assert.equal(await waiting, ['Error: gone', 'done'])
  assert.equal(await ask(idle, 2), ['Error: gone', 'done'])
  assert.equal(idle.ends, [error])
})

test('an error of the source fails one call, and does not reach the code that serves', async () => {
  const numbers = new Numbers()
  const waiting = ask(numbers, 2)
  numbers.ready.push(new Error('a'), 1, new Error('b'), 2)
  numbers.serve()
  assert.equal([...(await waiting), ...(await ask(numbers, 2))], ['Error: a', 1, 'Error: b', 2])
})

test.run()
