/** The two waits that no batch hides: a new queue's first message, and a worker with a prefetch of 1. */
import { type Channel, connect } from 'amqplib'
import type { Brokers } from '../brokers.ts'
import type { Comparison, Figure } from '../compare.ts'
import { medianOf } from '../rounds.ts'
import { installed } from '../systems/package.ts'
import type { QueueType } from '../systems/rabbitmq.ts'
import { bothVersions, rateFigure, servedComparison } from './served.ts'

const [records, newQueues, body] = [2_000, 15, Buffer.alloc(256)]
const types: readonly QueueType[] = ['classic', 'quorum']
const drained = (type: QueueType) => `drained (${type})`
const first = (type: QueueType) => `first message (${type})`

export function drainComparison(): Comparison<string> {
  return servedComparison({
    name: 'drain',
    title: `AMQP 0-9-1, three servers: a new queue's first message, and ${records} messages with a prefetch of 1`,
    client: installed('amqplib'),
    systems: bothVersions('amqp', 3),
    figures: types.flatMap((type): Figure[] => [
      { name: first(type), unit: ' ms', better: 'less' },
      rateFigure(drained(type)),
    ]),
    aims: [],
    measure,
  })
}

async function measure({ ports }: Brokers): Promise<Record<string, number>> {
  const open = (at: number) => connect(`amqp://127.0.0.1:${ports[at]}`, { noDelay: true })
  const connections = [await open(0), await open(1)] as const
  const [sender, worker] = [await connections[0].createConfirmChannel(), await connections[1].createChannel()]
  await worker.prefetch(1)
  const fill = async (queue: string, type: QueueType, count: number) => {
    for (const channel of [sender, worker]) await channel.assertQueue(queue, { arguments: { 'x-queue-type': type } })
    for (let sent = 0; sent < count; sent++) sender.sendToQueue(queue, body, { persistent: true })
    await sender.waitForConfirms()
  }
  const figures: Record<string, number> = {}
  for (const type of types) {
    await fill(type, type, records)
    const arrivedAt = await drain(worker, type, records)
    // The first half is a warm-up.
    figures[drained(type)] = (500 * records) / ((arrivedAt.at(-1) as number) - (arrivedAt[records / 2] as number))
    const firstMs: number[] = []
    for (let at = 0; at < newQueues; at++) {
      const began = performance.now()
      await fill(`${type}-${at}`, type, 1)
      await drain(worker, `${type}-${at}`, 1)
      firstMs.push(performance.now() - began)
    }
    figures[first(type)] = medianOf(firstMs)
  }
  await Promise.all(connections.map((connection) => connection.close()))
  return figures
}

/** Returns the times at which the messages arrived. */
function drain(worker: Channel, queue: string, count: number): Promise<number[]> {
  const arrivedAt: number[] = []
  return new Promise((resolve, reject) => {
    worker
      .consume(queue, (message) => {
        if (message === null) return reject(new Error(`the consumer of ${queue} was cancelled`))
        worker.ack(message)
        if (arrivedAt.push(performance.now()) === count) resolve(arrivedAt)
      })
      .catch(reject)
  })
}
