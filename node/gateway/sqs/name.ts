/**
 * Converts between a queue's stored name, which Grapevine uses internally, and the queue's SQS URL or ARN. All other
 * files in this directory refer to queues by their stored names.
 *
 * A namespace whose name has twelve digits represents the AWS account with that id. The default namespace represents
 * the account 000000000000. A tenant's account is a namespace such as `acme/111122223333`.
 */

import { defaultNamespace, forwardingQueue, nameOf, namespaceOf, storedNameOf } from '../../base/wire/namespace.ts'
import type { User } from '../../broker/permissions.ts'
import { invalid, missing, noQueue } from './error.ts'

const defaultAccount = '000000000000'
export const accountOf = (namespace: string): string =>
  /^(?:[-=:.\w]+\/)?(\d{12})$/.exec(namespace)?.[1] ?? defaultAccount
const isAccount = (namespace: string) => accountOf(namespace) !== defaultAccount

/**
 * Returns the namespace in which a request runs. `named` is the AWS account id in the request, if any.
 *
 * A namespace whose name has twelve digits represents an AWS account. If the user has no such namespace, `named` is
 * ignored and the default namespace is used. An application that has migrated from Amazon can therefore keep its old
 * queue URLs, which contain its AWS account id.
 */
export function namespaceFor(user: User, named = ''): string {
  const own = user.namespaces.find(isAccount)
  if (own === undefined || named === defaultAccount) return defaultNamespace
  return isAccount(named) ? (user.namespaces.find((each) => accountOf(each) === named) ?? named) : own
}

/**
 * Returns the name under which Grapevine stores an SQS queue. In the default namespace, the name is used unchanged.
 * This lets SQS clients use queues that were created through other protocols, even if SQS does not allow their names.
 */
export function storedIn(namespace: string, name: string): string {
  if (namespace === defaultNamespace && name !== forwardingQueue) return name
  return storedNameOf(namespace, name) ?? ''
}

/**
 * Returns the stored name for the SQS queue `name`. The AWS account is taken from `stored`, which is the stored name of
 * another queue.
 */
export function storedInAccountOf(stored: string, name: string): string {
  const namespace = namespaceOf(stored)
  return storedIn(isAccount(namespace) ? namespace : defaultNamespace, name)
}

/** The inverse of `storedIn`: returns the account and the SQS name of a stored queue. */
export function addressOf(stored: string): { account: string; name: string } {
  const [namespace, name] = [namespaceOf(stored), nameOf(stored)]
  if (isAccount(namespace)) return { account: accountOf(namespace), name }
  return { account: defaultAccount, name: stored === storedIn(defaultNamespace, name) ? name : stored }
}

/** The endpoint and region that the client used. They are needed to build the URLs and ARNs in a response. */
export interface Place {
  /** The base URL, as `http://HOST:PORT`. */
  endpoint: string
  region: string
}

/** `endpoint` comes from the request's `Host` header, so a message to another user has one of these instead. */
export interface RequestPlace extends Place {
  /** The base URL that the operator has given for the listener. */
  advertised: string | undefined
  /** The base URL of the socket that has accepted the request. */
  local: string
}

/** Begins the name of the queue behind an HTTP subscription of SNS. SQS allows no such name. */
export const httpQueuePrefix = 'sns-http.'

export const isFifoName = (name: string): boolean => name.endsWith('.fifo')

export function urlOf(queue: string, { endpoint }: Place): string {
  const { account, name } = addressOf(queue)
  return `${endpoint}/${account}/${name}`
}

export function arnOf(queue: string, { region }: Pick<Place, 'region'>): string {
  const { account, name } = addressOf(queue)
  return `arn:aws:sqs:${region}:${account}:${name}`
}

/** Returns the stored name of the queue in a URL. Like AWS, this also accepts a plain queue name. */
export function queueInUrl(user: User, url: string | undefined): string {
  if (url === undefined || url === '') throw missing('QueueUrl')
  const levels = (url.endsWith('/') ? url.slice(0, -1) : url).split('/')
  const name = levels.at(-1) ?? ''
  if (name === '') throw noQueue()
  return storedIn(namespaceFor(user, levels.at(-2)), name)
}

/** Converts a queue's ARN to the queue's stored name. Returns an empty string if `arn` is not the ARN of a queue. */
export function queueInArn(user: User, arn: unknown): string {
  const name = nameInArn(arn)
  return name === undefined ? '' : storedIn(namespaceFor(user, String(arn).split(':')[4]), name)
}

export function splitUrl(url: string): [path: string, search: string] {
  const at = url.indexOf('?')
  return at < 0 ? [url, ''] : [url.slice(0, at), url.slice(at + 1)]
}

/** Returns the queue name in an ARN, or undefined if `arn` is not the ARN of a queue. */
export function nameInArn(arn: unknown): string | undefined {
  return typeof arn === 'string' ? /^arn:[\w-]+:sqs:[\w-]*:\d*:([\w.-]{1,249})$/.exec(arn)?.[1] : undefined
}

export function checkNewName(name: string, isFifo: boolean): void {
  if (isFifo !== isFifoName(name) || !/^[\w-]+$/.test(name.replace(/\.fifo$/, '')) || name.length > 80)
    throw invalid(
      'QueueName',
      name,
      isFifo
        ? 'The name of a FIFO queue can only include alphanumeric characters, hyphens, or underscores, must end with .fifo suffix and be 1 to 80 in length.'
        : 'Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length. Only a queue with the attribute FifoQueue ends with .fifo.',
    )
}
