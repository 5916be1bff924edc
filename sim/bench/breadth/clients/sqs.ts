/** Amazon SQS. Concurrent messages to one queue share a batch. */
import { inBatches } from '../../batches.ts'
import { checkBatch, type Received, Requests } from '../../systems/sqs-client.ts'
import { type Client, prefetch, type Target } from '../client.ts'
import { polling } from './polling.ts'

const batch = { messages: 10, bytes: 250_000 }

export async function openSqs({ port }: Target): Promise<Client> {
  const requests = new Requests(`http://127.0.0.1:${port}`)
  const urls = new Map<string, string>()
  const ask = (action: string, name: string, input: object) =>
    requests.ask(action, { QueueUrl: urls.get(name), ...input })
  const askForAll = async (action: string, name: string, entries: object[]) => {
    const Entries = entries.map((entry, at) => ({ Id: String(at), ...entry }))
    checkBatch(await ask(action, name, { Entries }), Entries.length)
  }
  const send = (name: string, bodies: string[]) => {
    const entries = bodies.map((MessageBody) => ({ MessageBody }))
    return entries.length > 1
      ? askForAll('SendMessageBatch', name, entries)
      : ask('SendMessage', name, { ...entries[0] })
  }
  const poll = async (name: string) => {
    const terms = { MaxNumberOfMessages: batch.messages, WaitTimeSeconds: 1 }
    const { Messages = [] } = (await ask('ReceiveMessage', name, terms)) as Received
    const receipts = Messages.map(({ ReceiptHandle }) => ({ ReceiptHandle }))
    return { bodies: Messages.map(({ Body }) => Body), ack: () => askForAll('DeleteMessageBatch', name, receipts) }
  }
  return {
    queue: {
      async declare(name) {
        const { QueueUrl } = (await requests.ask('CreateQueue', { QueueName: name })) as { QueueUrl: string }
        urls.set(name, QueueUrl)
      },
      sender: (name, bytesMax) =>
        inBatches(Math.min(batch.messages, Math.floor(batch.bytes / bytesMax)), (bodies) => send(name, bodies)),
      consume: (name, inbox) =>
        polling(inbox, Math.ceil(Math.min(prefetch, inbox.count) / batch.messages), () => poll(name)),
    },
  }
}
