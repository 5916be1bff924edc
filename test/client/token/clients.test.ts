/** The usual clients log in to three peers with the tokens of a real provider, and renew them. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'amqplib'
import { Kafka, logLevel } from 'kafkajs'
import { connectAsync } from 'mqtt'
import * as assert from 'uvu/assert'
import { everything, providerOf } from '../../gateway/token/provider.ts'
import { textOf } from '../../helper/manual.ts'
import { suite } from '../../helper/suite.ts'
import { until } from '../../helper/until.ts'
import { compiled, testWithJava as testWithJms } from '../jms/java.ts'
import { clusterOf } from '../kafka/cluster.ts'
import { testWithJava } from '../kafka/java.ts'
import { run, start, works } from '../kafka/program.ts'

const test = suite('token clients')
const slow = { deadlineMs: 240_000 }
const seconds = 8
const place = (name) => join(import.meta.dirname, name)

async function setUp(tools, protocols, lifetime = seconds) {
  const provider = await providerOf(tools.use, { seconds: lifetime, rotations: 2 })
  const listeners = protocols.flatMap((protocol) => ['--serve', `${protocol}=127.0.0.1:0`])
  const flags = /--oidc-issuer .*/.exec(textOf('docs/operate/tokens.md'))[0].replace(/https:\S+/, provider.issuer)
  const cluster = await clusterOf(tools, [...flags.split(' '), ...listeners])
  const urlsOf = (protocol) => cluster.peers.map(({ events: [ready] }) => ready.serves[protocol])
  return { provider, cluster, urlsOf }
}

/** Waits for more than three lifetimes, and withdraws the first key on the way. */
async function outlive(provider) {
  await sleep(seconds * 1_000)
  provider.rotate()
  await sleep(seconds * 1_500)
  provider.keys.length = 1
  provider.rotate()
  await sleep(seconds * 1_000)
}

async function outliveWith(tools, provider, command) {
  const program = start(tools, command)
  await program.until(() => program.lines().includes('flowing'), 'messages flow')
  await outlive(provider)
  program.stdin.end('\n')
  assert.equal(await program.ended, ['flowing', 'all arrived'])
}

async function amqpFlow(use, provider, urls) {
  const errors = []
  const note = (error) => errors.push(String(error))
  use(() => assert.equal(errors, []))
  const open = async (url) => {
    const connection = await connect(url.replace('//', `//:${await provider.token()}@`))
    connection.on('error', note)
    const renew = async () => connection.updateSecret(Buffer.from(await provider.token()), 'renewal')
    let renewing: Promise<unknown> | undefined
    const timer = setInterval(() => {
      renewing = renew().catch(note)
    }, seconds * 400)
    use(async () => {
      clearInterval(timer)
      // A renewal that is under way would find the connection closed.
      await renewing
      return connection.close()
    })
    const channel = await connection.createConfirmChannel()
    channel.on('error', note)
    await channel.assertQueue('amqp')
    return channel
  }
  const [[sender, ...receivers], values] = [await Promise.all(urls.map(open)), []]
  for (const channel of receivers)
    await channel.consume('amqp', (message) => values.push(Number(message.content)) && channel.ack(message))
  return { values, send: (n) => sender.sendToQueue('amqp', Buffer.from(`${n}`)) && sender.waitForConfirms() }
}

async function kafkaFlow(use, provider, brokers) {
  const sasl = { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: await provider.token() }) }
  const kafka = new Kafka({ brokers, sasl, reauthenticationThreshold: 3_000, logLevel: logLevel.NOTHING })
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: 'js', maxWaitTimeInMs: 500 })]
  use(() => Promise.all([producer.disconnect(), consumer.disconnect()]))
  const values = []
  await producer.connect()
  await consumer.subscribe({ topic: 'kafka', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(Number(message.value)) })
  return { values, send: (n) => producer.send({ topic: 'kafka', messages: [{ value: `${n}` }] }) }
}

/** MQTT cannot renew a token, so the clients connect again with a new one and resume their sessions. */
async function mqttFlow(use, provider, urls) {
  const open = async (url, clientId) => {
    const client = await connectAsync(url, {
      clientId,
      clean: false,
      username: 'any',
      password: await provider.token(),
    })
    const renew = async () => Object.assign(client.options, { password: await provider.token() })
    client.on('error', () => undefined).on('close', () => client.disconnecting || renew())
    use(() => client.endAsync(true))
    return client
  }
  const [sender, receiver, values] = [await open(urls[0], 'sender'), await open(urls[2], 'receiver'), []]
  await receiver.on('message', (_, value) => values.push(Number(value))).subscribeAsync('mqtt', { qos: 2 })
  return { values, send: (n) => sender.publishAsync('mqtt', `${n}`, { qos: 2 }) }
}

test(
  'amqplib, KafkaJS and MQTT.js outlive three tokens and a key rotation, and lose nothing',
  async (tools) => {
    const { provider, cluster, urlsOf } = await setUp(tools, ['amqp', 'mqtt'])
    const flows = [
      await amqpFlow(tools.use, provider, urlsOf('amqp')),
      await kafkaFlow(tools.use, provider, cluster.brokers),
      await mqttFlow(tools.use, provider, urlsOf('mqtt')),
    ]
    let isOver = false
    const check = async ({ send, values }) => {
      const sent = []
      for (; !isOver; await sleep(100)) await send(sent.push(sent.length) - 1)
      await until(() => values.length >= sent.length, 60_000, 'all messages arrive')
      assert.equal(
        values.toSorted((a, b) => a - b),
        sent,
      )
    }
    const end = () => {
      isOver = true
    }
    await Promise.all([...flows.map(check), outlive(provider).then(end)])
  },
  slow,
)

const pulsar = "Pulsar's Python client outlives three tokens and a key rotation on its first connections"
if (await works(['python3', '-c', 'import pulsar']))
  test(
    pulsar,
    async (tools) => {
      const { provider, urlsOf } = await setUp(tools, ['pulsar'])
      const [first, , third] = urlsOf('pulsar')
      await outliveWith(tools, provider, ['python3', place('renew.py'), provider.issuer, everything, first, third])
    },
    slow,
  )
else test.skip(pulsar, 'python3 with pulsar-client is not here')

testWithJava(test, "Kafka's Java client outlives three tokens and a key rotation", async (tools, java) => {
  const { provider, cluster } = await setUp(tools, [])
  await outliveWith(
    tools,
    provider,
    java(place('Renew.java'), cluster.bootstrap, `${provider.issuer}/token`, everything),
  )
})

await testWithJms(test, "ActiveMQ's client logs in to each peer with a token as its password", async (tools) => {
  const java = await compiled(tools, place('../jms/java/pom.xml'), [place('Login.java')])
  const { provider, urlsOf } = await setUp(tools, ['openwire'], 600)
  assert.equal(await run(tools, java('Login', await provider.token(), ...urlsOf('openwire'))), [
    'from peer 1',
    'from peer 2',
  ])
})

test.run()
