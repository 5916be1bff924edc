/** One AMQP publisher sends to few and to many durable classic queues, to each in turn. */
import { randomBytes } from 'node:crypto'
import { connect } from 'amqplib'
import type { Brokers } from '../brokers.ts'
import type { Comparison } from '../compare.ts'
import { installed } from '../systems/package.ts'
import { bothVersions } from './served.ts'
import { type Sending, widthComparison } from './width.ts'

const [records, bytes, window] = [100_000, 256, 1_000]

export function queuesComparison(): Comparison<string> {
  return widthComparison({
    name: 'queues',
    title: `AMQP 0-9-1: messages of ${bytes} B to few and to many queues, with ${window} unconfirmed`,
    client: installed('amqplib'),
    systems: bothVersions('amqp'),
    prepare,
  })
}

async function prepare({ ports }: Brokers, name: string, width: number): Promise<Sending> {
  const connection = await connect(`amqp://127.0.0.1:${ports[0]}`, { noDelay: true })
  // A lost connection also fails the publishes.
  const channel = await connection.on('error', () => undefined).createConfirmChannel()
  for (let at = 0; at < width; at++) await channel.assertQueue(`${name}-${at}`)
  const bodies = randomBytes(records * bytes)
  const publish = (at: number) =>
    new Promise<void>((resolve, reject) => {
      const [queue, body] = [`${name}-${at % width}`, bodies.subarray(at * bytes, (at + 1) * bytes)]
      channel.sendToQueue(queue, body, { persistent: true }, (error) => (error ? reject(error) : resolve()))
    })
  let sent = 0
  const keepSending = async () => {
    while (sent < records) await publish(sent++)
  }
  return async () => {
    const began = performance.now()
    await Promise.all(Array.from({ length: window }, keepSending))
    const perSecond = (1_000 * records) / (performance.now() - began)
    await connection.close()
    return { records, perSecond }
  }
}
