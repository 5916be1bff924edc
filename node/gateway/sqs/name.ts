/** Names of queues, as URLs and ARNs have them. There are no accounts, so all queues are in account 000000000000. */
import { invalid, missing, noQueue } from './error.ts'

const account = '000000000000'

/** Where a client believes itself to be. Answers repeat it. */
export interface Place {
  /** `http://HOST:PORT` */
  endpoint: string
  region: string
}

export const isFifoName = (name: string): boolean => name.endsWith('.fifo')

export function urlOf(queue: string, { endpoint }: Place): string {
  return `${endpoint}/${account}/${queue}`
}

export function arnOf(queue: string, { region }: Pick<Place, 'region'>): string {
  return `arn:aws:sqs:${region}:${account}:${queue}`
}

/** Takes a plain name too, as AWS does. */
export function nameInUrl(url: string | undefined): string {
  if (url === undefined || url === '') throw missing('QueueUrl')
  const path = url.endsWith('/') ? url.slice(0, -1) : url
  const name = path.slice(path.lastIndexOf('/') + 1)
  if (name === '') throw noQueue()
  return name
}

export function splitUrl(url: string): [path: string, search: string] {
  const at = url.indexOf('?')
  return at < 0 ? [url, ''] : [url.slice(0, at), url.slice(at + 1)]
}

/** Undefined if it is no ARN of a queue. */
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
