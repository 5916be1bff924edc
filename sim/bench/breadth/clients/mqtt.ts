/** MQTT 3.1.1 with QoS 1. Each subject has one persistent session. */
import { Socket } from 'node:net'
import { connect, type IClientOptions, type MqttClient } from 'mqtt'
import type { Client, Target } from '../client.ts'

export async function openMqtt({ port }: Target): Promise<Client> {
  // A session's messages can arrive together with CONNACK, so the listener comes first.
  const open = (options: IClientOptions, onBody?: (body: string) => void) =>
    new Promise<MqttClient>((resolve) => {
      const client = connect(`mqtt://127.0.0.1:${port}`, { ...options, reconnectPeriod: 0 })
      if (client.stream instanceof Socket) client.stream.setNoDelay(true)
      client.on('message', (_, body) => onBody?.(body.toString())).once('connect', () => resolve(client))
    })
  const sender = await open({})
  return {
    subject: {
      async declare(name) {
        const session = await open({ clientId: name, clean: false })
        await session.subscribeAsync(name, { qos: 1 })
        await session.endAsync()
      },
      sender: (name) => (body) => sender.publishAsync(name, body, { qos: 1 }),
      async consume(name, inbox) {
        const session = await open({ clientId: name, clean: false }, inbox.take)
        return () => session.endAsync()
      },
    },
  }
}
