/** Retention and the records that wait for their first copy. */
import { randomBytes } from 'node:crypto'
import * as assert from 'uvu/assert'
import { cutOff, on, withMesh } from '../../cluster/claim/mesh.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('topic')
const byAge = { retention: { maxAgeMs: 20_000 } }
const publish = (host, value: unknown = 1) => on(host, (peer) => peer.topic('readings').publish(value, { confirm: 0 }))
const stored = async (host) => (await host.peer.topics()).find(({ name }) => name === 'readings')?.records

/** Runs the story with a device that has sent one reading, and has then lost its hub. */
function offline(options, story) {
  return withMesh(1, async ({ world, hosts: [hub], add, until }) => {
    const device = await add({ role: 'guest', ...options })
    await publish(device)
    await world.sleep(3_000)
    hub.crash('killed')
    await world.sleep(3_000)
    await story({ world, hub, device, until })
  })
}

for (const role of ['guest', 'peer'])
  test(`a ${role} keeps an expired record across a crash, and removes it once it is sent`, () =>
    offline({ ...byAge, role }, async ({ world, hub, device, until }) => {
      await publish(device)
      device.crash('killed')
      await device.start()
      await world.sleep(70_000)
      await hub.start()
      await until(async () => (await stored(hub)) === 2 && (await stored(device)) === 0, 60_000)
    }))

test('the size limit refuses records until the unsent records are sent', () =>
  offline({ retention: { maxBytes: 200_000 } }, async ({ hub, device, until }) => {
    let confirmed = 1
    const fill = async () => {
      for (; confirmed < 100; confirmed++) await publish(device, randomBytes(20_000).toString('base64'))
    }
    const { code, message } = await refusal(fill())
    assert.is(code, 'QueueTooLong')
    assert.match(message, 'no other replica has')
    await hub.start()
    await until(async () => (await stored(hub)) === confirmed, 60_000)
    await publish(device)
  }))

test('a device that has never reached its hub keeps its records too', () =>
  withMesh(1, async ({ world, hosts: [hub], add, until }) => {
    cutOff(world, hub)
    const device = await add({ ...byAge, role: 'guest' })
    await publish(device)
    await world.sleep(70_000)
    cutOff(world)
    await until(async () => (await stored(hub)) === 1, 60_000)
  }))

test('a cluster with one disk trims, and counts what it removes', () =>
  withMesh(
    1,
    async ({ hosts: [only], add, until }) => {
      await add({ ephemeral: true })
      await publish(only)
      await until(async () => (await stored(only)) === 0, 60_000)
      assert.is((await only.peer.status()).removedByRetention, 1)
    },
    { options: { ...byAge } },
  ))

test('of two separated peers with one replica, only that replica trims', () =>
  withMesh(
    2,
    async ({ world, hosts }) => {
      cutOff(world, hosts[0])
      await world.sleep(40_000)
      for (const host of hosts) await publish(host)
      await world.sleep(60_000)
      assert.equal((await Promise.all(hosts.map(stored))).sort(), [0, 1])
    },
    { options: { ...byAge, keep: 1 } },
  ))

test.run()
