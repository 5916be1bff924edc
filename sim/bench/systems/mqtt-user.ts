/** A process that publishes or receives with QoS 1 through the package `mqtt`, as its parent tells it. */

import { Socket } from 'node:net'
import { connectAsync, type MqttClient } from 'mqtt'
import { background } from '../../background.ts'

export interface MqttTask {
  role: 'publish' | 'receive'
  port: number
  messages: number
  bytes: number
  publishers: number
  /** The unacknowledged messages of each publisher. */
  inFlight: number
}

async function connect(port: number): Promise<MqttClient> {
  const client = await connectAsync(`mqtt://127.0.0.1:${port}`, { reconnectPeriod: 0 })
  if (client.stream instanceof Socket) client.stream.setNoDelay(true)
  return client
}

async function publish({ port, messages, bytes, publishers, inFlight }: MqttTask): Promise<MqttClient[]> {
  const clients = await Promise.all(Array.from({ length: publishers }, () => connect(port)))
  const body = Buffer.alloc(bytes, 'x')
  let left = messages
  const keepSending = async (client: MqttClient, topic: string) => {
    while (left-- > 0) await client.publishAsync(topic, body, { qos: 1 })
  }
  process.send?.('begun')
  await Promise.all(
    clients.flatMap((client, at) => Array.from({ length: inFlight }, () => keepSending(client, `bench/${at}`))),
  )
  return clients
}

async function receive({ port, messages }: MqttTask): Promise<MqttClient[]> {
  const client = await connect(port)
  await client.subscribeAsync('bench/#', { qos: 1 })
  process.send?.('begun')
  let left = messages
  await new Promise<void>((resolve) => client.on('message', () => --left === 0 && resolve()))
  return [client]
}

process.on('message', (task: MqttTask) => {
  background(
    (task.role === 'publish' ? publish(task) : receive(task)).then((clients) => {
      process.send?.('done')
      for (const client of clients) client.end()
    }),
  )
})
process.on('disconnect', () => process.exit())
