/** A peer that is told to stop closes in order, whatever hangs. `test/sim/deadlines.test.ts` checks how soon. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { isError } from '../../node/index.ts'
import { Neighbourhood, type PeerProcess } from '../helper/process.ts'
import { suite } from '../helper/suite.ts'
import { until } from '../helper/until.ts'

const test = suite('process')
const slow = { deadlineMs: 240_000 }

/** Stops the peer in order: the next start finds nothing to recover. */
async function stopInOrder(peer: PeerProcess, here: Neighbourhood): Promise<void> {
  assert.is(await peer.stop(), 0, peer.errors())
  assert.not.ok(existsSync(join(peer.data, 'peer.json')))
  const again = await here.up(peer.name)
  assert.equal((await again.status()).troubles, [])
  await again.kill()
}

test(
  'a peer with a publish that nobody confirms stops in order, and tells the publisher that the record stays on its way',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('peer', ['--no-discovery'])
    const told = peer.client
      .topic('orders')
      .publish(1, { confirm: 1, timeoutMs: 120_000 })
      .catch((error) => error)
    await until(async () => (await peer.client.topics())[0]?.records === 1, 20_000)
    await stopInOrder(peer, here)
    const error = await told
    assert.ok(isError(error, 'PeerClosed'), String(error))
    assert.match(error.message, 'stays on its way')
  },
  slow,
)

test(
  'a peer stops in order also where friends hang, consumers settle nothing and a handler never ends',
  async (tools) => {
    const here = new Neighbourhood(tools)
    const peer = await here.up('peer')
    const friend = await here.up('friend')
    await until(async () => (await peer.client.friends()).length === 1, 20_000)
    const { client } = peer
    const orders = client.topic<number>('orders')
    const work = orders.group('work', { from: 'earliest' }).consume()[Symbol.asyncIterator]()
    const named = orders.subscribe({ name: 'billing', from: 'earliest' })[Symbol.asyncIterator]()
    const responder = client.topic('prices').respond(() => new Promise(() => undefined))
    responder.ended.catch(() => undefined)
    const jobs = client.queue('jobs')
    await jobs.send(1)
    await orders.publish(1)
    for (const one of [work.next(), named.next(), jobs.receive({ waitMs: 20_000 })]) await one
    const asking = friend.client.request('prices', 1, { timeoutMs: 60_000 }).catch(() => undefined)
    const waiting = client
      .queue('none')
      .receive({ waitMs: 60_000 })
      .catch(() => undefined)
    await new Promise((resolve) => setTimeout(resolve, 2_000))
    process.kill(friend.pid, 'SIGSTOP')
    const lost = orders.publish(2, { confirm: 1, timeoutMs: 120_000 }).catch((error) => error)
    await new Promise((resolve) => setTimeout(resolve, 500))
    await stopInOrder(peer, here)
    assert.ok(isError(await lost, 'PeerClosed'))
    await friend.kill()
    await Promise.all([asking, waiting])
  },
  slow,
)

test.run()
