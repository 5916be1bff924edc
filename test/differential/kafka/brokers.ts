/** Starts the two sides of the comparison: one Kafka broker, and three peers in processes of their own. */
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Daemon, freePort, programOf } from '../../../sim/bench/systems/daemon.ts'
import { Neighbourhood, type Tools } from '../../../sim/real/chaos/neighbourhood.ts'
import { KafkaClient } from '../../gateway/kafka/client.ts'
import { until } from '../../helper/until.ts'
import { nodes } from './run.ts'

const javaFlags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-Xmx400m']

export async function startKafka(folder: string): Promise<{ address: string; stop(): Promise<void> }> {
  const [java, classPath] = [programOf('java'), process.env.KAFKA_CLASSPATH]
  if (java === undefined || !classPath) throw new Error('java must be on the PATH, and KAFKA_CLASSPATH must be set')
  const [address, quorum] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]
  const settings = [
    'process.roles=broker,controller',
    'node.id=1',
    `controller.quorum.voters=1@${quorum}`,
    'controller.listener.names=CONTROLLER',
    `listeners=PLAINTEXT://${address},CONTROLLER://${quorum}`,
    'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
    `log.dirs=${join(folder, 'data')}`,
    'log.cleaner.dedupe.buffer.size=8000000',
    'offsets.topic.num.partitions=2',
    'offsets.topic.replication.factor=1',
    'transaction.state.log.num.partitions=2',
    'transaction.state.log.replication.factor=1',
    'transaction.state.log.min.isr=1',
    'share.coordinator.state.topic.num.partitions=2',
    'share.coordinator.state.topic.replication.factor=1',
    'share.coordinator.state.topic.min.isr=1',
    'group.initial.rebalance.delay.ms=0',
  ]
  const config = join(folder, 'server.properties')
  writeFileSync(config, `${settings.join('\n')}\n`)
  const start = [...javaFlags, '-cp', classPath]
  await promisify(execFile)(java, [
    ...start,
    'kafka.tools.StorageTool',
    'format',
    '-t',
    'differential0000000000',
    '-c',
    config,
  ])
  const daemon = new Daemon(java, [...start, 'kafka.Kafka', config], {})
  await daemon.ready(async () => {
    const client = await KafkaClient.connect(address)
    await client.send('apiVersions', {}, 0).finally(() => client.close())
  })
  return { address, stop: () => daemon.stop() }
}

/** Resolves with the addresses for clients. `main` is the script of the command. */
export async function startPeers(tools: Tools, main?: string): Promise<string[]> {
  const here = new Neighbourhood(tools, main)
  const start = async (_, node: number) => {
    const address = `127.0.0.1:${await freePort()}`
    const args = ['--serve', `kafka=${address}`, '--expect-peers', `${nodes}`]
    return { address, peer: await here.up(`peer-${node}`, args) }
  }
  const started = await Promise.all(Array.from({ length: nodes }, start))
  for (const { peer } of started) await until(async () => (await peer.client.friends()).length === nodes - 1, 30_000)
  return started.map(({ address }) => address)
}
