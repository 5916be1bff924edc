/** Confluent's serializers for Python and JavaScript use the registries of three peers. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { suite } from '../../helper/suite.ts'
import { type Cluster, clusterOf } from '../kafka/cluster.ts'
import { start, works } from '../kafka/program.ts'

const test = suite('client')
const limits = { deadlineMs: 180_000 }
const serving = ['--serve', 'kafka=127.0.0.1:0,schema-registry=127.0.0.1:0']

function registriesOf({ peers }: Cluster): string[] {
  return peers.map(({ events: [ready] }) => ready.serves['schema-registry'])
}

async function firstOf({ peers }: Cluster, name: string): Promise<string | null | undefined> {
  const { client } = peers[2]
  for await (const record of client.log<Uint8Array>(name, { codec: 'bytes' }).read({ from: 'earliest', partition: 0 }))
    return (await client.schemas().decode(name, [record]))[0]
}

const inPython = "Confluent's serializers for Python write and read Avro, JSON Schema and Protobuf through Kafka"
const modules = ['avro', 'json_schema', 'protobuf'].map((name) => `confluent_kafka.schema_registry.${name}`)
if (!(await works(['python3', '-c', `import ${modules.join()}`])))
  test.skip(inPython, 'python3 with confluent-kafka[avro,json,protobuf] is not here')
else
  test(
    inPython,
    async (tools) => {
      const cluster = await clusterOf(tools, serving)
      const flow = join(import.meta.dirname, 'flow.py')
      const program = start(tools, ['python3', flow, cluster.bootstrap, ...registriesOf(cluster)])
      await program.until(() => program.lines().includes('required?'), 'the program waits for the requirement')
      await cluster.peers[0].client.schemas().setRequired('avro', true)
      program.stdin.end('\n')
      assert.equal(await program.ended, [
        'subjects: avro-value json-value money.proto protobuf-value',
        'compatible: False',
        'refused: 409',
        'versions: 1 2',
        'required?',
        'cut value refused: True',
      ])
      const decoded = await Promise.all(['avro', 'json', 'protobuf'].map((name) => firstOf(cluster, name)))
      assert.equal(
        decoded.map((text) => JSON.parse(text)),
        [{ id: 7 }, { id: 7 }, { id: 7, price: { cents: 5 } }],
      )
    },
    limits,
  )

/**
 * The client brings the SDKs of several clouds, so it is installed for this test alone, and kept for later runs. The
 * folder is outside the checkout, so that the client cannot find our packages instead of its own.
 */
async function installed(name: string, version: string): Promise<ReturnType<typeof createRequire> | undefined> {
  const folder = join(tmpdir(), `grapevine-client-schemaregistry-${version}`)
  const mark = join(folder, 'installed')
  if (!existsSync(mark)) {
    mkdirSync(folder, { recursive: true })
    const flags = ['--prefix', folder, '--ignore-scripts', '--no-audit', '--prefer-offline', '--fetch-retries=0']
    if (!(await works(['npm', 'install', ...flags, `${name}@${version}`]))) return undefined
    writeFileSync(mark, '')
  }
  return createRequire(mark)
}

const inJavaScript = "Confluent's serializers for JavaScript write and read Avro, JSON Schema and Protobuf"
const load = await installed('@confluentinc/schemaregistry', '1.10.1')
if (load === undefined) test.skip(inJavaScript, 'npm cannot install @confluentinc/schemaregistry')
else
  test(
    inJavaScript,
    async (tools) => {
      const confluent = load('@confluentinc/schemaregistry')
      const cluster = await clusterOf(tools, serving)
      const [writing, reading, managing] = registriesOf(cluster).map(
        (url) => new confluent.SchemaRegistryClient({ baseURLs: [url] }),
      )
      const { create, createFileRegistry } = load('@bufbuild/protobuf')
      const { FileDescriptorProtoSchema } = load('@bufbuild/protobuf/wkt')
      const messageType = [{ name: 'Order', field: [{ name: 'id', jsonName: 'id', number: 1, type: 5, label: 1 }] }]
      const file = create(FileDescriptorProtoSchema, {
        name: 'o.proto',
        package: 'shop',
        syntax: 'proto3',
        messageType,
      })
      const Order = createFileRegistry(file, () => undefined).getMessage('shop.Order')
      const values = { Avro: { id: 7 }, Json: { id: 7 }, Protobuf: create(Order, { id: 7 }) }
      const { VALUE } = confluent.SerdeType
      const avro = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] }
      await managing.register('Avro-value', { schemaType: 'AVRO', schema: JSON.stringify(avro) })
      for (const [name, value] of Object.entries(values)) {
        const config = name === 'Avro' ? { useLatestVersion: true } : { autoRegisterSchemas: true }
        const serializer = new confluent[`${name}Serializer`](writing, VALUE, config)
        if (name === 'Protobuf') serializer.registry.add(Order)
        const bytes = await serializer.serialize(name, value)
        const { client } = cluster.peers[1]
        await client.schemas().setRequired(name, true)
        const log = client.log(name, { codec: 'bytes', partitions: 1 })
        await log.create()
        await log.append(bytes)
        assert.is(await firstOf(cluster, name), '{"id":7}')
        assert.is((await new confluent[`${name}Deserializer`](reading, VALUE, {}).deserialize(name, bytes)).id, 7)
      }
      const other = { schemaType: 'AVRO', schema: '"string"' }
      assert.is(await managing.testSubjectCompatibility('Avro-value', other), false)
      assert.is(await managing.register('Avro-value', other).catch((error) => error.status), 409)
      assert.equal(await reading.getAllSubjects(), ['Avro-value', 'Json-value', 'Protobuf-value'])
    },
    limits,
  )

test.run()
