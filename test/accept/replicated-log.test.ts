/** What docs/internals/replicated-log.md promises to the users of the log, on three simulated peers. */
import * as assert from 'uvu/assert'
import { logTopicOf } from '../../node/base/wire/topic.ts'
import { checkLogOptions } from '../../node/messaging/log/access/settings.ts'
import { cutOff, on, withMesh } from '../cluster/claim/mesh.ts'
import { suite } from '../helper/suite.ts'

const test = suite('replicated log')
const use = (host, act) => on(host, async (peer) => act(peer.replicatedLog))
const create = (log) => log.create('l', checkLogOptions('l', { partitions: 1, replicas: 3 }))
const confirmed = (replica) => new Promise((resolve) => replica.confirm(resolve))
const bytes = (value) => Uint8Array.of(value)

function story(name, tell) {
  const begin = async (mesh) => {
    const entry = await use(mesh.hosts[0], create)
    const topic = logTopicOf(entry.id, 0)
    const replicaOf = (host) => host.peer.replicatedLog.partition(topic)
    await mesh.world.sleep(20_000)
    const leader = mesh.hosts.find((host) => replicaOf(host).leadership)
    await tell({ ...mesh, entry, topic, replicaOf, leader, follower: mesh.hosts.find((host) => host !== leader) })
  }
  test(name, () => withMesh(3, begin), { deadlineMs: 120_000 })
}

async function valuesOf(replica) {
  const values = []
  for (let offset = replica.start; offset < replica.committedEnd; ) {
    const part = await replica.read(offset)
    for (let at = part.indexFrom(offset); at < part.count; at++) values.push(part.records.value(at)[0])
    offset = part.next
  }
  return values
}

story('records are stored once and in order across a crash of the leader', async (mesh) => {
  const { hosts, leader, follower, topic, replicaOf, until } = mesh
  const appender = await use(follower, (log) => log.appender('l', 0, topic))
  const send = (value) => on(follower, () => appender.append({ value: bytes(value) }, undefined, 30_000))
  await send(7)
  const sending = [8, 9].map(send)
  leader.crash('power')
  assert.equal(await Promise.all(sending), [1, 2])
  await leader.start()
  await until(() => hosts.every((host) => replicaOf(host)?.committedEnd === 3))
  for (const host of hosts) assert.equal(await use(host, (log) => log.copyOf(topic).then(valuesOf)), [7, 8, 9])
})

story('one of three competing writes sets a register', async ({ hosts, topic, follower }) => {
  const set = (host, at) => use(host, (log) => log.setRegister(topic, { name: 'r', expect: 0, value: bytes(at) }))
  const winners = (await Promise.all(hosts.map(set))).flatMap(({ isSet }, at) => (isSet ? at : []))
  const { register } = await use(follower, (log) => log.setRegister(topic, { name: 'r', value: new Uint8Array(0) }))
  assert.equal(winners, [...register.value])
})

story('only the leader writes, and confirm follows its writes', async ({ leader, follower, replicaOf, until }) => {
  const items = [1, 2].map((number) => ({ number, record: { value: bytes(number) } }))
  const outcomes = []
  const write = (replica) => [
    replica.append({ publisher: '0123456789abcdef', floor: 1, items }, (some) => outcomes.push(...some)),
    replica.setRegisters(new Map([['r', bytes(1)]])),
  ]
  assert.equal(await use(follower, () => write(replicaOf(follower))), [false, false])
  await use(leader, async () => {
    const replica = replicaOf(leader)
    assert.equal(write(replica), [true, true])
    assert.equal([replica.registers.get('r').value[0], replica.registers.committed('r')], [1, undefined])
    await confirmed(replica)
    assert.equal([replica.registers.committed('r').value[0], outcomes.length, replica.committedEnd], [1, 2, 2])
    replica.removeBefore(1)
  })
  await until(() => replicaOf(follower).start === 1)
})

story('a leader that is cut off confirms nothing, and each side hears of the change', async (mesh) => {
  const { world, hosts, leader, topic, replicaOf, until } = mesh
  const leading = new Set([leader])
  const look = (host) => (replicaOf(host).leadership ? leading.add(host) : leading.delete(host))
  for (const host of hosts) host.peer.replicatedLog.onLeader(topic, () => look(host))
  cutOff(world, leader)
  let confirmations = 0
  await use(leader, () => {
    assert.ok(replicaOf(leader).setRegisters(new Map([['r', bytes(1)]])))
    replicaOf(leader).confirm(() => confirmations++)
  })
  await until(() => leading.size === 1 && !leading.has(leader))
  cutOff(world)
  await world.sleep(20_000)
  assert.is(confirmations, 0)
  for (const host of hosts) assert.is(replicaOf(host).registers.committed('r'), undefined)
})

story('a call is repeated until a leader answers it, and fails without a majority', async (mesh) => {
  const { world, hosts, leader, follower, topic, until } = mesh
  const call = { name: 'double' }
  let declined = 0
  for (const host of hosts)
    host.peer.replicatedLog.calls.serve(call, (replica, { n }) =>
      host === leader ? void declined++ : confirmed(replica).then(() => ({ n: 2 * n })),
    )
  const ask = () => use(follower, (log) => log.calls.ask(topic, call, { n: 4 }, 20_000))
  const asking = ask()
  await until(() => declined > 1)
  leader.crash('power')
  assert.equal(await asking, { n: 8 })
  cutOff(world, follower)
  assert.is(await ask().catch(({ code }) => code), 'NoMajority')
})

story('all peers find one log by its name, until it is deleted', async (mesh) => {
  const { hosts, leader, follower, entry, topic, replicaOf, until } = mesh
  assert.is((await use(follower, create)).id, entry.id)
  const heard = new Set()
  leader.peer.replicatedLog.onChange(topic, () => heard.add('kept'))
  leader.peer.replicatedLog.onChange(topic, () => heard.add('removed'))()
  await use(follower, (log) => log.delete(entry))
  await until(() => hosts.every((host) => replicaOf(host) === undefined))
  assert.equal([...heard], ['kept'])
  assert.is(await use(leader, (log) => log.copyOf(topic)).catch(({ code }) => code), 'NoLog')
})

test.run()
