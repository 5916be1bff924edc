/** One queue at both ends of a migration between SQS and Grapevine. */
import { hash } from 'node:crypto'
import type { SendMessageBatchRequestEntry } from '@aws-sdk/client-sqs'
import { storedNameOf } from '../../../node/base/namespace.ts'
import { countOf } from '../../output.ts'
import type { Arrivals, Backlog, Failure, MovedQueue } from '../queues/system.ts'
import type { Endpoint } from './endpoint.ts'
import { type Received, Receiver } from './receiver.ts'

export interface QueueParts {
  readonly source: Endpoint
  readonly destination: Endpoint
  readonly isWayBack: boolean
  /** Whether Grapevine has seen a client receive from the queue. */
  isPolled(storedName: string): Promise<boolean>
}

/** Every version of SQS takes a batch of this size, with its attributes. */
const batchBytesMax = 256 * 1_024
const defaultAccount = '000000000000'

export class SqsQueue implements MovedQueue<Received> {
  readonly name: string
  readonly isStream = false
  readonly hasLimits = false
  readonly #parts: QueueParts
  #receiver: Receiver | undefined

  constructor(name: string, parts: QueueParts) {
    this.name = name
    this.#parts = parts
  }

  get storedName(): string | undefined {
    if (this.#parts.isWayBack) return undefined
    const account = this.#parts.destination.urlOf(this.name).split('/').at(-2) ?? defaultAccount
    return storedNameOf(account === defaultAccount ? '/' : account, this.name)
  }

  async backlog(): Promise<Backlog> {
    const { messages, delayed } = await this.#parts.source.count(this.name)
    if (delayed > 0) return { messages, obstacle: `waiting for ${countOf(delayed, 'delayed message')}` }
    const left = Math.max(messages, this.#receiver?.held.size ?? 0)
    const isUnsure = left === 0 && !this.#receiver?.isDrained
    return { messages: left, obstacle: isUnsure ? 'checking that it is empty' : undefined }
  }

  async arrivals(): Promise<Arrivals> {
    const { messages, inFlight } = await this.#parts.destination.count(this.name)
    const { storedName } = this
    return {
      messages,
      isConsumed: inFlight > 0 || (storedName !== undefined && (await this.#parts.isPolled(storedName))),
    }
  }

  async open(): Promise<Receiver> {
    this.#receiver = new Receiver(this.#parts.source, this.name)
    return this.#receiver
  }

  async store(messages: readonly Received[]): Promise<Failure<Received> | undefined> {
    const receives = Map.groupBy(messages, ({ origin }) => origin).values()
    const failures = (await Promise.all(receives.map((each) => this.#sendInOrder(each)))).flatMap((each) => each ?? [])
    return failures[0] && { messages: failures.flatMap((each) => each.messages), problem: failures[0].problem }
  }

  async #sendInOrder(messages: readonly Received[]): Promise<Failure<Received> | undefined> {
    const entries = messages.map((each, at) => this.#entryOf(each, at))
    const bytes = entries.reduce((sum, entry) => sum + Buffer.byteLength(JSON.stringify(entry)), 0)
    const batches = bytes <= batchBytesMax ? [entries] : entries.map((entry) => [entry])
    const { destination } = this.#parts
    for (const Entries of batches) {
      const failed = await destination
        .call((sqs) => sqs.sendMessageBatch({ QueueUrl: destination.urlOf(this.name), Entries }))
        .then(
          ({ Failed = [] }) => Failed.map(({ Id, Message }) => ({ Id, problem: `${destination.name}: ${Message}` })),
          (error: Error) => [{ Id: Entries[0]?.Id, problem: error.message }],
        )
      const first = Math.min(...failed.map(({ Id }) => Number(Id)))
      if (failed[0] !== undefined) return { messages: messages.slice(first), problem: failed[0].problem }
    }
    return undefined
  }

  #entryOf({ message, id }: Received, at: number): SendMessageBatchRequestEntry {
    const { MessageGroupId, AWSTraceHeader } = message.Attributes ?? {}
    const attributes = Object.entries(message.MessageAttributes ?? {}).map(([name, given]) => {
      return [name, { DataType: given.DataType, StringValue: given.StringValue, BinaryValue: given.BinaryValue }]
    })
    return {
      Id: String(at),
      MessageBody: message.Body,
      MessageGroupId,
      // Two messages of a backlog can have the same deduplication id, if they were sent five minutes apart.
      ...(id === undefined ? { DelaySeconds: 0 } : { MessageDeduplicationId: hash('sha256', id) }),
      ...(attributes.length > 0 && { MessageAttributes: Object.fromEntries(attributes) }),
      ...(AWSTraceHeader && {
        MessageSystemAttributes: { AWSTraceHeader: { DataType: 'String', StringValue: AWSTraceHeader } },
      }),
    }
  }
}
