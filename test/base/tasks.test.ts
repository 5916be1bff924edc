import { setImmediate as turn } from 'node:timers/promises'
import * as assert from 'uvu/assert'
import { closedError, GrapevineError } from '../../node/base/errors.ts'
import { limits } from '../../node/base/limits.ts'
import { expecting, Tasks, withTasks } from '../../node/base/tasks.ts'
import { createPeer } from '../../node/index.ts'
import { handClock } from '../helper/clock.ts'
import { suite } from '../helper/suite.ts'

const test = suite('tasks')
const full = new GrapevineError('StorageFull', 'full', { path: '' })

function owner() {
  const [clock, failed] = [handClock(), []]
  return { clock, failed, tasks: new Tasks(clock, (name) => failed.push(name)) }
}

test('only unexpected errors are reported', async () => {
  const { tasks, failed } = owner()
  tasks.run('by code', Promise.reject(full), ['StorageFull'])
  tasks.run('by name', Promise.reject(new SyntaxError()), ['SyntaxError'])
  tasks.run('by test', Promise.reject(7), [(error) => error === 7])
  tasks.run('closed', Promise.reject(closedError()))
  tasks.run('other code', Promise.reject(full), ['StorageFailed'])
  tasks.run('no error object', Promise.reject(undefined))
  await turn()
  assert.equal(failed, ['other code', 'no error object'])
  assert.is(expecting('StorageFull')(full), undefined)
  assert.throws(() => expecting('ENOENT')(full), /full/)
})

test('closing cancels sleeping tasks, and waits for the others', async () => {
  const { tasks, clock, failed } = owner()
  const write = Promise.withResolvers()
  tasks.run('sleep', tasks.sleep(60_000))
  tasks.run('write', write.promise)
  const closing = tasks.close()
  assert.is(await Promise.race([closing, turn('waiting')]), 'waiting')
  write.resolve()
  assert.equal([await closing, failed, clock.timers], [[], [], 0])
  assert.is(await tasks.sleep(1).catch(({ code }) => code), 'PeerClosed')
})

test('closing names the tasks that are stuck, and still reports bugs', async () => {
  const { tasks, clock, failed } = owner()
  tasks.run('hang', new Promise(() => {}))
  const closing = tasks.close(async () => {
    tasks.run('cut short', Promise.reject(new Error('the stream was reset')))
    tasks.run('bug', Promise.reject(new TypeError()))
  })
  await turn()
  clock.pass(limits.tasksCloseMs)
  assert.equal([await closing, failed], [['hang'], ['bug']])
})

test('a peer reports a task that keeps failing once, and awaits its tasks when it closes', async ({ use }) => {
  const peer = use(await createPeer({ discover: false, logLevel: 'silent' }))
  const { tasks } = peer.broker.clock
  for (let round = 0; round < 50; round++) tasks.run('plant a fault', Promise.reject(new Error('planted')))
  await turn()
  const { troubles } = await peer.status()
  assert.equal(
    troubles.map(({ type, task, reason }) => [type, task, reason]),
    [['task-failed', 'plant a fault', 'Error: planted']],
  )
  let isDone = false
  const cleanUp = async () => {
    await turn()
    isDone = true
  }
  tasks.run('sleep', tasks.sleep(60_000).finally(cleanUp))
  await peer.close()
  assert.ok(isDone)
})

test('the error of a timer is reported instead of ending the process', () => {
  const [timers, failed] = [handClock(), []]
  const clock = withTasks(timers, (_, error) => failed.push(error))
  const fail = () => {
    throw full
  }
  clock.after(1, fail)
  clock.every(1, fail)
  timers.pass(2)
  assert.equal(failed, [full, full, full])
})

test.run()
