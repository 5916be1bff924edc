/** `grapevine migrate` between three peers and Apache Kafka, which the command reaches with TLS and SCRAM. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as assert from 'uvu/assert'
import { blockCompressions } from '../../../node/base/wire/block-compression.ts'
import { freePort } from '../../../sim/bench/systems/daemon.ts'
import { type Java, testWithJava } from '../../client/kafka/java.ts'
import { run, start } from '../../client/kafka/program.ts'
import { certificates } from '../../gateway/certificates.ts'
import { KafkaClient } from '../../gateway/kafka/client.ts'
import { connect, create, produce } from '../../gateway/kafka/tools.ts'
import { Neighbourhood, ok } from '../../helper/process.ts'
import { suite, type TestTools } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { Apps } from './kafka-apps.ts'
import { roundTrip } from './kafka-trip.ts'

const test = suite('cli migrate kafka')
const pom = join(import.meta.dirname, '../../../sim/bench/kafka.xml')
const password = 'password-of-mover'

async function startKafka(tools: TestTools, java: Java): Promise<{ bootstrap: string; reach: string[] }> {
  const folder = tools.dir()
  const [config, keys, secret] = ['server.properties', 'keys.pem', 'password'].map((name) => join(folder, name))
  const [plain, secure, quorum] = [await freePort(), await freePort(), await freePort()]
  const { cert, key } = certificates.old
  const settings = `
    process.roles=broker,controller
    node.id=1
    controller.quorum.voters=1@127.0.0.1:${quorum}
    controller.listener.names=CONTROLLER
    listeners=PLAINTEXT://127.0.0.1:${plain},SASL_SSL://127.0.0.1:${secure},CONTROLLER://127.0.0.1:${quorum}
    listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL
    sasl.enabled.mechanisms=SCRAM-SHA-512
    listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
    ssl.keystore.type=PEM
    ssl.keystore.location=${keys}
    log.dirs=${join(folder, 'data')}
    log.cleaner.dedupe.buffer.size=8000000
    log.cleaner.backoff.ms=500
    offsets.topic.num.partitions=2
    offsets.topic.replication.factor=1
    transaction.state.log.num.partitions=2
    transaction.state.log.replication.factor=1
    transaction.state.log.min.isr=1
    group.initial.rebalance.delay.ms=0
  `
  writeFileSync(config, settings)
  writeFileSync(keys, `${readFileSync(key)}${readFileSync(cert)}`)
  writeFileSync(secret, password)
  const format = ['format', '-t', 'migration0000000000000', '-c', config]
  await run(tools, java('kafka.tools.StorageTool', ...format, '-S', `SCRAM-SHA-512=[name=mover,password=${password}]`))
  const bootstrap = `127.0.0.1:${plain}`
  const answers = async () => {
    const client = await KafkaClient.connect(bootstrap)
    return client.send('apiVersions', {}, 0).finally(() => client.close())
  }
  await start(tools, java('kafka.Kafka', config)).until(() => answers().catch(() => false), 'Kafka answers')
  const url = `kafkas://mover@127.0.0.1:${secure}?mechanism=scram-sha-512`
  return { bootstrap, reach: [url, '--tls-ca', cert, '--password-file', secret] }
}

testWithJava(
  test,
  '100,000 records move from Kafka and as many back, while applications run and the command is killed five times',
  async (tools, java) => {
    const kafka = await startKafka(tools, java)
    await roundTrip(tools, { ...kafka, count: 100_000, kills: 5, pauseMs: 50, compacts: true })
  },
  pom,
)

testWithJava(
  test,
  "each compression survives both ways, Java's consumer passes the gaps, and a config without a counterpart is noted",
  async (tools, java) => {
    const { bootstrap, reach } = await startKafka(tools, java)
    const peer = await new Neighbourhood(tools).up('peer', ['--no-discovery', '--serve', 'kafka=127.0.0.1:0'])
    const { host } = new URL(peer.events[0].serves.kafka)
    const [theirs, ours] = [await connect(tools.use, bootstrap), await connect(tools.use, host)]
    // A peer soon closes a connection that has sent nothing.
    await ours.negotiate()
    const migrate = async (direction: string) =>
      (await ok(peer.run(['migrate', direction, ...reach, '--until-safe']))).stdout.toString()
    const write = async (client: KafkaClient, side: string) => {
      for (const compression of blockCompressions) {
        const send = () => produce(client, 'packed', [{ value: `${side} ${compression}` }], { compression })
        await until(async () => (await send()) === 'OK', 30_000)
      }
      return blockCompressions.map((compression) => `${side} ${compression}`)
    }
    const read = async (address: string, count: number) => {
      const options = ['--bootstrap-server', address, '--topic', 'packed', '--partition', '0', '--offset', 'earliest']
      const rest = ['--isolation-level', 'read_committed', '--max-messages', `${count}`]
      return run(tools, java('org.apache.kafka.tools.consumer.ConsoleConsumer', ...options, ...rest))
    }
    assert.is(await create(theirs, 'packed', { 'max.decompressed.message.bytes': '2000000' }), 'OK')
    const before = await write(theirs, 'before')
    const aborted = await (await new Apps(tools, bootstrap).producer('aborter')).transaction()
    await aborted.send({ topic: 'packed', messages: Array.from({ length: 300 }, () => ({ value: 'aborted' })) })
    await aborted.abort()
    assert.match(await migrate('--from'), /^note +topic packed +max.decompressed.message.bytes=2000000 is left out/m)

    const all = [...before, ...(await write(ours, 'after'))]
    assert.equal(await read(host, all.length), all)
    await migrate('--to')
    assert.equal(await read(bootstrap, all.length), all)
  },
  pom,
)

test.run()
