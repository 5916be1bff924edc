/** Which log a name stands for. */
import { randomUUID } from 'node:crypto'
import * as assert from 'uvu/assert'
import { findingsOf, logStatusesOf } from '../../../node/base/diagnosis/diagnosis.ts'
import { createPeer } from '../../../node/index.ts'
import { on, withMesh } from '../../cluster/claim/mesh.ts'
import { codeOf } from '../../helper/mesh.ts'
import { suite } from '../../helper/suite.ts'

const test = suite('log')
const slow = { deadlineMs: 60_000 }

async function win(peer) {
  await peer.log('names').create()
  return codeOf(peer.log('names').append(peer.id, { key: 'admin', expect: null }))
}

test(
  'services that start together on one machine create one log, and one of them wins a key',
  async ({ use }) => {
    const mesh = randomUUID()
    const start = async () => {
      const peer = use(await createPeer({ mesh }))
      return { peer, code: await win(peer) }
    }
    const started = await Promise.all([start(), start(), start()])
    assert.equal(started.map(({ code }) => code).sort(), ['Conflict', 'Conflict', 'none'])
    for (const { peer } of started) assert.is((await peer.logs()).length, 1)
  },
  slow,
)

test(
  'a creator that is paused at any moment, with a clock that is behind, gets no second log',
  async () => {
    for (const pauseAfterMs of [0, 30, 60, 120, 240])
      await withMesh(2, async ({ world, hosts: [slowOne, quick] }) => {
        slowOne.skewMs -= 10_000
        const first = on(slowOne, win)
        await world.sleep(pauseAfterMs)
        slowOne.pause()
        const second = on(quick, win)
        await world.sleep(3_000)
        slowOne.resume()
        assert.equal((await Promise.all([first, second])).sort(), ['Conflict', 'none'])
        assert.is((await quick.peer.logs()).length, 1)
      })
  },
  slow,
)

test(
  'a log whose creator crashes while creating it works when the creator is back',
  async () => {
    for (const crashAfterMs of [10, 40, 70])
      await withMesh(3, async ({ world, hosts: [a, b] }) => {
        await on(a, (peer) => peer.log('first').create())
        on(a, (peer) => peer.log('names').create()).catch(() => {})
        await world.sleep(crashAfterMs)
        a.crash('power')
        await on(b, (peer) => peer.log('names').create())
        await a.start()
        assert.is(await on(b, win), 'none')
      })
  },
  slow,
)

test(
  'a name that was deleted can be created again, also if its claim was not released',
  () =>
    withMesh(3, async ({ world, hosts: [a, b] }) => {
      assert.is(await on(a, win), 'none')
      a.peer.claims.release = async () => undefined
      await on(a, (peer) => peer.log('names').delete())
      a.crash('killed')
      await a.start()
      await world.until(async () => (await b.peer.logs()).length === 0, 30_000)
      assert.is(await on(b, win), 'none')
    }),
  slow,
)

test(
  'when two meshes meet, readers, writers and groups of the losing log get an error that names it',
  () =>
    withMesh(1, async ({ world, hosts: [older], add, until }) => {
      const newer = await add({ join: [] })
      await on(older, win)
      await on(newer, win)
      const log = newer.peer.log('names')
      const ending = async (records) => {
        for await (const record of records) await record.ack?.()
      }
      const failures = newer.within(() =>
        [log.read({ from: 'earliest' }), log.group('g').consume()].map((records) =>
          ending(records).catch((error) => error),
        ),
      )
      await world.sleep(2_000)
      await add({ join: [older, newer] })
      await until(async () => (await newer.peer.logs()).length === 2)
      const { name: readableAs } = (await newer.peer.logs()).find(({ isReadOnly }) => isReadOnly)
      const calls = [() => log.append(1), () => newer.peer.log('names').append(1), () => log.latest('admin')]
      for (const call of calls) failures.push(newer.within(call).catch((error) => error))
      for (const { code, data, message } of await Promise.all(failures)) {
        assert.equal({ code, data }, { code: 'LogSuperseded', data: { log: 'names', readableAs } })
        assert.match(message, readableAs)
      }
      const findings = findingsOf({ logs: await on(newer, logStatusesOf), at: 0 })
      assert.match(findings.find(({ cause }) => cause === 'log-superseded').advice, readableAs)
      assert.is((await on(newer, (peer) => peer.log(readableAs).latest('admin'))).value, newer.peer.id)
      await newer.within(() => log.create())
      await on(newer, (peer) => peer.log(readableAs).delete())
      assert.equal(
        (await on(newer, (peer) => peer.logs())).map(({ name }) => name),
        ['names'],
      )
      assert.is((await newer.within(() => log.latest('admin'))).value, older.peer.id)
    }),
  slow,
)

test(
  'when two meshes meet, a schema id never names the schema of the other mesh',
  () =>
    withMesh(1, async ({ hosts: [older], add, until }) => {
      const newer = await add({ join: [] })
      const register = (host, name, type) =>
        on(host, (peer) => peer.schemas().register(`${name}-value`, { format: 'avro', schema: `"${type}"` }))
      await register(older, 'counts', 'int')
      await register(newer, 'flags', 'boolean')
      await register(newer, 'names', 'string')
      await add({ join: [older, newer] })
      for (const host of [older, newer]) {
        const byId = (id) => on(host, (peer) => peer.schemas().byId(id)).catch((error) => error)
        await until(async () => (await byId(1)).code === 'SchemaRefused')
        assert.is((await byId(2)).schema, '"string"')
        const decode = (name, ...bytes) =>
          on(host, (peer) => peer.schemas().decode(name, [{ value: Uint8Array.of(0, 0, 0, 0, ...bytes) }]))
        const decoded = [await decode('counts', 1, 0), await decode('flags', 1, 0), await decode('other', 1, 0)]
        assert.equal(decoded.flat(), ['0', 'false', null])
      }
      assert.is((await register(older, 'times', 'long')).id, 3)
      const { message } = await on(older, (peer) => peer.schemas().byId(1)).catch((error) => error)
      await on(older, (peer) => peer.log(message.split("'")[1]).delete())
      assert.is((await on(older, (peer) => peer.schemas().byId(1))).schema, '"int"')
    }),
  slow,
)

test.run()
