/** A confirmed declaration lasts, although its steps overlap. */

import * as assert from 'uvu/assert'
import { Claims } from '../../../node/cluster/claim/claims.ts'
import { openAmqp } from '../../../node/streams.ts'
import { AmqpClient } from '../../../sim/workload/gateway/amqp-client.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { random } from '../simulated.ts'

const test = suite('declaring queues')

async function connect(host) {
  const { listener } = await on(host, (peer) => openAmqp({ peer }))
  return on(host, () => AmqpClient.connect((stream) => listener.accept(stream), random))
}

async function declare(host, ...queues) {
  const client = await connect(host)
  for (const queue of queues)
    await on(host, () => client.call('queue.declare', { queue, durable: true, arguments: { 'x-max-length': 7 } }))
}

async function assertWorks(host, name) {
  const listed = (await on(host, (peer) => peer.queues())).find((each) => each.name === name)
  assert.is(listed?.settings.maxLength, 7)
  await on(host, (peer) => peer.queue(name).send('job'))
  const [record] = await on(host, (peer) => peer.queue(name).receive({ waitMs: 20_000 }))
  assert.is(record.value, 'job')
}

for (const seed of [1, 2, 3, 4, 5]) {
  test(`a single peer that loses power at the confirmation has the queue, seed ${seed}`, () =>
    withMesh(
      1,
      async ({ hosts: [host] }) => {
        await declare(host, 'jobs')
        host.crash('power')
        await host.start()
        await assertWorks(host, 'jobs')
      },
      { seed },
    ))

  test(`two of three peers serve the queue of a peer that has died at the confirmation, seed ${seed}`, () =>
    withMesh(
      3,
      async ({ hosts: [host, other], world }) => {
        await declare(host, 'first', 'jobs')
        host.crash('power')
        await world.sleep(10_000)
        await assertWorks(other, 'jobs')
      },
      { seed },
    ))
}

for (const gapMs of [0, 2, 5, 10, 20])
  test(`of conflicting declarations through three peers, ${gapMs} ms apart, only one is confirmed`, () =>
    withMesh(3, async ({ hosts, world }) => {
      await declare(hosts[0], 'first')
      const clients = await Promise.all(hosts.map(connect))
      const outcomes = await Promise.all(
        hosts.map(async (host, at) => {
          await world.sleep(at * gapMs)
          const fields = { queue: 'jobs', durable: true, arguments: { 'x-max-length': at + 1 } }
          return on(host, () => clients[at].call('queue.declare', fields)).then(() => 'ok', String)
        }),
      )
      assert.is(outcomes.filter((each) => each.includes('inequivalent')).length, 2, outcomes.join())
      for (const host of hosts)
        assert.is((await on(host, (peer) => peer.queue('jobs').stats())).settings.maxLength, outcomes.indexOf('ok') + 1)
    }))

test('a declaration takes over a queue whose creator has stored no settings', () =>
  withMesh(3, async ({ hosts: [host, other] }) => {
    await on(host, (peer) => peer.broker.createDeclared('jobs', { declaredBy: 'amqp' }, async () => {}))
    await declare(other, 'jobs')
    await assertWorks(other, 'jobs')
  }))

test('a creator that is paused when it has won the name keeps the settings of the declaration that took over', () =>
  withMesh(3, async ({ hosts: [host, other], world, until }) => {
    await declare(other, 'first')
    const client = await connect(host)
    const { claim } = Claims.prototype
    let isPaused = false
    Claims.prototype.claim = async function (name, request) {
      const result = await claim.call(this, name, request)
      if (isPaused || !name.startsWith('log/')) return result
      await new Promise((resolve) => {
        this.tasks.sleep(1).then(resolve)
        host.pause()
        isPaused = true
      })
      return result
    }
    try {
      const fields = { queue: 'jobs', durable: true, arguments: { 'x-max-length': 1 } }
      const outcome = on(host, () => client.call('queue.declare', fields)).then(() => 'ok', String)
      await until(() => isPaused)
      const takeover = declare(other, 'jobs').catch(() => {})
      await until(
        async () =>
          (await on(other, (peer) => peer.queues())).filter((each) => each.settings.maxLength === 7).length === 2,
      )
      host.resume()
      await takeover
      assert.is.not(await outcome, 'ok')
      await world.sleep(2_000)
      await assertWorks(other, 'jobs')
    } finally {
      Claims.prototype.claim = claim
    }
  }))

test('a peer without a replica reaches a queue that no presence card lists yet', () =>
  withMesh(5, async ({ hosts }) => {
    await declare(hosts[0], 'first', 'jobs')
    const began = Date.now()
    await Promise.all(hosts.map((host) => on(host, (peer) => peer.queue('jobs').send('job'))))
    assert.ok(Date.now() - began < 500, `${Date.now() - began} ms of virtual time`)
  }))

test.run()
