/** Schemas in the bundled package: the commands, `connectPeer`, a crash of all peers, and the loss of a majority. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { clusterOf } from '../../client/kafka/cluster.ts'
import { Neighbourhood, ok, type PeerProcess } from '../../helper/process.ts'
import { refusal } from '../../helper/refusal.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'

const test = suite('schema')
const order = (...more: object[]) =>
  JSON.stringify({ type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }, ...more] })
const avro = (...more: object[]) => ({ format: 'avro', schema: order(...more) }) as const
const printed = async (peer: PeerProcess, line: string) => (await ok(peer.run(line.split(' ')))).stdout.toString()

test(
  'the commands manage schemas of all formats, and print records with them',
  async (tools) => {
    const peer = await new Neighbourhood(tools).up('only', ['--no-discovery', '--no-strict'])
    const folder = tools.dir()
    const texts = {
      avro: order(),
      json: '{"properties":{"id":{"type":"integer"}}}',
      protobuf: 'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message M { int32 id = 1; }',
    }
    const run = (line: string) => printed(peer, `${line} --namespace shop`)
    for (const [format, text] of Object.entries(texts)) {
      writeFileSync(join(folder, format), text)
      await run(`schema create ${format}-value ${join(folder, format)} --schema-format ${format}`)
    }
    await run('schema set avro-value --compatibility full')
    assert.match((await ok(peer.run('schema require avro --namespace shop'.split(' ')))).stderr, 'also accepts JSON')
    assert.match(await run('schema list'), /^avro-value +avro +1 +full +yes\njson-value +json +1 +backward +no$/m)
    assert.is(await run('schema show avro-value --number 1'), `${order()}\n`)
    const refused = await peer.run(['pub', 'avro', '{"id":"x"}', '--namespace', 'shop'])
    assert.match(refused.stderr, 'field id is not of type int')
    assert.is(refused.code, 1)
    await run('schema require avro --json-values refuse')
    assert.match((await peer.run(['pub', 'avro', '{"id":1}', '--namespace', 'shop'])).stderr, 'is JSON')
    await run('schema release avro')

    const shop = peer.client.namespace('shop')
    const values = [
      '\0\0\0\0\x01\x0e',
      '\0\0\0\0\x02{"id":8}',
      '\0\0\0\0\x03\0\x08\x09',
      '\0\0\0\0\x09unknown',
      'plain',
    ]
    const records = values.map((value) => ({ value }))
    const log = shop.log<string>('events', { codec: 'text', partitions: 1 })
    await log.create()
    await log.appendMany(records)
    await shop.topic<string>('avro', { codec: 'text' }).publishMany(records)
    await run('schema delete json-value --yes')
    const decoded = ['{"id":7}', '{"id":8}', '{"id":9}', ...values.slice(3)]
    for (const command of ['sub avro', 'log read events']) {
      const read = `${command} --from earliest --count 5`
      assert.is(await run(read), `${decoded.join('\n')}\n`)
      assert.is(await run(`${read} --raw`), `${values.join('\n')}\n`)
      assert.equal(JSON.parse((await run(`${read} --json`)).split('\n')[0]).value, { id: 7 })
    }

    const schemas = shop.schemas()
    assert.is((await refusal(schemas.get('json-value'))).data.missing, 'subject')
    assert.is((await schemas.byId(2)).schema, texts.json)
    assert.match((await schemas.check('avro-value', avro({ name: 'n', type: 'int' }))).join(), 'field n')
    assert.is(
      (await refusal(schemas.register('avro-value', avro({ name: 'n', type: 'int' })))).code,
      'IncompatibleSchema',
    )
    assert.equal(await schemas.delete('json-value', { permanent: true }), [1])
    assert.is((await refusal(schemas.byId(2))).code, 'NoSchema')
  },
  { deadlineMs: 120_000 },
)

test(
  'schemas survive a crash of all peers, and a forced removal makes them changeable after the loss of two peers',
  async (tools) => {
    const { peers, restart } = await clusterOf(tools)
    const metadata = { properties: { owner: 'shop' } }
    const added = await peers[0].client.schemas().register('orders-value', { ...avro(), metadata })
    assert.equal(added.metadata, metadata)
    await printed(peers[1], 'schema require orders --json-values accept')
    const hasVoters = async () => {
      const [{ voters }] = (await peers[0].client.log('$schemas.log').status()).state
      return voters.filter(({ isThere }) => isThere).length === 3
    }
    await until(hasVoters, 30_000, 'three voters')
    await Promise.all(peers.map((peer) => peer.kill()))
    for (const at of [0, 1, 2]) await restart(at)
    for (const { client } of peers) {
      assert.is((await refusal(client.topic('orders').publish({ id: 'x' }))).data.field, 'id')
      assert.equal(await client.schemas().get('orders-value'), added)
    }

    await Promise.all(peers.slice(1).map((peer) => peer.kill()))
    const [survivor] = peers
    const isStuck = async () =>
      (await survivor.client.shortfalls()).some(({ name, has }) => name[0] === '$' && has === 1)
    await until(isStuck, 60_000, 'the schema log has lost its majority')
    const schemas = survivor.client.schemas()
    assert.is((await refusal(schemas.register('orders-value', avro()))).code, 'NoMajority')
    await survivor.client.topic('orders').publish({ id: 1 }, { confirm: 0 })
    for (const { id } of peers.slice(1)) await printed(survivor, `peer delete ${id} --force`)
    const { version, id } = await schemas.register('orders-value', avro({ name: 'n', type: 'int', default: 0 }))
    assert.ok(version === 2 && id > 1_000_000, 'the ids that the lost peers may have given out are skipped')
    assert.is((await schemas.register('other-value', avro({ name: 'm', type: 'int' }))).id, id + 1)
    const log = survivor.client.log('$schemas.log')
    for (const act of [() => log.append('x'), () => log.delete(), () => log.grow(2)])
      assert.is((await refusal(act())).code, 'InvalidTopic')
  },
  { deadlineMs: 180_000 },
)

test.run()
