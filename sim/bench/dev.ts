/**
 * Measures the time from a cold start to a confirmed message on five protocols, and the memory then. Compares
 * `grapevine dev` with five brokers that start together. Usage: `node sim/bench/dev.ts [ROUNDS=3]`, after
 * `npm run build`. See docs/reference/performance.md, "Development and CI".
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { SQS } from '@aws-sdk/client-sqs'
import amqp from 'amqplib'
import { Partitioners } from 'kafkajs'
import { expecting } from '../../node/base/tasks.ts'
import { Daemon, freePort } from './systems/daemon.ts'
import { formatKafka, kafkaAt } from './systems/kafka.ts'
import { standalone } from './systems/pulsar.ts'
import { rabbitMqClassic } from './systems/rabbitmq.ts'
import type { BrokerCommand } from './systems/serving-peers.ts'
import { elasticMq } from './systems/sqs.ts'
import type { Server } from './systems/system.ts'

for (const system of ['KAFKA', 'ELASTICMQ', 'ACTIVEMQ', 'PULSAR'])
  if (!process.env[`${system}_CLASSPATH`])
    throw new Error(`Set ${system}_CLASSPATH, as docs/reference/performance.md describes.`)

const pulsarProgram = `import pulsar, sys
print('ready', flush=True)
for url in sys.stdin:
    client = pulsar.Client(url.strip(), logger=pulsar.FileLogger(pulsar.LoggerLevel.Error, '/dev/null'))
    try:
        client.create_producer('first').send(b'1')
        print('sent', flush=True)
    except Exception as error:
        print(error, flush=True)
    client.close()`
const python = spawn('python3', ['-c', pulsarProgram], { stdio: ['pipe', 'pipe', 'inherit'] })
const pulsarAnswers = createInterface(python.stdout)[Symbol.asyncIterator]()
await pulsarAnswers.next()

async function socketTo(port: number): Promise<ReturnType<typeof connect>> {
  const socket = connect(port, '127.0.0.1')
  await once(socket, 'connect')
  return socket
}

/** Each client is loaded before the clock starts. It creates a queue or a topic, and sends one message. */
const senders = {
  async amqp(port: number) {
    const connection = await amqp.connect(`amqp://127.0.0.1:${port}`)
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue('first')
    channel.sendToQueue('first', Buffer.from('1'), { persistent: true })
    await channel.waitForConfirms().finally(() => connection.close())
  },
  async kafka(port: number) {
    const producer = kafkaAt(`127.0.0.1:${port}`).producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer
      .connect()
      .then(() => producer.send({ topic: 'first', messages: [{ value: '1' }] }))
      .finally(() => producer.disconnect())
  },
  async sqs(port: number) {
    const credentials = { accessKeyId: 'x', secretAccessKey: 'x' }
    const sqs = new SQS({ endpoint: `http://127.0.0.1:${port}`, region: 'x', credentials, maxAttempts: 1 })
    const { QueueUrl } = await sqs.createQueue({ QueueName: 'first-sqs' })
    await sqs.sendMessage({ QueueUrl, MessageBody: '1' }).finally(() => sqs.destroy())
  },
  async stomp(port: number) {
    const socket = await socketTo(port)
    socket.write('CONNECT\naccept-version:1.2\nhost:localhost\n\n\0')
    await once(socket, 'data')
    socket.write('SEND\ndestination:/queue/first-stomp\npersistent:true\nreceipt:1\n\n1\0')
    const [answer] = await once(socket, 'data').finally(() => socket.destroy())
    if (!String(answer).includes('RECEIPT')) throw new Error(String(answer))
  },
  async pulsar(port: number) {
    ;(await socketTo(port)).destroy()
    python.stdin.write(`pulsar://127.0.0.1:${port}\n`)
    const { value } = await pulsarAnswers.next()
    if (value !== 'sent') throw new Error(value)
  },
}
type Protocol = keyof typeof senders

async function launch(protocol: Protocol, { port, program, args }: BrokerCommand): Promise<Server> {
  const daemon = new Daemon(program, args, {})
  await daemon.ready(() => senders[protocol](port))
  return { place: '', group: daemon.pid, stop: () => daemon.stop() }
}

async function sendTo(protocol: Protocol, starting: Promise<Server>): Promise<Server> {
  const server = await starting
  await senders[protocol](Number(new URL(server.place).port))
  return server
}

/** Prepares a side, and returns the function that starts it. Formatting Kafka's directory is not measured. */
const sides: Record<string, (folder: string) => Promise<() => Promise<Server>[]>> = {
  async 'grapevine dev'() {
    const args = [join(import.meta.dirname, '../../dist/cli/main.js'), 'dev', '--random-ports', '--json']
    const start = async (): Promise<Server> => {
      const child = spawn(process.execPath, args, { detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
      const { serves } = JSON.parse((await once(createInterface(child.stdout), 'line'))[0])
      await Promise.all(Object.entries(senders).map(([name, send]) => send(Number(new URL(serves[name]).port))))
      return { place: '', group: child.pid, stop: async () => void (child.kill() && (await once(child, 'exit'))) }
    }
    return () => [start()]
  },
  async 'five brokers'(folder) {
    const own = (name: string) => mkdirSync(join(folder, name), { recursive: true }) as string
    const [[kafka], [pulsar]] = await Promise.all([formatKafka(own('kafka'), 1, []), standalone(own('pulsar'))])
    const classPath = `${process.env.ACTIVEMQ_CLASSPATH}${delimiter}${folder}`
    execFileSync('javac', ['-cp', classPath, '-d', folder, join(import.meta.dirname, 'systems/ActiveMq.java')])
    const port = await freePort()
    const args = ['-Xmx1G', '-cp', classPath, 'ActiveMq', String(await freePort()), own('activemq'), String(port)]
    return () => [
      launch('kafka', kafka as BrokerCommand),
      launch('pulsar', pulsar as BrokerCommand),
      launch('stomp', { port, program: 'java', args }),
      sendTo('amqp', rabbitMqClassic.start(own('rabbitmq'))),
      sendTo('sqs', elasticMq.start(own('elasticmq'))),
    ]
  },
}

function residentBytesOf(groups: readonly (number | undefined)[]): number {
  let bytes = 0
  for (const pid of readdirSync('/proc').filter(Number)) {
    try {
      const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ') ?? []
      if (groups.includes(Number(fields[2]))) bytes += Number(fields[21]) * 4_096
    } catch (error) {
      expecting('ENOENT', 'ESRCH')(error)
    }
  }
  return bytes
}

for (let round = 0; round < Number(process.argv[2] ?? 3); round++)
  for (const [name, prepare] of Object.entries(sides)) {
    const folder = mkdtempSync(join(tmpdir(), 'grapevine-bench-'))
    const start = await prepare(folder)
    const began = performance.now()
    const servers = await Promise.all(start())
    const [ms, bytes] = [performance.now() - began, residentBytesOf(servers.map(({ group }) => group))]
    console.log(`${name.padEnd(15)}${(ms / 1_000).toFixed(2).padStart(6)} s ${(bytes / 1e6).toFixed(0).padStart(6)} MB`)
    await Promise.all(servers.map((server) => server.stop()))
    rmSync(folder, { recursive: true, force: true })
  }
python.stdin.end()
