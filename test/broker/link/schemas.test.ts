/** A record that crosses a link is read with the schema that it was written with. */
import * as assert from 'uvu/assert'
import { limits } from '../../../node/base/limits.ts'
import { suite } from '../../helper/suite.ts'
import { collect, link, linked, summaryOf } from './kit.ts'

const test = suite('link schemas')
const bytes = { codec: 'bytes' }
const recordOf = (name, field, type = 'int') => ({ type: 'record', name, fields: [{ name: field, type }] })
const register = (peer, subject, schema, references) =>
  peer.schemas().register(subject, { format: 'avro', schema, references })
/** Avro writes the number 7 as 14. */
const framed = ({ id }) => Uint8Array.of(0, 0, 0, id >> 8, id, 14)
const nameOf = async (peer, value) =>
  JSON.parse((await peer.schemas().byId(Buffer.from(value).readUInt32BE(1))).schema).name

async function rawRecords(world, peer, count) {
  const all = collect(peer.log('sales').readRaw({ from: 'earliest' }))
  await world.until(() => all.length >= count)
  return all
}

/** The hub has given the first ids to other schemas. */
function withRefunds(flows, story) {
  return linked({}, async (world, hubs, sites) => {
    for (const name of ['Refund', 'Claim']) await register(hubs[0], `${name}-value`, recordOf(name, 'refund'))
    await link(world, hubs[0], sites[0], { in: flows })
    await story(world, hubs[0], sites[0])
  })
}

test('values keep their schema in queues, topics, logs and subjects', () =>
  withRefunds(['queue:q', 'topic:t', 'log:sales', 'subject:s'], async (world, hub, site) => {
    const value = framed(await register(site, 'sales-value', recordOf('Sale', 'cents')))
    const subscription = hub.subjects(bytes).subscribe('s')
    await subscription.ready
    const sources = [hub.queue('q', bytes).consume({ concurrency: 2 }), subscription]
    const all = [...sources, hub.topic('t', bytes).subscribe({ from: 'earliest' })].map(collect)
    for (const _ of [1, 2]) {
      await site.queue('q', bytes).send(value)
      await site.topic('t', bytes).publish(value)
      await site.log('sales', bytes).append(value)
      await site.subjects(bytes).publish('s', value)
      await world.sleep(1_000)
    }
    all.push(await rawRecords(world, hub, 2))
    await world.until(() => all.every(({ length }) => length === 2))
    for (const record of all.flat()) assert.is(await nameOf(hub, record.value), 'Sale')
    assert.is((await hub.schemas().get('sales-value')).version, 1)
  }))

test('a key, a reference and an incompatible schema cross, and other bytes stay as they are', () =>
  withRefunds(['log:sales'], async (world, hub, site) => {
    await register(hub, 'sales-value', recordOf('Other', 'text', 'string'))
    await register(site, 'Refund-value', recordOf('Money', 'cents'))
    const references = [{ name: 'Money', subject: 'Refund-value', version: 1 }]
    const value = framed(await register(site, 'sales-value', recordOf('Sale', 'price', 'Money'), references))
    const key = framed(await register(site, 'sales-key', recordOf('Till', 'number')))
    const long = Uint8Array.of(0, 0, 0, 0, 1, 0, 0, 0)
    await site.producer('p').transaction(async (tx) => {
      await tx.appendRaw(site.log('sales'), { key, value })
      await tx.appendRaw(site.log('sales'), { key: long, value: long })
    })
    const [sale, plain] = await rawRecords(world, hub, 2)
    assert.equal([await nameOf(hub, sale.key), await nameOf(hub, sale.value)], ['Till', 'Sale'])
    assert.equal(await hub.schemas().decode('sales', [sale]), ['{"price":{"cents":7}}'])
    assert.equal([...plain.key, ...plain.value], [...long, ...long])
    for (const subject of ['sales-value', 'Refund-value']) assert.is((await hub.schemas().get(subject)).version, 1)
  }))

test("Pulsar's version is renumbered, and waits while its subject refuses the schema", () =>
  withRefunds(['log:sales'], async (world, hub, site) => {
    await register(hub, 'sales-value', recordOf('Other', 'text', 'string'))
    await register(site, 'sales-value', recordOf('Sale', 'cents'))
    const headers = [['grapevine-schema-version', Buffer.from('0')]]
    await site.producer('p').transaction((tx) => tx.appendRaw(site.log('sales'), { value: Uint8Array.of(14), headers }))
    await world.until(async () => (await summaryOf(site)).flows[0].problem?.includes('not compatible'))
    await hub.schemas().setCompatibility('none', 'sales-value')
    const [record] = await rawRecords(world, hub, 1)
    const versions = record.headers.filter(([name]) => name === 'grapevine-schema-version')
    assert.equal(
      versions.map(([, text]) => Buffer.from(text).toString()),
      ['1'],
    )
  }))

test('the schema is sent again after a lost confirmation and a crash', () =>
  withRefunds(['log:sales'], async (world, hub, site) => {
    const value = framed(await register(site, 'sales-value', recordOf('Sale', 'cents')))
    await world.sleep(2_000)
    await world.cut(hub, site, { oneWay: true })
    await site.log('sales', bytes).append(value)
    await rawRecords(world, hub, 1)
    await hub.crash('power')
    await site.log('sales', bytes).append(value)
    await hub.restart()
    await world.heal()
    const all = await rawRecords(world, hub, 2)
    await world.sleep(10_000)
    assert.equal(await Promise.all(all.map((each) => nameOf(hub, each.value))), ['Sale', 'Sale'])
  }))

test("a site cannot fill the hub's registry", () =>
  withRefunds(['log:sales'], async (world, _, site) => {
    const doc = 'x'.repeat(limits.schemaBytesMax - 1_000)
    for (let n = 0; n * doc.length < limits.meshLinkSchemaBytesMax; n++) {
      const version = await register(site, `Kind${n}`, { ...recordOf(`Kind${n}`, 'n'), doc })
      await site.log('sales', bytes).append(framed(version))
    }
    await world.until(async () => (await summaryOf(site)).flows[0].problem?.includes('too large for a link'))
  }))

test.run()
