/** A peer that serves SQS on a free port of loopback, and the unmodified AWS SDK with dummy credentials. */

import * as sqs from '@aws-sdk/client-sqs'
import { type QueueAttributeName, SQSClient, type SQSClientConfig } from '@aws-sdk/client-sqs'
import * as assert from 'uvu/assert'
import type { Peer } from '../../../node/index.ts'
import { type SqsServer, serveSqs } from '../../../node/sqs.ts'
import { peerOf } from '../../helper/mesh.ts'
import type { TestTools } from '../../helper/suite.ts'

process.env.AWS_EC2_METADATA_DISABLED = 'true'

type Use = TestTools['use']
type Attributes = Partial<Record<QueueAttributeName, string>>

export interface Endpoint {
  peer: Peer
  server: SqsServer
  client: SQSClient
}

export async function endpointOf(use: Use, peer?: Peer): Promise<Endpoint> {
  const served = peer ?? (await peerOf(use))
  const server = use(await serveSqs({ peer: served, listen: '127.0.0.1:0' }))
  return { peer: served, server, client: clientOf(use, server) }
}

function clientOf(use: Use, { endpoint }: SqsServer): SQSClient {
  const credentials = { accessKeyId: 'dummy', secretAccessKey: 'dummy' }
  const config: SQSClientConfig = { endpoint, region: 'eu-west-1', credentials, maxAttempts: 1 }
  const client = new SQSClient(config)
  use(() => client.destroy())
  return client
}

export async function queueIn({ client }: Endpoint, name: string, attributes: Attributes = {}): Promise<string> {
  const created = await client.send(new sqs.CreateQueueCommand({ QueueName: name, Attributes: attributes }))
  return created.QueueUrl ?? ''
}

/** Receives until there are so many messages, or none for two seconds. */
export async function receiveFrom(
  { client }: Endpoint,
  QueueUrl: string,
  options: Omit<sqs.ReceiveMessageCommandInput, 'QueueUrl'> = {},
): Promise<sqs.Message[]> {
  const asked = { MaxNumberOfMessages: 10, WaitTimeSeconds: 2, ...options }
  const { Messages = [] } = await client.send(new sqs.ReceiveMessageCommand({ QueueUrl, ...asked }))
  return Messages
}

/** The name of the error by which a request is refused, and what it says. */
export async function refusalOf(request: Promise<unknown>): Promise<string> {
  const outcome = await request.then(
    () => 'accepted',
    (error: Error) => `${error.name}: ${error.message}`,
  )
  assert.is.not(outcome, 'accepted')
  return outcome
}

export const arnOf = (queue: string) => `arn:aws:sqs:eu-west-1:000000000000:${queue}`
