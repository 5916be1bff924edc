/** Peers that start together import the same RabbitMQ definitions at the same time. */
import * as assert from 'uvu/assert'
import { exportDefinitions, importDefinitions } from '../../node/amqp.ts'
import { applyDefinitions, GrapevineError } from '../../node/index.ts'
import { codeOf, peerOf } from '../helper/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('gateway')
const definitions = {
  rabbit_version: '4.2.5',
  exchanges: [{ name: 'orders', type: 'direct' }],
  queues: [{ name: 'billing' }],
  bindings: [{ source: 'orders', destination: 'billing', routing_key: 'new' }],
  users: [{ name: 'shop', password: 'secret' }],
  permissions: [{ user: 'shop', vhost: '/', configure: '.*', write: '.*', read: '.*' }],
}

/** Runs `act` between an import's plan and the creation of its user. */
function overtake({ users }, act) {
  users.add = async (...args) => {
    delete users.add
    await act()
    return users.add(...args)
  }
}

async function countsOf(peer) {
  const { exchanges, queues, bindings, users, permissions } = await exportDefinitions({ peer })
  return [exchanges, queues, bindings, users, permissions].map(({ length }) => length)
}

test('an import succeeds although another import has created its user meanwhile', async ({ use }) => {
  const peer = await peerOf(use)
  overtake(peer, () => importDefinitions({ peer, definitions }))
  assert.equal((await importDefinitions({ peer, definitions })).skipped, [])
  assert.equal(await countsOf(peer), [1, 1, 1, 1, 1])
})

test('a user that was created meanwhile with another password gets no permissions', async ({ use }) => {
  const peer = await peerOf(use)
  overtake(peer, () => peer.users.add('shop', { password: 'other' }))
  assert.is(await codeOf(importDefinitions({ peer, definitions })), 'InvalidOption')
  assert.equal(await countsOf(peer), [0, 0, 0, 1, 0])
})

test('the failed import of a starting peer deletes nothing that another import has completed', async ({ use }) => {
  const peer = await peerOf(use)
  overtake(peer, async () => {
    await importDefinitions({ peer, definitions })
    throw new GrapevineError('StorageFull', 'the disk is full', { path: 'data' })
  })
  assert.is(await codeOf(applyDefinitions({ peer, definitions, skipConflicts: true })), 'StorageFull')
  assert.equal(await countsOf(peer), [1, 1, 1, 1, 1])
})

test.run()
