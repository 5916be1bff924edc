/** One request of SNS, after its user has logged in. */
import type { User } from '../../broker/permissions.ts'
import type { Broker } from '../contract.ts'
import type { RequestPlace } from '../sqs/name.ts'
import type { Tree } from '../sqs/query.ts'
import type { Queues } from '../sqs/queues.ts'
import type { RecentAnswers } from '../sqs/recent.ts'
import type { Signer } from './signer.ts'

export interface PublishedIds {
  MessageId: string
  SequenceNumber?: string
}

export interface Call {
  input: Tree
  user: User
  place: RequestPlace
  /** The value of the `X-Amzn-Trace-Id` header. */
  trace: string | undefined
  broker: Broker
  queues: Queues
  signer: Signer
  /** The messages that this peer has recently published to FIFO topics, by deduplication id. */
  published: RecentAnswers<PublishedIds>
}

export type Action = (call: Call) => Promise<object>
