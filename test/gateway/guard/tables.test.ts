/** Tries every route and operation as a user who lacks the right, and compares the inventory before and after. */
import * as assert from 'uvu/assert'
import { api } from '../../../node/gateway/http/api/api.ts'
import { definitionsOf } from '../../../node/index.ts'
import { suite } from '../../helper/suite.ts'
import { Client } from '../openwire/client.ts'
import { inputOf, ownerId, tables } from './operations.ts'
import { amazonOf, ask, everything, queueNamesOf, start } from './tools.ts'

const test = suite('gateway/guard/tables')
const options = { deadlineMs: 120_000 }
const theirs = {
  queues: [{ name: 'theirs' }],
  logs: [{ name: 'theirs' }],
  exchanges: [{ name: 'theirs', type: 'fanout' }],
}

async function inventoryOf(peer) {
  const { queues, logs, subscriptions, schemas } = await peer.inventory()
  const { exchanges, ...definitions } = await definitionsOf(peer)
  const lists = [queues, logs, subscriptions, schemas, await peer.topics(), await peer.groups()]
  return {
    definitions,
    // AMQP predefines these exchanges, and the peer stores them when a client first looks.
    exchanges: exchanges.filter(({ name }) => !name.startsWith('amq.')),
    names: lists.map((list) => list.map(({ name, subject }) => name ?? subject).sort()),
    messages: (await peer.queue('theirs').browse()).map(({ id }) => id),
    ready: (await peer.queue('theirs').stats()).ready,
    records: (await peer.log('theirs').group('readers').status()).partitions,
    schedules: await peer.schedules.list(),
    retained: await peer.subjects().retained('#'),
  }
}

test(
  'every operation of every gateway refuses a user who lacks the right, and changes nothing',
  async ({ use }) => {
    const ann = { configure: '^mine', write: '^mine', read: '^mine' }
    const parameters = [{ kind: 'userTags', names: ['ann'], value: ['management'] }]
    const { peer, base, listen } = await start(use, { ann, owner: everything }, { ...theirs, parameters })
    await peer.queue('theirs').send('private')
    await peer.queue('theirs').bind('theirs')
    await peer.log('theirs').append('private')
    await peer.schemas().register('theirs-value', { format: 'avro', schema: '"int"' })
    await amazonOf(use, await listen('sqs'), 'owner').sns.createTopic({ Name: 'theirs-sns' })
    const login = { userName: 'owner', password: 'secret', clientId: ownerId }
    const owner = await Client.connect((await listen('openwire')).address, login)
    await owner.consume('topic://theirs', { subscriptionName: 'theirs' }).finally(() => owner.socket.destroy())
    const before = await inventoryOf(peer)
    for (const [title, { protocol, operations, refusal, open, attempt }] of Object.entries(tables)) {
      const context = { use, peer, base, server: protocol && (await listen(protocol)) }
      const admitted = []
      for (const operation of operations) {
        const answer = await attempt(context, operation, 'theirs')
        assert.not.match(answer, /private|InByaXZhdGUi/, `${operation} of ${title} shows a message`)
        if (!refusal.test(answer)) admitted.push(operation.trim())
      }
      // A lookup of a missing log waits, so these requests run together.
      await Promise.all(operations.map((operation) => attempt(context, operation, 'absent')))
      assert.equal(admitted.sort(), open.toSorted(), `the operations of ${title} that are not refused`)
      assert.equal(await inventoryOf(peer), before, `the inventory after ${title}`)
    }
  },
  options,
)

test(
  'no route creates a queue without the permission configure, or beyond the quota',
  async ({ use }) => {
    const { peer, base } = await start(use, { ann: { write: '.*', read: '.*' }, bob: everything }, theirs)
    const routes = Object.keys(api).filter((route) => typeof api[route].needs === 'function')
    for (const user of ['ann', 'bob']) {
      if (user === 'bob') await peer.users.setQuota('/', { maxQueues: 1 })
      const tried = routes.filter((each) => user === 'ann' || !/delete|terminate|create|declare|\/bind-log/.test(each))
      const onLogs = tried.filter((route) => 'log' in inputOf(route, 'theirs'))
      await Promise.all(onLogs.map((route) => ask(base, user, route, inputOf(route, 'theirs', { log: 'new-log' }))))
      for (const route of tried) {
        const fields = ['topic', 'queue', 'exchange', 'name', 'to', 'deadLetter']
        const inputs = fields.map((field) => JSON.stringify(inputOf(route, 'theirs', { [field]: `new-${field}` })))
        for (const input of new Set(inputs)) await ask(base, user, route, JSON.parse(input))
        assert.equal(await queueNamesOf(peer), ['theirs'], `${route} as ${user}`)
        const bound = JSON.stringify([await peer.exchanges(), await peer.logs(), await peer.log('theirs').status()])
        assert.not.match(bound, 'new-', `${route} as ${user}`)
      }
    }
  },
  options,
)

test('the lists for gateways without a table have every command', () => {
  const sorted = (names) => [...new Set(names)].sort()
  for (const [title, { commands, covered }] of Object.entries(tables))
    assert.equal(sorted(covered), sorted(commands), title)
})

test.run()
