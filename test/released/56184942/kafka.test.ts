/** Compaction and ACLs in a cluster that still has a peer of release 0.2.0, and after that peer's upgrade. */
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { findingsOf } from '../../../node/base/diagnosis/diagnosis.ts'
import { Neighbourhood } from '../../../sim/real/chaos/neighbourhood.ts'
import { addressOf, addUser, changeLimits, connect, contentsOf, create, produce } from '../../gateway/kafka/tools.ts'
import { eventsOf, peerOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { releasedCheckout } from '../checkout.ts'

const test = suite('released kafka')
const name = 'a peer of 0.2.0 follows and leads compaction, and prevents ACLs that deny until its upgrade'
const released = releasedCheckout('56184942')
const patienceMs = 60_000
const configs = {
  'cleanup.policy': 'compact',
  'max.compaction.lag.ms': 1,
  'delete.retention.ms': 1,
  'message.timestamp.type': 'LogAppendTime',
}
const denial = { resourceType: 2, resourceName: 't', resourcePatternType: 3, principal: 'User:*', host: '*' }

async function upgrade(tools): Promise<void> {
  const { use, dir } = tools
  changeLimits(use, { logRetainMs: 100 })
  const before = new Neighbourhood(tools, join(released.path, 'cli/main.ts'))
  const old = await before.up('old', ['--no-discovery', '--serve', 'kafka=127.0.0.1:0'])
  const peers = await Promise.all([0, 1].map(() => peerOf(use, { join: old.addresses.slice(0, 1), data: dir() })))
  const events = peers.map((peer) => eventsOf(peer))
  for (const peer of peers) await until(async () => (await peer.friends()).length === 2, patienceMs)
  const addresses = await Promise.all(peers.map((peer) => addressOf(use, peer)))
  const clients = await Promise.all(
    [new URL(old.events[0].serves.kafka).host, ...addresses].map((at) => connect(use, at)),
  )
  const [earlier, ...current] = clients
  await earlier.negotiate()

  // Create topics until each release leads one.
  const led = new Map()
  for (let at = 0; led.size < 2; at++) {
    await create(clients[at % 3], `t${at}`, configs)
    const state = async () => (await peers[0].log(`t${at}`).status()).state[0]
    await until(async () => (await state())?.leader && (await state()).voters.length === 3, patienceMs)
    led.set((await state()).leader === old.id ? 'earlier' : 'current', `t${at}`)
  }
  const send = (client, topic, records) =>
    until(async () => (await produce(client, topic, records)) === 'OK', patienceMs, `to produce to ${topic}`)
  const have = (readers, topic, expected) =>
    Promise.all(
      readers.map((client) =>
        until(async () => expected.test(await contentsOf(client, topic)), patienceMs, `${topic} to have ${expected}`),
      ),
    )
  for (const topic of led.values())
    await send(earlier, topic, [{ key: 'gone', value: '1' }, { key: 'kept', value: '1' }, { key: 'gone' }])
  await have(current, led.get('current'), /^kept=1$/)
  for (const topic of led.values()) await send(current[0], topic, [{ key: 'later', value: '1' }])
  // The earlier release keeps a tombstone for longer, but no replica may keep the deleted value.
  for (const topic of led.values()) await have(clients, topic, /^kept=1 (gone=null )?later=1$/)

  await addUser(peers[0], 'root', { isAdministrator: true, namespace: '/' })
  const root = await connect(use, addresses[0], 'root')
  const add = async (permissionType) =>
    (await root.send('createAcls', { creations: [{ ...denial, operation: 3, permissionType }] })).results[0]
      .errorMessage
  assert.match(await add(2), `upgrade or remove ${old.id}`)
  assert.is(await add(3), null)
  assert.not(JSON.stringify(old.events).includes('misbehaved'))

  await old.stop()
  const upgraded = await peerOf(use, { data: before.folderOf('old'), join: (await peers[0].status()).addresses })
  await until(async () => (await add(2)) === null, patienceMs, 'the denial to be accepted')
  await until(async () => (await upgraded.users.list()).length === 1, patienceMs)
  const readers = [root, await connect(use, await addressOf(use, upgraded), 'root')]
  for (const topic of led.values()) await send(readers[1], topic, [{ key: 'later', value: '2' }])
  for (const topic of led.values()) await have(readers, topic, /^kept=1 later=2$/)
  assert.not(events.flat().some(({ type }) => type === 'misbehaved'))

  const ignoring = async () =>
    findingsOf({ status: await peers[0].status(), at: 0 }).find(({ cause }) => cause === 'acls-ignored')
  assert.is(await ignoring(), undefined)
  const late = await before.up('late', ['--no-discovery', '--join', (await peers[0].status()).addresses[0]])
  assert.match((await until(ignoring, 20_000, 'the finding')).says, late.id.slice(-6))
}

if ('missing' in released) test.skip(name, released.missing)
else test(name, upgrade, { deadlineMs: 240_000 })

test.run()
