/**
 * The Node clients of one host in `activemq-hosts.test.ts`. They fail over between all three peers, and print each
 * message that a peer accepted and each message that they received. Arguments: HOST PHASES ADDRESS...
 */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '@stomp/stompjs'
import { connect } from 'mqtt'
import rhea from 'rhea'
import { WebSocket } from 'ws'
import { certificates } from '../gateway/certificates.ts'

const [host, phases, ...addresses] = process.argv.slice(2)
const [username, password] = ['shop', 'password of shop']
// The certificate does not name the addresses of the hosts.
const tls = { ca: readFileSync(certificates.old.cert), checkServerIdentity: () => undefined }
const print = (type, lane, id?) => console.log(JSON.stringify({ type, lane, id }))
const isIn = (phase) => existsSync(join(phases, phase))
const rotation = () => {
  let turn = 0
  return () => addresses[turn++ % addresses.length]
}

/** Calls `send` every 50 ms, from the phase `send` until the phase `drain`. */
async function keepSending(lane, send) {
  while (!isIn('send')) await sleep(50)
  for (let n = 0; !isIn('drain'); n++) {
    const id = `${host}-${n}`
    send(id, () => print('accepted', lane, id))
    await sleep(50)
  }
}

/** Every host subscribes to the messages of all hosts, in a persistent session. */
async function runMqtt(qos, protocolVersion) {
  const lane = `mqtt-qos-${qos}`
  const client = connect({
    ...tls,
    protocol: 'mqtts',
    servers: addresses.map((address) => ({ host: address, port: 1883 })),
    clientId: `${host}-${lane}`,
    protocolVersion,
    properties: { sessionExpiryInterval: 3_600 },
    clean: false,
    resubscribe: false,
    reconnectPeriod: 200,
    reconnectOnConnackError: true,
    username,
    password,
  })
  client.on('error', () => undefined).on('message', (_topic, payload) => print('received', lane, String(payload)))
  await client.subscribeAsync(`${lane}/#`, { qos })
  print('ready', lane)
  await keepSending(lane, (id, accept) => client.publish(`${lane}/${id}`, id, { qos }, (error) => error || accept()))
}

function runStomp() {
  const next = rotation()
  const client = new Client({
    webSocketFactory: () => new WebSocket(`wss://${next()}:61613`, ['v12.stomp'], tls),
    connectHeaders: { login: username, passcode: password },
    reconnectDelay: 200,
    onConnect() {
      const onMessage = (message) => {
        print('received', 'amqp10-to-stomp', message.body)
        message.ack()
      }
      client.subscribe('/queue/amqp10-to-stomp', onMessage, { ack: 'client-individual' })
      print('ready', 'amqp10-to-stomp')
    },
  })
  client.activate()
  return keepSending('stomp-to-amqp10', (id, accept) => {
    if (!client.connected) return
    client.watchForReceipt(id, accept)
    client.publish({ destination: '/queue/stomp-to-amqp10', body: id, headers: { persistent: 'true', receipt: id } })
  })
}

function runAmqp10() {
  const next = rotation()
  const connection = rhea.connect({
    username,
    password,
    reconnect: 200,
    all_errors_non_fatal: true,
    connection_details: () => ({ transport: 'tls', host: next(), port: 5672, options: tls }),
  })
  // rhea keeps listening to a socket that has ended. A late error there would make it open a second connection.
  connection.on('disconnected', () => connection.socket.removeAllListeners('error').on('error', () => undefined))
  const accepts = new WeakMap()
  const sender = connection.open_sender('amqp10-to-stomp')
  sender.on('accepted', ({ delivery }) => accepts.get(delivery)?.())
  connection.on('connection_error', () => undefined)
  connection
    .open_receiver('stomp-to-amqp10')
    .on('receiver_open', () => print('ready', 'stomp-to-amqp10'))
    .on('message', ({ message: { body } }) => print('received', 'stomp-to-amqp10', String(body.content ?? body)))
  return keepSending('amqp10-to-stomp', (id, accept) => {
    if (sender.sendable()) accepts.set(sender.send({ durable: true, body: id }), accept)
  })
}

await Promise.all([runMqtt(1, 4), runMqtt(2, 5), runStomp(), runAmqp10()])
