/**
 * Amazon SNS, on the port of SQS. `../sqs/server.ts` logs the user in, and loads this file on first use. See
 * docs/protocols/sns.md.
 *
 * - `topic.ts` stores a topic as an exchange, and `subscription.ts` stores a subscription as a binding.
 * - `topic-actions.ts`, `subscription-actions.ts`, `tags.ts` and `publish.ts` have the actions.
 * - `filter.ts` chooses the subscriptions for a message, and `fan-out.ts` sends it to their queues as SQS does.
 * - `http-actions.ts` and `http-queue.ts` store an HTTP subscription as a queue with a push, and `signer.ts` signs.
 */
import type { Broker } from '../contract.ts'
import { accountOf, namespaceFor } from '../sqs/name.ts'
import { parametersIn } from '../sqs/query.ts'
import type { Queues } from '../sqs/queues.ts'
import { RecentAnswers } from '../sqs/recent.ts'
import type { Action, Call } from './call.ts'
import { SnsError, snsErrorOf } from './error.ts'
import { confirmSubscription } from './http-actions.ts'
import { addPermission, removePermission } from './permission.ts'
import { publish, publishBatch } from './publish.ts'
import { Signer } from './signer.ts'
import {
  getSubscriptionAttributes,
  listSubscriptions,
  listSubscriptionsByTopic,
  setSubscriptionAttributes,
  subscribe,
  unsubscribe,
} from './subscription-actions.ts'
import { listTagsForResource, tagResource, untagResource } from './tags.ts'
import { createTopic, deleteTopic, getTopicAttributes, listTopics, setTopicAttributes } from './topic-actions.ts'
import { answerOf, errorAnswerOf, neededText } from './wire.ts'

export const actions: ReadonlyMap<string, Action> = new Map(
  Object.entries({
    AddPermission: addPermission,
    ConfirmSubscription: confirmSubscription,
    CreateTopic: createTopic,
    DeleteTopic: deleteTopic,
    GetCallerIdentity: getCallerIdentity,
    GetSubscriptionAttributes: getSubscriptionAttributes,
    GetTopicAttributes: getTopicAttributes,
    ListSubscriptions: listSubscriptions,
    ListSubscriptionsByTopic: listSubscriptionsByTopic,
    ListTagsForResource: listTagsForResource,
    ListTopics: listTopics,
    Publish: publish,
    PublishBatch: publishBatch,
    RemovePermission: removePermission,
    SetSubscriptionAttributes: setSubscriptionAttributes,
    SetTopicAttributes: setTopicAttributes,
    Subscribe: subscribe,
    TagResource: tagResource,
    Unsubscribe: unsubscribe,
    UntagResource: untagResource,
  }),
)

/** The longest name is `PublishBatchRequestEntries.member.1.MessageAttributes.entry.1.Value.DataType`. */
const depthMax = 8

interface Request extends Pick<Call, 'user' | 'place' | 'trace'> {
  body: Buffer
  url: string
  requestId: string
  onAction(action: string): void
  hasLeft(): boolean
}

export class SnsService {
  readonly #shared: Pick<Call, 'broker' | 'queues' | 'published' | 'signer'>

  constructor(broker: Broker, queues: Queues) {
    this.#shared = { broker, queues, published: new RecentAnswers(broker.clock), signer: new Signer(broker) }
  }

  certificate(id: string): Promise<string | undefined> {
    return this.#shared.signer.certificate(id)
  }

  /** Resolves with the XML of the result or of the error. */
  async answer({
    body,
    url,
    requestId,
    onAction,
    hasLeft,
    ...caller
  }: Request): Promise<{ status: number; body: string }> {
    let action = ''
    try {
      const input = parametersIn(body, url, depthMax)
      action = neededText(input, 'Action')
      const act = actions.get(action)
      if (act === undefined) throw unsupported(action)
      onAction(action)
      const waiting = /^(Get|List|Publish)/.test(action) ? undefined : this.#shared.broker.view.current()
      if (await waiting?.then(hasLeft)) return { status: 408, body: '' }
      return { status: 200, body: answerOf(action, await act({ ...this.#shared, ...caller, input }), requestId) }
    } catch (error) {
      const failure = snsErrorOf(error, action === 'CreateTopic' ? 'TopicLimitExceeded' : undefined)
      return { status: failure.status, body: errorAnswerOf(failure, requestId) }
    }
  }
}

/** This action belongs to STS. Tools such as Terraform ask for their account before anything else. */
async function getCallerIdentity({ user }: Call): Promise<object> {
  const Account = accountOf(namespaceFor(user))
  return {
    UserId: user.name || Account,
    Account,
    Arn: `arn:aws:iam::${Account}:${user.name ? `user/${user.name}` : 'root'}`,
  }
}

function unsupported(action: string): SnsError {
  const sentence = `Grapevine does not support the action ${action.slice(0, 100)}. It serves SNS's topics, their tags, subscriptions of SQS queues and HTTP endpoints, and STS's GetCallerIdentity.`
  return new SnsError('InvalidAction', sentence)
}
