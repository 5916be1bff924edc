/**
 * A program that sends and receives through each protocol, at the addresses in its environment. It fails if it meets a
 * message of another run. LOGIN is `NAME:PASSWORD`. `--pulsar` adds Pulsar's Python client.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { promisify } from 'node:util'
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { Client as StompClient } from '@stomp/stompjs'
import amqp from 'amqplib'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import mqtt from 'mqtt'

const { env } = process
const [username, password] = (env.LOGIN ?? 'anybody:anything').split(':')
const [name, text] = [env.NAME ?? 'jobs', randomUUID()]

const roundTrips = {
  async amqp() {
    const connection = await amqp.connect(env.AMQP_URL.replace('//', `//${username}:${password}@`))
    const channel = await connection.createConfirmChannel()
    await channel.assertQueue(`${name}-amqp`)
    channel.sendToQueue(`${name}-amqp`, Buffer.from(text))
    await channel.waitForConfirms()
    return String((await new Promise((resolve) => channel.consume(`${name}-amqp`, resolve))).content)
  },
  async kafka() {
    const brokers = env.KAFKA_BOOTSTRAP_SERVERS.split(',')
    const sasl = env.LOGIN && { mechanism: 'plain', username, password }
    const kafka = new Kafka({ brokers, sasl, logLevel: logLevel.NOTHING, retry: { retries: 10 } })
    const [admin, producer] = [kafka.admin(), kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })]
    const consumer = kafka.consumer({ groupId: name })
    await Promise.all([admin, producer, consumer].map((each) => each.connect()))
    assert.equal((await admin.describeCluster()).brokers.length, Number(env.BROKERS ?? brokers.length))
    await admin.createTopics({ topics: [{ topic: name, numPartitions: 3 }] })
    await producer.send({ topic: name, messages: [0, 1, 2].map((partition) => ({ value: text, partition })) })
    await consumer.subscribe({ topic: name, fromBeginning: true })
    return new Promise((resolve) => consumer.run({ eachMessage: async ({ message }) => resolve(`${message.value}`) }))
  },
  async schemas() {
    const headers = { authorization: `Basic ${btoa(`${username}:${password}`)}` }
    const url = `${env.SCHEMA_REGISTRY_URL}/subjects/${name}-value/versions`
    const schema = JSON.stringify({ type: 'record', name: 'Job', doc: text, fields: [] })
    await fetch(url, { method: 'POST', headers, body: JSON.stringify({ schema }) })
    return (await (await fetch(`${url}/1/schema`, { headers })).json()).doc
  },
  async sqs() {
    const sqs = new SQS(
      env.LOGIN ? { region: 'x', credentials: { accessKeyId: username, secretAccessKey: password } } : {},
    )
    const { QueueUrl } = await sqs.createQueue({ QueueName: `${name}-sqs` })
    await sqs.sendMessage({ QueueUrl, MessageBody: text })
    return (await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })).Messages[0].Body
  },
  async sns() {
    const login = env.LOGIN ? { region: 'x', credentials: { accessKeyId: username, secretAccessKey: password } } : {}
    // Without the variable, the SDK would send its requests to Amazon.
    assert.ok(env.AWS_ENDPOINT_URL_SNS)
    const [sns, sqs] = [new SNS(login), new SQS(login)]
    const { QueueUrl } = await sqs.createQueue({ QueueName: `${name}-sns` })
    const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ['QueueArn'] })
    const { TopicArn } = await sns.createTopic({ Name: `${name}-sns` })
    await sns.subscribe({ TopicArn, Protocol: 'sqs', Endpoint: Attributes.QueueArn })
    await sns.publish({ TopicArn, Message: text })
    return JSON.parse((await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 })).Messages[0].Body).Message
  },
  async mqtt() {
    const client = await mqtt.connectAsync(env.MQTT_URL, { username, password })
    const received = new Promise((resolve) => client.on('message', (_, body) => resolve(String(body))))
    await client.subscribeAsync(name, { qos: 1 })
    await client.publishAsync(name, text, { qos: 1, retain: true })
    return received
  },
  stomp() {
    const connectHeaders = { login: username, passcode: password }
    const client = new StompClient({ brokerURL: env.STOMP_URL.replace('stomp', 'ws'), connectHeaders })
    return new Promise((resolve) => {
      client.onConnect = () => {
        client.subscribe(`/queue/${name}-stomp`, ({ body }) => resolve(body))
        client.publish({ destination: `/queue/${name}-stomp`, body: text })
      }
      client.activate()
    })
  },
}

const pulsarProgram = `import os, pulsar, sys
name, text, login = sys.argv[1:]
client = pulsar.Client(os.environ['PULSAR_URL'], pulsar.AuthenticationToken(login), logger=pulsar.ConsoleLogger(pulsar.LoggerLevel.Error))
consumer = client.subscribe(name, 'workers', initial_position=pulsar.InitialPosition.Earliest)
client.create_producer(name).send(text.encode())
print(consumer.receive().data().decode(), end='')
client.close()`
if (process.argv.includes('--pulsar'))
  roundTrips.pulsar = async () => {
    const args = ['-c', pulsarProgram, `${name}-pulsar`, text, `${username}:${password}`]
    return (await promisify(execFile)('python3', args)).stdout
  }

await Promise.all(Object.entries(roundTrips).map(async ([system, run]) => assert.equal(await run(), text, system)))
console.log('all clients work')
process.exit(0)
