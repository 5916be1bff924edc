/**
 * The application that runs on each host, written as a user would write it. It uses the unmodified AWS SDK with an SQS
 * endpoint at 127.0.0.1, and knows nothing about Grapevine. Depending on its role, it either sends messages, or
 * receives, handles and deletes them. It prints each event as a `Line`.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import {
  CreateQueueCommand,
  DeleteMessageBatchCommand,
  DeleteMessageCommand,
  GetQueueAttributesCommand,
  type Message,
  ReceiveMessageCommand,
  SendMessageBatchCommand,
  SendMessageCommand,
  SQSClient,
} from '@aws-sdk/client-sqs'
import { type Line, laneCount, type ProgramOptions } from './line.ts'

const batchSize = 10
/** How long the application waits after a failed call. */
const retryMs = 1_000
const receivers = 3
const handleMsMax = 30

const options: ProgramOptions = JSON.parse(process.argv[2] ?? '{}')
const { fifo, messages, perSecond } = options
const credentials = { accessKeyId: 'any', secretAccessKey: 'any' }
const sqs = new SQSClient({ endpoint: 'http://127.0.0.1:9324', region: 'eu-west-1', credentials })

const { QueueUrl } = await sqs.send(
  new CreateQueueCommand({
    QueueName: fifo ? 'jobs.fifo' : 'jobs',
    Attributes: { VisibilityTimeout: String(options.visibilityMs / 1_000), ...(fifo && { FifoQueue: 'true' }) },
  }),
)
tell({ type: 'ready' })

function tell(line: Line): void {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

function failed(what: string, error: unknown): number {
  const { name, message, $metadata } = error as Error & { $metadata?: { attempts?: number } }
  tell({ type: 'failed', what, error: `${name}: ${message}`, at: Date.now() })
  return $metadata?.attempts ?? 1
}

function entryOf(id: number) {
  const ids = fifo ? { MessageGroupId: `lane-${id % laneCount}`, MessageDeduplicationId: `id-${id}` } : {}
  return { MessageBody: String(id), ...ids }
}

/** Sends a batch, and resolves with the ids of the accepted messages. */
async function sendBatch(ids: readonly number[]): Promise<number[]> {
  const Entries = ids.map((id) => ({ Id: String(id), ...entryOf(id) }))
  try {
    const { Successful = [], $metadata } = await sqs.send(new SendMessageBatchCommand({ QueueUrl, Entries }))
    tell({ type: 'tried', ids: [...ids], attempts: $metadata.attempts ?? 1 })
    for (const { Id, MessageId = '' } of Successful)
      tell({ type: 'accepted', id: Number(Id), message: MessageId, at: Date.now() })
    return Successful.map(({ Id }) => Number(Id))
  } catch (error) {
    tell({ type: 'tried', ids: [...ids], attempts: failed('SendMessageBatch', error) })
    return []
  }
}

async function sendOne(id: number): Promise<number[]> {
  try {
    const { MessageId = '', $metadata } = await sqs.send(new SendMessageCommand({ QueueUrl, ...entryOf(id) }))
    tell({ type: 'tried', ids: [id], attempts: $metadata.attempts ?? 1 })
    tell({ type: 'accepted', id, message: MessageId, at: Date.now() })
    return [id]
  } catch (error) {
    tell({ type: 'tried', ids: [id], attempts: failed('SendMessage', error) })
    return []
  }
}

/** Sends the messages of ten lanes. Each round sends one message per lane, and retries until all ten are accepted. */
async function sendLanes(first: number): Promise<void> {
  const start = Date.now()
  for (let round = 0, from = first; from < messages; round++, from += laneCount) {
    await sleep(Math.max(0, start + (round * laneCount * 1_000) / perSecond - Date.now()))
    let left = Array.from({ length: batchSize }, (_, i) => from + i).filter((id) => id < messages)
    const all = left
    while (left.length > 0) {
      const accepted = round % 4 === 0 ? (await Promise.all(left.map(sendOne))).flat() : await sendBatch(left)
      left = left.filter((id) => !accepted.includes(id))
      if (left.length > 0) await sleep(retryMs)
    }
    // Imitate an application that is unsure whether a send succeeded, and resends with the same deduplication ids.
    if (fifo && round % 10 === 5) await sendBatch(all)
  }
}

let lastDelivery = 0

async function receive(): Promise<void> {
  for (let turn = 0; ; turn++) {
    try {
      const { Messages = [] } = await sqs.send(
        new ReceiveMessageCommand({ QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 20 }),
      )
      const deliveries = Messages.map((message) => ({ message, delivery: ++lastDelivery }))
      for (const { message, delivery } of deliveries) {
        const { Body, MessageId = '' } = message
        tell({ type: 'received', id: Number(Body), message: MessageId, delivery, at: Date.now() })
      }
      await sleep(Math.random() * handleMsMax)
      if (deliveries.length > 0) await remove(deliveries, turn % 2 === 0)
    } catch (error) {
      failed('ReceiveMessage', error)
      await sleep(retryMs)
    }
  }
}

/** Deletes handled messages. If a deletion fails, the message is redelivered, as in Amazon SQS. */
async function remove(deliveries: readonly { message: Message; delivery: number }[], isBatch: boolean): Promise<void> {
  try {
    if (isBatch) {
      const Entries = deliveries.map(({ message: { ReceiptHandle = '' }, delivery }) => ({
        Id: String(delivery),
        ReceiptHandle,
      }))
      const { Successful = [], Failed = [] } = await sqs.send(new DeleteMessageBatchCommand({ QueueUrl, Entries }))
      tell({ type: 'deleted', deliveries: Successful.map(({ Id }) => Number(Id)), at: Date.now() })
      for (const { Code, Message } of Failed) failed('DeleteMessageBatch', { name: Code, message: Message })
    } else
      for (const { message, delivery } of deliveries) {
        await sqs.send(new DeleteMessageCommand({ QueueUrl, ReceiptHandle: message.ReceiptHandle }))
        tell({ type: 'deleted', deliveries: [delivery], at: Date.now() })
      }
  } catch (error) {
    failed('DeleteMessage', error)
  }
}

async function count(): Promise<void> {
  try {
    const AttributeNames = [
      'ApproximateNumberOfMessages' as const,
      'ApproximateNumberOfMessagesNotVisible' as const,
      'ApproximateNumberOfMessagesDelayed' as const,
    ]
    const { Attributes = {} } = await sqs.send(new GetQueueAttributesCommand({ QueueUrl, AttributeNames }))
    tell({ type: 'left', count: Object.values(Attributes).reduce((sum, each) => sum + Number(each), 0) })
  } catch (error) {
    failed('GetQueueAttributes', error)
  }
}

if (options.role === 'send') {
  await Promise.all(Array.from({ length: laneCount / batchSize }, (_, i) => sendLanes(i * batchSize)))
  for (;;) {
    await count()
    await sleep(1_000)
  }
} else await Promise.all(Array.from({ length: receivers }, receive))
