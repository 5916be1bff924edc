/** What `grapevine migrate` does with Kafka's schemas, configs and logins, and what it refuses. Peers stand in for Kafka. */
import { appendFileSync, globSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { recordsOfBlock } from '../../../node/base/wire/block.ts'
import { createUser, overTls } from '../../client/kafka/cluster.ts'
import { certificates } from '../../gateway/certificates.ts'
import { alter, batchesOf, configsOf, connect, contentsOf, create, produce } from '../../gateway/kafka/tools.ts'
import { Neighbourhood, ok } from '../../helper/process.ts'
import { suite, type TestTools } from '../../helper/suite.ts'

const test = suite('cli migrate kafka')
const slow = { deadlineMs: 90_000 }

async function systemOf(tools: TestTools, options: string[] = []) {
  const serves = ['--serve', 'kafka=127.0.0.1:0', '--serve', 'schema-registry=127.0.0.1:0']
  const peer = await new Neighbourhood(tools).up('peer', ['--no-discovery', ...serves, ...options])
  const { kafka, 'schema-registry': registry } = peer.events[0].serves as Record<string, string>
  const ask = async (method: string, path: string, body?: object) => {
    const headers = body && { 'content-type': 'application/json' }
    return (await fetch(new URL(path, registry), { method, headers, body: JSON.stringify(body) })).json()
  }
  const { host } = new URL(kafka)
  const open = async () => {
    const client = await connect(tools.use, host)
    // A peer soon closes a connection that has sent nothing.
    await client.negotiate()
    return client
  }
  return { peer, host, registry, ask, connect: open }
}

const avro = (name: string, fields: object[] = []) => JSON.stringify({ type: 'record', name, fields })

test(
  'schemas keep their ids, versions, references and levels in both directions',
  async (tools) => {
    const [kafka, ours] = await Promise.all([systemOf(tools), systemOf(tools)])
    const url = `kafka://${kafka.host}?registry=${kafka.registry}`
    await kafka.ask('PUT', 'mode', { mode: 'IMPORT' })
    await kafka.ask('POST', 'subjects/shop%2Fitem/versions', { schema: avro('Item'), id: 70, version: 3 })
    const references = [{ name: 'Item', subject: 'shop/item', version: 3 }]
    const order = avro('Order', [{ name: 'item', type: 'Item' }])
    await kafka.ask('POST', 'subjects/orders-value/versions', { schema: avro('Old'), id: 5, version: 1 })
    await kafka.ask('POST', 'subjects/orders-value/versions', { schema: order, references, id: 41, version: 2 })
    const proto = { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message Key { int32 id = 1; }' }
    await kafka.ask('POST', 'subjects/orders-key/versions', { ...proto, id: 6, version: 1 })
    await kafka.ask('PUT', 'mode', { mode: 'READWRITE' })
    await kafka.ask('PUT', 'config/orders-value', { compatibility: 'FULL' })
    await kafka.ask('DELETE', 'subjects/orders-value/versions/1')

    const lacking = await ours.peer.run(['migrate', '--from', url, '--verify'])
    assert.match(lacking.stdout.toString(), /schema orders-value version 2 +the schema registry of Grapevine lacks it/)
    assert.match(lacking.stdout.toString(), /subject orders-value +its level is BACKWARD in .* instead of FULL/)
    await ok(ours.peer.run(['migrate', '--from', url, '--until-safe']))
    await ok(ours.peer.run(['migrate', '--from', url, '--verify']))
    for (const path of ['schemas', 'schemas?deleted=true', 'config/orders-value', 'mode/orders-value'])
      assert.equal(await ours.ask('GET', path), await kafka.ask('GET', path))
    const { id } = await ours.ask('POST', 'subjects/new-value/versions', { schema: avro('New') })
    assert.is(id, 71)

    await ok(ours.peer.run(['migrate', '--to', url, '--until-safe']))
    assert.is((await kafka.ask('GET', 'schemas/ids/71')).schema, avro('New'))
    await kafka.ask('POST', 'subjects/clash/versions', { schema: avro('Theirs') })
    await ours.ask('POST', 'subjects/clash/versions', { schema: avro('Ours') })
    const refused = await ours.peer.run(['migrate', '--from', url, '--until-safe'])
    assert.is(refused.code, 1)
    assert.match(refused.stderr, 'schema clash version 1 cannot be copied: it has another text')
  },
  slow,
)

test(
  'a topic keeps its configs, those of its brokers and its append times, and --verify finds changes',
  async (tools) => {
    const [kafka, ours] = await Promise.all([systemOf(tools), systemOf(tools)])
    const [source, copy] = [await kafka.connect(), await ours.connect()]
    const migrate = (...more: string[]) => ours.peer.run(['migrate', '--from', `kafka://${kafka.host}`, ...more])
    assert.is(await alter(source, 'broker', '', { 'log.retention.ms': '-1' }), 'OK')
    const configs = { 'message.timestamp.type': 'LogAppendTime', 'segment.ms': '5000' }
    await create(source, 'stamped', configs)
    await create(source, 'other')
    for (const compression of ['zstd', 'lz4', 'snappy'])
      await produce(source, 'stamped', [{ value: compression, time: 5, headers: [['none', null]] }], { compression })
    await ok(migrate('--only', 'stamp*', '--until-safe'))
    const removing = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }
    assert.equal(await configsOf(copy, 'topic', 'stamped'), { ...configs, ...removing })
    const recordsAt = async (client) => (await batchesOf(client, 'stamped')).flatMap((batch) => recordsOfBlock(batch))
    assert.equal(await recordsAt(copy), await recordsAt(source))
    assert.is((await recordsAt(copy)).length, 3)

    await alter(copy, 'topic', 'stamped', { 'retention.ms': '9000000' })
    await source.send('deleteTopics', { topics: [{ name: 'stamped' }] })
    await create(source, 'stamped', configs)
    await produce(source, 'stamped', [{ value: 'another' }])
    const report = (await migrate('--verify')).stdout.toString()
    assert.match(report, /topic other +Grapevine lacks it/)
    assert.match(report, 'retention.ms is 9000000 in Grapevine instead of -1')
    assert.match(report, 'Grapevine has changed 1 record, the first at offset 0')
    assert.match((await migrate('--until-safe')).stderr, 'it was copied from another topic of this name')
  },
  slow,
)

test(
  'the way back resumes after a kill between its note and its request, and asks before it appends',
  async (tools) => {
    const [kafka, ours] = await Promise.all([systemOf(tools), systemOf(tools)])
    const [theirs, own] = [await kafka.connect(), await ours.connect()]
    const journal = tools.dir()
    const back = (query = '') =>
      ours.peer.run(['migrate', '--to', `kafka://${kafka.host}${query}`, '--journal', journal, '--until-safe'])
    for (const client of [theirs, own]) await create(client, 'orders')
    await produce(theirs, 'orders', [{ key: 'their', value: '0' }])
    await produce(own, 'orders', [{ key: 'own', value: '1' }])
    assert.match((await back()).stderr, /another client has written to it in Kafka, from offset 0 on.*\?append=true/)
    await ok(back('?append=true'))

    await produce(own, 'orders', [{ key: 'own', value: '2' }])
    const [file] = globSync(join(journal, '**/*-0'))
    appendFileSync(file, '\n{"runs":[[1,2,1]]};\n{"runs":[[2,')
    await ok(back())
    assert.is(await contentsOf(theirs, 'orders'), 'their=0 own=1 own=2')

    await produce(own, 'orders', [{ key: 'own', value: '3' }])
    appendFileSync(file, '\n{"runs":[[2,3,1]]};')
    await produce(theirs, 'orders', [{ key: 'their', value: '3' }])
    assert.match((await back()).stderr, 'another client has written to it in Kafka since the copy began')
  },
  slow,
)

test(
  'the command logs in with each mechanism over TLS, and says what is wrong with a URL or a login',
  async (tools) => {
    const [kafka, ours] = await Promise.all([systemOf(tools, overTls), systemOf(tools)])
    await createUser({ peers: [kafka.peer] }, 'mover')
    await kafka.peer.client.log('orders').create()
    const secret = join(tools.dir(), 'password')
    writeFileSync(secret, 'password of mover\n')
    const trusting = ['--tls-ca', certificates.old.cert]
    const plan = (url: string, ...more: string[]) => ours.peer.run(['migrate', '--dry-run', '--from', url, ...more])
    const registry = `registry=${kafka.registry.replace('//', '//mover:password%2520of%2520mover@')}`
    for (const query of [registry, 'mechanism=scram-sha-256', 'mechanism=SCRAM-SHA-512']) {
      const { stdout } = await ok(plan(`kafkas://mover@${kafka.host}?${query}`, '--password-file', secret, ...trusting))
      assert.match(stdout.toString(), /^create +topic orders/m)
    }
    const refusals = [
      [[`kafkas://mover:wrong@${kafka.host}`, ...trusting], 'refuses the login'],
      [[`kafkas://mover:wrong@${kafka.host}?mechanism=scram-sha-256`, ...trusting], 'refuses the login'],
      [[`kafkas://mover@${kafka.host}`, ...trusting], 'the user mover of Kafka has no password'],
      [[`kafkas://${kafka.host}`, ...trusting], 'Check the address, the login'],
      [[`kafkas://mover:wrong@${kafka.host}`], 'self-signed certificate'],
      [[`kafka://${kafka.host}`], 'whether it needs TLS'],
      [[`kafka://${kafka.host}`, ...trusting], 'begin the URL with kafkas://'],
      [[`kafka://${kafka.host}?mechanisms=plain`], 'unknown option mechanisms'],
      [[`kafka://mover:wrong@${kafka.host}?mechanism=gssapi`], 'mechanism must be one of'],
      [[`kafka://${kafka.host}?registry=nowhere`], 'registry takes a URL'],
      [[`kafka://${kafka.host}/orders`], 'choose topics with --only'],
    ] as const
    for (const [[url, ...more], sentence] of refusals) {
      const { code, stderr } = await plan(url, ...more)
      assert.not.equal(code, 0, url)
      assert.match(stderr, sentence, `${url}: ${stderr}`)
    }
  },
  slow,
)

test.run()
