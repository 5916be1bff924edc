/** A three-broker Kafka cluster. The official Java client runs as a separate process. */
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { Kafka, logLevel } from 'kafkajs'
import type { Published } from '../client.ts'
import { clusterOf, Daemon, freePort, programOf } from './daemon.ts'
import { jarVersionIn } from './java.ts'
import type { BrokerCommand } from './serving-peers.ts'
import type { Client, Server, System } from './system.ts'

/** The class path of Kafka and its libraries. docs/reference/performance.md has the command that downloads them. */
export const classPath = process.env.KAFKA_CLASSPATH ?? ''
export const java = programOf('java') ?? 'java'
const run = promisify(execFile)
const user = join(import.meta.dirname, 'KafkaUser.java')
/** The JVM flags that Kafka's own start scripts use. */
const brokerFlags = ['-Xmx1G', '-Xms1G', '-server', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20']

export const kafka = system('written to disk by the kernel when it likes (its default)', [])
export const kafkaSynced = system('synced to disk before they confirm (flush.messages=1)', ['flush.messages=1'])

function system(durability: string, settings: readonly string[]): System {
  return {
    client: 'org.apache.kafka:kafka-clients, in Java, with acks=all',
    durability: `three replicas, confirmed by all that are in sync; ${durability}`,
    needs: 'Kafka (KAFKA_CLASSPATH)',
    version: () => jarVersionIn(classPath, 'kafka_'),
    async start(folder) {
      const brokers = await formatKafka(folder, 3, ['min.insync.replicas=2'])
      const { place, stop } = await clusterOf(brokers.map(startBroker))
      const addresses = place.replaceAll(' ', ',')
      try {
        await run(java, ['-cp', classPath, user, addresses, 'create', ...settings])
        return { place: addresses, stop }
      } catch (error) {
        await stop()
        throw error
      }
    },
    async connect(place) {
      return new KafkaUser(spawn(java, ['-cp', classPath, user, place, 'user'], { stdio: ['pipe', 'pipe', 'ignore'] }))
    },
  }
}

/** Formats the directories of a cluster in which every broker is also a controller. */
export async function formatKafka(
  folder: string,
  count: number,
  settings: readonly string[],
): Promise<BrokerCommand[]> {
  const ports = await Promise.all(
    Array.from({ length: count }, async () => ({ port: await freePort(), quorum: await freePort() })),
  )
  const voters = ports.map(({ quorum }, i) => `${i + 1}@127.0.0.1:${quorum}`).join(',')
  const cluster = randomUUID().replaceAll('-', '').slice(0, 22)
  const formatting = ports.map(async ({ port, quorum }, i) => {
    const config = join(folder, `kafka-${i}.properties`)
    const lines = [
      'process.roles=broker,controller',
      `node.id=${i + 1}`,
      `controller.quorum.voters=${voters}`,
      'controller.listener.names=CONTROLLER',
      `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${quorum}`,
      'listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT',
      `log.dirs=${join(folder, `kafka-${i}`)}`,
      ...settings,
    ]
    writeFileSync(config, `${lines.join('\n')}\n`)
    await run(java, ['-cp', classPath, 'kafka.tools.StorageTool', 'format', '-t', cluster, '-c', config])
    return { port, program: java, args: [...brokerFlags, '-cp', classPath, 'kafka.Kafka', config] }
  })
  return Promise.all(formatting)
}

async function startBroker({ port, program, args }: BrokerCommand): Promise<Server> {
  const daemon = new Daemon(program, args, {})
  await daemon.ready(async () => {
    const socket = connect(port, '127.0.0.1')
    await once(socket, 'connect').finally(() => socket.destroy())
  })
  return { place: `127.0.0.1:${port}`, stop: () => daemon.stop() }
}

class KafkaUser implements Client {
  readonly #program: ChildProcess
  readonly #answers: AsyncIterator<string>

  constructor(program: ChildProcess) {
    this.#program = program
    if (program.stdout === null) throw new Error('the client has no output')
    this.#answers = createInterface({ input: program.stdout })[Symbol.asyncIterator]()
  }

  async open(): Promise<void> {
    await this.read(0)
  }

  async publishMany(bytes: number, records: number, window: number): Promise<Published> {
    const [endedAt = Number.NaN, ...tookMs] = await this.#ask(`publish ${bytes} ${records} ${window}`)
    return { beganAt: 0, endedAt, tookMs: Float64Array.from(tookMs) }
  }

  async read(records: number): Promise<void> {
    await this.#ask(`read ${records}`)
  }

  async #ask(line: string): Promise<number[]> {
    this.#program.stdin?.write(`${line}\n`)
    const { value = 'failed: the client has ended' } = await this.#answers.next()
    if (value.startsWith('failed')) throw new Error(value)
    return value.split(' ').map(Number)
  }

  async close(): Promise<void> {
    this.#program.stdin?.end()
  }
}

export function kafkaAt(address: string): Kafka {
  return new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, retry: { retries: 0 } })
}
