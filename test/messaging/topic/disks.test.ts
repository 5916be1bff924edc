/** Servers with embedded peers: only disks are replicas, and only disks confirm. */
import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const names = Array.from({ length: 8 }, (_, at) => `jobs-${at}`)
const app = { ephemeral: true, neverAlone: undefined, expectPeers: 1 }
const publish = (host, name = 'news', options = {}) => on(host, (peer) => peer.topic(name).publish(1, options))
const carried = async (host) =>
  (await host.peer.topics()).filter(({ held, records }) => held === 'carry' && records > 0).map(({ name }) => name)
const warnings = (host) => host.events.filter(({ type }) => type === 'not-handed-over')

async function addApps(add, count) {
  const apps = []
  while (apps.length < count) apps.push(await add(app))
  return apps
}

test('the jobs of embedded peers are on two disks when confirmed, and outlive those peers', () =>
  withMesh(3, async ({ hosts, add }) => {
    const apps = await addApps(add, 5)
    const receipts = await Promise.all(names.map((name) => on(apps[4], (peer) => peer.queue(name).send('job'))))
    assert.ok(receipts.every(({ copies }) => copies >= 2))
    for (const each of apps) each.crash('killed')
    hosts[0].crash('killed')
    for (const name of names) assert.is((await on(hosts[1], (peer) => peer.queue(name).stats())).ready, 1, name)
  }))

test('replicas move from memory to the first member with a disk, and none is reported missing', () =>
  withMesh(0, async ({ world, add, until }) => {
    const apps = await addApps(add, 3)
    await world.sleep(2_000)
    for (const name of names) assert.ok((await publish(apps[0], name)).copies > 0)
    const server = await add()
    await until(async () => (await Promise.all(apps.map(carried))).flat().length === 0)
    assert.equal(await carried(server), names)
    assert.equal(await on(server, (peer) => peer.shortfalls()), [])
  }))

test('a new peer in memory waits for the second disk that the server expects', () =>
  withMesh(
    1,
    async ({ add }) => {
      const [sender] = await addApps(add, 2)
      const writes = () =>
        on(sender, (peer) => [
          peer.topic('news').publish(1),
          peer.topic('news').publish(1, { confirm: 1 }),
          peer.queue('jobs').send(1),
          peer.subjects().publish('a', 1),
          peer.commit({
            send: [
              { queue: 'left', value: 1 },
              { queue: 'right', value: 1 },
            ],
          }),
        ])
      for (const { code } of await Promise.all(writes().map((write) => refusal(write))))
        assert.match(code, /ConfirmTimeout|NoMajority/)
      assert.ok(sender.peer.broker.secondDisk.isMissing)
      await add()
      await Promise.all(writes())
    },
    { options: { expectPeers: 3 } },
  ))

test('with neverAlone, neither a guest nor a peer in memory is the second disk', () =>
  withMesh(
    2,
    async ({ world, hosts: [a, b], add }) => {
      for (const more of [app, { role: 'guest' }]) await add({ ...more, carry: ['news'] })
      await publish(a)
      await b.stop()
      await world.sleep(2_000)
      assert.is((await refusal(publish(a))).code, 'ConfirmTimeout')
    },
    { options: { neverAlone: true } },
  ))

test('a paused subscriber in memory does not hold up a lone server, and makes up a number that the disks cannot', () =>
  withMesh(1, async ({ world, hosts: [server], add }) => {
    const reader = await add({ ...app, carry: ['news'] })
    await world.sleep(2_000)
    assert.is((await publish(server, 'other', { confirm: 1 })).copies, 1)
    reader.pause()
    assert.is((await publish(server, 'news', { timeoutMs: 500 })).copies, 0)
  }))

test('the two disks of a sender in memory are in two zones', () =>
  withMesh(
    2,
    async ({ world, add }) => {
      const [far, sender] = [await add({ zone: 'b' }), await add({ ...app, zone: 'b' })]
      await publish(sender)
      await world.sleep(2_000)
      far.pause()
      assert.match((await refusal(publish(sender, 'news', { timeoutMs: 2_000 }))).message, 'only one zone')
    },
    { options: { zone: 'a' } },
  ))

for (const count of [1, 3])
  test(`${count} servers that stop hand no log to peers in memory`, () =>
    withMesh(count, async ({ world, hosts, add }) => {
      const apps = await addApps(add, 3)
      await on(apps[0], (peer) => peer.log('events').create())
      await on(apps[0], (peer) => peer.log('events').append(1))
      for (const host of hosts) await host.stop()
      await refusal(on(apps[0], (peer) => peer.log('events').append(2, { timeoutMs: 3_000 })))
      for (const each of apps) each.crash('killed')
      for (const host of hosts) await host.start()
      await world.sleep(5_000)
      assert.is((await on(hosts[0], (peer) => peer.log('events').append(3))).offset, 1)
    }))

test('drain hands over records that awaited no confirmation', () =>
  withMesh(1, async ({ hosts: [server], add }) => {
    const sender = await add(app)
    await Promise.all(names.map((name) => publish(sender, name, { confirm: 0 })))
    await sender.stop()
    assert.equal([await carried(server), warnings(sender)], [names, []])
  }))

test('in a cluster without disks, drain hands over the topics of a sole replica', () =>
  withMesh(
    1,
    async ({ world, hosts: [first], add }) => {
      for (const name of names) await publish(first, name)
      const heir = await add()
      await world.sleep(5_000)
      await first.stop()
      assert.equal(await carried(heir), names)
      await heir.stop()
      assert.equal([...warnings(first), ...warnings(heir)], [])
    },
    { options: { ephemeral: true, keep: 1 } },
  ))

for (const heals of [true, false])
  test(`a cut-off peer in memory ${heals ? 'hands over if the network heals during drain' : 'warns when it drains'}`, () =>
    withMesh(1, async ({ world, hosts: [server], add }) => {
      const sender = await add(app)
      await publish(sender, 'before')
      cutOff(world, sender)
      await world.sleep(90_000)
      assert.is((await refusal(publish(sender, 'offline'))).code, 'ConfirmTimeout')
      await Promise.all([sender.stop(), world.sleep(1_000).then(() => heals && cutOff(world))])
      assert.equal(
        warnings(sender).map(({ topics }) => topics),
        heals ? [] : [['offline']],
      )
      assert.equal(await carried(server), heals ? ['before', 'offline'] : ['before'])
    }))

test.run()
