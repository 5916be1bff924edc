/** A replicated counter, written from docs/internals/replicated-log.md alone. */
import assert from 'node:assert/strict'
import { logTopicOf } from '../../node/base/wire/topic.ts'
import { checkLogOptions } from '../../node/messaging/log/access/settings.ts'
import { cutOff, on, withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('a counter on the replicated log')
const increment = { name: 'counter.increment' }
const incrementsPerClient = 10

const encode = (value) => Buffer.from(JSON.stringify(value))
const decode = (register) => register && JSON.parse(Buffer.from(register.value).toString())
const confirmed = (replica) => new Promise((resolve) => replica.confirm(resolve))

/** A client has one increment in flight, so its last number identifies a repeated call. */
function serveCounter(peer, beforeAnswer) {
  peer.replicatedLog.calls.serve(increment, async (replica, { client, number }) => {
    const { leadership } = replica
    await confirmed(replica)
    if (replica.leadership !== leadership) return undefined
    let last = decode(replica.registers.get(client))
    const isRepeat = last?.number >= number
    if (!isRepeat) {
      last = { number, total: (decode(replica.registers.get('total')) ?? 0) + 1 }
      if (!replica.setRegisters(new Map().set('total', encode(last.total)).set(client, encode(last)))) return undefined
    }
    await confirmed(replica)
    await beforeAnswer?.(last.total)
    return { total: last.total, isRepeat }
  })
}

/** Fails the leader between a commit and its answer, while other increments are in flight. */
function countAcross({ fail, heal }) {
  return withMesh(3, async ({ world, hosts, until }) => {
    const options = checkLogOptions('counter', { partitions: 1, replicas: 3 })
    const entry = await on(hosts[0], (peer) => peer.replicatedLog.create('counter', options))
    const topic = logTopicOf(entry.id, 0)
    const replicaOf = (host) => host.peer.replicatedLog.partition(topic)
    const leads = (host) => replicaOf(host)?.leadership !== undefined
    await until(() => hosts.every(replicaOf) && hosts.some(leads))
    const leader = hosts.find(leads)
    const others = hosts.filter((host) => host !== leader)

    const halfway = Promise.withResolvers()
    const loseOneAnswer = (total) => {
      if (total !== 20) return
      halfway.resolve()
      return new Promise(() => {})
    }
    await on(leader, (peer) => serveCounter(peer, loseOneAnswer))
    for (const host of others) await on(host, serveCounter)

    const ask = (host, request) => on(host, (peer) => peer.replicatedLog.calls.ask(topic, increment, request, 60_000))
    const answers = []
    const clients = [...others, ...others].map(async (host, at) => {
      for (let number = 1; number <= incrementsPerClient; number++) {
        answers.push(await ask(host, { client: `client-${at}`, number }))
      }
    })
    await halfway.promise
    assert.ok(leads(leader), 'the fault hits the leader')
    await fail(world, leader)
    await Promise.all(clients)

    assert.ok(others.some(leads), 'another peer leads')
    assert.ok(
      answers.some(({ isRepeat }) => isRepeat),
      'an increment reached both leaders',
    )
    const count = clients.length * incrementsPerClient
    const totals = answers.map(({ total }) => total).sort((a, b) => a - b)
    assert.deepEqual(
      totals,
      Array.from({ length: count }, (_, at) => at + 1),
    )

    await heal(world, leader)
    assert.equal((await ask(leader, { client: 'late', number: 1 })).total, count + 1)
  })
}

test('counts each increment once when the leader loses power', () =>
  countAcross({
    fail: (_, leader) => leader.crash('power'),
    async heal(_, leader) {
      await leader.start()
      await on(leader, serveCounter)
    },
  }))

test('counts each increment once when the leader is cut off', () =>
  countAcross({ fail: cutOff, heal: (world) => cutOff(world) }))

test.run()
