import { stat } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { systemClock, turnBetweenWrites } from '../../../node/network/host/system.ts'
import { suite, type TestTools } from '../../helper/suite.ts'

const test = suite('host')

/** From here on time passes only by what it returns: a busy machine may keep this process waiting at any point. */
function holdTime(use: TestTools['use']): (ms: number) => void {
  const { now } = performance
  let time = performance.now()
  use(() => Object.assign(performance, { now }))
  Object.assign(performance, { now: () => time })
  return (ms) => {
    time += ms
  }
}

/** Works for so long without leaving its turn by itself, and pauses where it is told to. Returns how often it was. */
async function work(ms: number): Promise<number> {
  let pauses = 0
  for (const end = performance.now() + ms; performance.now() < end; ) {
    const pause = systemClock.breathe()
    if (pause === undefined) continue
    pauses++
    await pause
  }
  return pauses
}

test('short work is not interrupted', async ({ use }) => {
  await sleep(1)
  const pass = holdTime(use)
  for (let i = 0; i < 3; i++) {
    assert.is(systemClock.breathe(), undefined)
    pass(1)
  }
})

test('long work lets timers have their turn', async () => {
  await sleep(1)
  let [ticks, done] = [0, false]
  const timer = setInterval(() => {
    if (!done) ticks++
  }, 20)
  const pauses = await work(300)
  done = true
  clearInterval(timer)
  assert.ok(pauses >= 3 && ticks >= 3, `${pauses} pauses, ${ticks} ticks`)
})

test('what was to be done before now is done at once, without a word on the terminal', async () => {
  const warnings: Error[] = []
  const onWarning = (warning: Error) => void warnings.push(warning)
  process.on('warning', onWarning)
  await new Promise<void>((resolve) => systemClock.after(-5, resolve))
  await sleep(1)
  process.off('warning', onWarning)
  assert.equal(warnings, [])
})

test('what is to be done in a month, or never, is not done now', async () => {
  let done = 0
  const timers = [30 * 86_400_000, Number.POSITIVE_INFINITY].map((ms) => systemClock.after(ms, () => done++))
  await sleep(20)
  for (const timer of timers) timer.cancel()
  assert.is(done, 0)
})

test('what is to be done after no time waits for what can go on, not for a timer, and can be called off', async () => {
  const done: string[] = []
  // From where the loop goes on to what is immediate, and to timers only then.
  await stat(import.meta.filename)
  setTimeout(() => done.push('timer'), 1)
  systemClock.after(0, () => done.push('never')).cancel()
  systemClock.after(0, () => done.push('turn'))
  for (let i = 0; i < 10; i++) await null
  done.push('going on')
  await sleep(40)
  assert.equal(done, ['going on', 'turn', 'timer'])
})

test('a disk in memory takes a turn for what is written in a row, and no time for what comes alone', async ({
  use,
}) => {
  const pass = holdTime(use)
  const sync = turnBetweenWrites()
  const takesTurn = async (): Promise<boolean> => {
    let turned = false
    const turn = setImmediate(() => {
      turned = true
    })
    await sync()
    clearImmediate(turn)
    return turned
  }
  assert.not(await takesTurn())
  assert.ok(await takesTurn())
  pass(20)
  assert.not(await takesTurn())
})

test.run()
