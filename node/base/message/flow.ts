/** The headers of a flow. A parent and its children are one family, which a random token names. */
import type { Headers, TopicName } from '../types.ts'
import { isTopicName } from '../wire/topic.ts'
import { flowHeaders } from './headers.ts'

export interface AsParent {
  readonly family: string
  readonly count: number
  readonly onChildFailure: 'fail' | 'ignore'
  /** Set if the parent was a dead letter, so that its children will not report again. */
  readonly isRetried: boolean
}

export interface AsChild {
  readonly family: string
  readonly index: number
  /** The parent's queue. */
  readonly queue: TopicName
}

export function parentHeadersOf({ family, count, onChildFailure, isRetried }: AsParent): Headers {
  return { [flowHeaders.children]: `${family} ${count} ${onChildFailure}${isRetried ? ' retried' : ''}` }
}

export function childHeadersOf({ family, index, queue }: AsChild): Headers {
  return { [flowHeaders.parent]: `${family} ${index} ${queue}` }
}

export function asParent(headers: Headers): AsParent | undefined {
  const text = headers[flowHeaders.children]
  const found = text === undefined ? null : /^([0-9a-f]{32}) (\d{1,6}) (fail|ignore)( retried)?$/.exec(text)
  if (found === null) return undefined
  const [, family = '', count, onChildFailure, retried] = found
  return { family, count: Number(count), onChildFailure: onChildFailure as 'fail', isRetried: retried !== undefined }
}

export function asChild(headers: Headers): AsChild | undefined {
  const text = headers[flowHeaders.parent]
  const found = text === undefined ? null : /^([0-9a-f]{32}) (\d{1,6}) (\S+)$/.exec(text)
  if (found === null) return undefined
  const [, family = '', index, queue = ''] = found
  return isTopicName(queue) ? { family, index: Number(index), queue } : undefined
}

/** Returns the headers with which a dead letter takes its place in its flow again. */
export function flowHeadersToRetry(headers: Headers): Headers {
  const parent = asParent(headers)
  const child = asChild(headers)
  return { ...(parent && parentHeadersOf({ ...parent, isRetried: true })), ...(child && childHeadersOf(child)) }
}
