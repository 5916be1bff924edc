/** The unmodified AWS SDKs for SNS and SQS, pointed at a peer on loopback. */
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { endpointOf } from '../sqs/endpoint.ts'

export const queueArnOf = (name, account = '000000000000') => `arn:aws:sqs:eu-west-1:${account}:${name}`
export const raw = { RawMessageDelivery: 'true' }

export function clientsAt(use, endpoint, accessKeyId = 'any') {
  const credentials = { accessKeyId, secretAccessKey: 'secret' }
  const config = { endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 }
  const [sns, sqs] = [new SNS(config), new SQS(config)]
  for (const client of [sns, sqs]) use(() => client.destroy())
  return {
    sns,
    sqs,
    async topic(Name, more = {}) {
      const Attributes = { ...(Name.endsWith('.fifo') && { FifoTopic: 'true' }), ...more }
      return (await sns.createTopic({ Name, Attributes })).TopicArn
    },
    /** Creates the queue, and resolves with the ARN of its subscription. */
    async subscribe(TopicArn, QueueName, Attributes = {}) {
      await sqs.createQueue({ QueueName, Attributes: QueueName.endsWith('.fifo') ? { FifoQueue: 'true' } : {} })
      const asked = { TopicArn, Protocol: 'sqs', Endpoint: queueArnOf(QueueName), Attributes }
      return (await sns.subscribe(asked)).SubscriptionArn
    },
    /** Receives and deletes `count` messages, and any that follow within a second. */
    async drain(name, count) {
      const QueueUrl = `${endpoint}/000000000000/${name}`
      const asked = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1, AttributeNames: ['All'] }
      const all = []
      for (;;) {
        const { Messages = [] } = await sqs.receiveMessage({ ...asked, MessageAttributeNames: ['All'] })
        if (Messages.length === 0 && all.length >= count) return all
        for (const { ReceiptHandle } of Messages) await sqs.deleteMessage({ QueueUrl, ReceiptHandle })
        all.push(...Messages)
      }
    },
    async bodies(name, count) {
      return (await this.drain(name, count)).map(({ Body }) => Body)
    },
  }
}

export async function servedBy(use, peer = undefined) {
  const served = await endpointOf(use, peer)
  return { peer: served.peer, endpoint: served.server.endpoint, ...clientsAt(use, served.server.endpoint) }
}
