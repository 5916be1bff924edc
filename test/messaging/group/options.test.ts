/** Groups and queues take options as they are meant, or refuse them by name. */
import * as assert from 'uvu/assert'
import { isError } from '../../../node/base/errors.ts'
import { type SimulatedPeer, simulate } from '../../../sim/index.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('group')

async function optionOf(act: () => unknown): Promise<string> {
  try {
    await act()
  } catch (error) {
    return isError(error, 'InvalidOption') ? error.data.option : String(error)
  }
  return 'taken'
}

test('an invalid name and an unknown option are refused by name', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const jobs = a.topic('jobs')
    const group = jobs.group('work')
    for (const name of [null, undefined, 7n, new Map(), ['work']])
      assert.is(await optionOf(() => jobs.group(name as never)), 'name', String(name))
    for (const name of ['leaseMs', 'maxReceives', 'deadLetter', 'type', 'from'])
      for (const given of [7n, { of: 7n }, null])
        assert.is(await optionOf(() => jobs.group('work', { [name]: given })), name, `${name} ${String(given)}`)
    assert.is(await optionOf(() => group.consume({ concurency: 2 } as never)), 'concurency')
    assert.is(await optionOf(() => group.consume({ signal: {} } as never)), 'signal')
    assert.is(await optionOf(() => group.consume(new Map() as never)), 'options')
  }))

test('a delay that is given in the wrong way does not requeue the record at once', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const queue = a.queue<number>('jobs')
    await queue.send(1)
    const [record] = await queue.receive()
    const nack = (given: unknown) => optionOf(() => record?.nack(given as never))
    assert.is(await nack(5_000), 'options')
    assert.is(await nack(null), 'options')
    assert.is(await nack({ delay: 5_000 }), 'delay')
    assert.is(await nack({ delayMs: 7n }), 'delayMs')
    assert.is(await nack({ delayMs: -1 }), 'delayMs')
    assert.is(await optionOf(() => record?.extend(7n as never)), 'ms')
    assert.equal(await queue.receive(), [], 'it is still out')
    assert.is(await nack({ delayMs: undefined }), 'taken')
    assert.is((await queue.receive()).length, 1)
  }))

test('a seek goes to the time that was asked for, even if the Date changes afterwards', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers as [SimulatedPeer]
    const jobs = a.topic<number>('jobs')
    await jobs.publish(1)
    await world.sleep(5_000)
    const since = new Date((await a.status()).since + 3_000)
    await jobs.publish(2)
    const group = jobs.group('work', { from: 'latest' })
    const moved = group.seek(since)
    since.setTime(0)
    await moved
    assert.is((await group.status()).lag, 1)
  }))

test('a look at the mesh refuses wrong options by name', () =>
  simulate({ peers: 1 }, async (world) => {
    const [a] = world.peers
    const id = `${'0'.repeat(32)}/7`
    for (const ask of [(given: never) => a.mesh(given), (given: never) => a.why(id, given)]) {
      assert.is(await optionOf(() => ask(null as never)), 'options')
      assert.is(await optionOf(() => ask({ timeout: 5 } as never)), 'timeout')
      assert.is(await optionOf(() => ask({ timeoutMs: -1 } as never)), 'timeoutMs')
      assert.is(await optionOf(() => ask({ timeoutMs: 5 } as never)), 'taken')
    }
  }))

test('anything that a handler throws can be passed to isError', () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  assert.is(isError(proxy), false)
  assert.is(isError(proxy, 'PeerClosed'), false)
})

test.run()
