/** The options of `simulate()`: the date, the time limit, the signal, and what is refused. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { simulate } from '../../../sim/index.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('sim/story/options')

const minuteMs = 60_000
const messageOf = (simulation: Promise<unknown>) => simulation.then(() => 'it passed', String)

test('an invalid option is refused before the story runs', async ({ dir }) => {
  const file = join(dir(), 'file')
  writeFileSync(file, '')
  const invalid: [object, string][] = [
    [{ seeds: 3 }, '`seeds` is not known'],
    [{ peers: 0 }, 'at least one peer'],
    [{ peers: [] }, 'at least one peer'],
    [{ peers: [{ name: 'a' }, { name: 'a' }] }, 'another peer'],
    [{ peers: [{ data: '/x' }] }, 'has no effect'],
    [{ runs: 1.5 }, 'a whole number'],
    [{ runs: 2, seed: 'text' }, 'is a number'],
    [{ faults: true }, 'a list of kinds'],
    [{ faults: ['crash'] }, 'not a kind of fault: the kinds are partition,'],
    [{ faults: ['wipe'] }, 'destroys data'],
    [{ faults: [null] }, 'not a kind of fault'],
    [{ faults: [{ kind: 'kill', at: 0 }] }, 'write it like {"kind":"kill"'],
    [{ faults: ['kill', { kind: 'kill', at: 0, forMs: 1, peer: 'p0' }] }, 'not a kind of fault'],
    [{ start: 'tomorrow' }, 'takes a date'],
    [{ start: '2027-03-01T02:00' }, 'takes a date'],
    [{ start: new Date(Number.NaN) }, 'takes a date'],
    [{ limitMs: 0 }, 'above 0'],
    [{ network: { delay: 5 } }, '`network.delay` is not known'],
    [{ report: join(file, 'report.html') }, 'cannot be written'],
    [{ signal: true }, 'an AbortSignal'],
  ]
  for (const [options, words] of invalid) {
    const { code, message } = await refusal(simulate(options, async () => undefined))
    assert.is(code, 'InvalidOption')
    assert.match(message, words, message)
  }
})

test('a wait with a wrong argument is refused, and does not end at once', () =>
  simulate({ peers: 1 }, async (world) => {
    const sleeps = ['1h', undefined, Number.NaN, -5].map((ms) => () => world.sleep(ms))
    const others = [
      () => world.playFaults(5_000),
      () => world.until(() => true, 5_000),
      () => world.until(() => true, { withinMs: '5s' }),
      () => world.converged(5_000),
    ]
    for (const wait of [...sleeps, ...others]) assert.is((await refusal(wait())).code, 'InvalidOption', String(wait))
  }))

test('the start is a date, a text or a number', async () => {
  const ms = Date.UTC(2031, 4, 6)
  for (const start of [ms, new Date(ms), '2031-05-06', '2031-05-06T02:00:00+02:00'])
    assert.is(await simulate({ peers: 1, start }, async (world) => Date.now() - Math.floor(world.now)), ms)
})

test('long waits of the story move the default limit, and no given limit', async () => {
  const passedMs = await simulate({ peers: 1 }, async (world) => {
    await world.sleep(11 * minuteMs)
    await world.until(() => world.now > 23 * minuteMs, { withinMs: 13 * minuteMs })
    return world.now
  })
  assert.is(Math.floor(passedMs / minuteMs), 23)
  const fixed = simulate({ peers: 1, limitMs: minuteMs }, (world) => world.sleep(2 * minuteMs))
  assert.match(await messageOf(fixed), 'not ended within 60 virtual seconds')
})

test('a story that polls for ever fails, whatever its programs wait for', async () => {
  const polling = simulate({ peers: 1 }, async (world) => {
    world.peers[0].run(async () => {
      for (;;) await world.sleep(minuteMs)
    })
    for (;;) await world.sleep(1_000)
  })
  assert.match(await messageOf(polling), 'not ended within 600 virtual seconds')
})

test('a signal ends the run and the further seeds', async () => {
  const controller = new AbortController()
  let calls = 0
  const aborted = simulate({ peers: 1, runs: 5, signal: controller.signal }, async (world) => {
    calls++
    controller.abort(new Error('enough'))
    await world.playFaults()
  })
  assert.is(await messageOf(aborted), 'Error: enough')
  assert.is(calls, 1)
})

test('a rejection that nobody handles fails the run, also at its very end', async () => {
  const stray = simulate({ peers: 1 }, async () => void Promise.reject(new Error('stray')))
  assert.is(await messageOf(stray), 'Error: stray')
})

test.run()
