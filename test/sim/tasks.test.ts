import * as assert from 'uvu/assert'
import type { Tasks } from '../../node/base/tasks.ts'
import { World } from '../../sim/world/world.ts'
import { suite } from '../helper/suite.ts'

const test = suite('sim')

/** Resolves with the error that ends a world whose only peer runs `act` and then stops. */
function failureOf(act: (tasks: Tasks) => void): Promise<string | undefined> {
  const running = new World({ seed: 1 }).run(async (world) => {
    const host = world.addPeer()
    const peer = await host.start()
    act(peer.broker.clock.tasks)
    await world.sleep(10)
    await host.stop()
    return undefined
  })
  return running.catch(String)
}

test('an unexpected error of a background task fails the simulation, and an expected error does not', async () => {
  const fail = () => Promise.reject(new SyntaxError('planted'))
  assert.match(await failureOf((tasks) => tasks.run('parse', fail())), /p0 could not parse: .*planted\n +at /)
  assert.is(await failureOf((tasks) => tasks.run('parse', fail(), ['SyntaxError'])), undefined)
})

test('a task that outlasts its peer fails the simulation', async () => {
  assert.match(await failureOf((tasks) => tasks.run('hang', new Promise(() => {}))), 'p0 closed with stuck tasks: hang')
})

test.run()
