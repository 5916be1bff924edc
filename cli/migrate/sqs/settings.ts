/** The settings of an SQS queue in a form that both ends share: without accounts, regions, counts and defaults. */
import { z } from 'zod'
import type { Attributes, Endpoint } from './endpoint.ts'

const copied = [
  'DelaySeconds',
  'MaximumMessageSize',
  'MessageRetentionPeriod',
  'ReceiveMessageWaitTimeSeconds',
  'VisibilityTimeout',
] as const
const copiedForFifo = ['FifoQueue', 'ContentBasedDeduplication', 'DeduplicationScope', 'FifoThroughputLimit'] as const
/** These name principals and keys of one end. */
const local = ['Policy', 'KmsMasterKeyId'] as const

export interface Settings {
  readonly attributes: Attributes
  readonly tags: Record<string, string>
  readonly redrive: { readonly queue: string; readonly maxReceiveCount: number } | undefined
  readonly redriveAllow: { readonly redrivePermission: string; readonly queues: string[] | undefined } | undefined
  readonly left: readonly string[]
}

const redrivePolicy = z.object({ deadLetterTargetArn: z.string(), maxReceiveCount: z.coerce.number() })
const allowPolicy = z.object({ redrivePermission: z.string(), sourceQueueArns: z.array(z.string()).optional() })

const nameIn = (arn: string) => arn.slice(arn.lastIndexOf(':') + 1)

export async function settingsOf(end: Endpoint, queue: string): Promise<Settings> {
  const [all, tags] = await Promise.all([end.attributesOf(queue), end.tagsOf(queue)])
  const names = [...copied, ...(queue.endsWith('.fifo') ? copiedForFifo : [])].filter((name) => all[name] !== undefined)
  const redrive = all.RedrivePolicy ? redrivePolicy.parse(JSON.parse(all.RedrivePolicy)) : undefined
  const allow = all.RedriveAllowPolicy ? allowPolicy.parse(JSON.parse(all.RedriveAllowPolicy)) : undefined
  return {
    attributes: Object.fromEntries(names.map((name) => [name, all[name]])),
    tags,
    redrive: redrive && { queue: nameIn(redrive.deadLetterTargetArn), maxReceiveCount: redrive.maxReceiveCount },
    redriveAllow: allow && { redrivePermission: allow.redrivePermission, queues: allow.sourceQueueArns?.map(nameIn) },
    left: local.filter((name) => all[name]),
  }
}

/** Returns the policies that name other queues. `arn` is that of any queue at the destination. */
export function policiesOf({ redrive, redriveAllow }: Settings, arn: string): Attributes {
  const arnOf = (queue: string) => arn.slice(0, arn.lastIndexOf(':') + 1) + queue
  const { redrivePermission, queues } = redriveAllow ?? {}
  return {
    ...(redrive && {
      RedrivePolicy: JSON.stringify({
        deadLetterTargetArn: arnOf(redrive.queue),
        maxReceiveCount: redrive.maxReceiveCount,
      }),
    }),
    ...(redriveAllow && {
      RedriveAllowPolicy: JSON.stringify({ redrivePermission, sourceQueueArns: queues?.map(arnOf) }),
    }),
  }
}

/** An attribute that only one end reports is no difference, because SQS's imitations lack some. */
export function differencesOf(source: Settings, destination: Settings): string[] {
  const attributes = Object.entries(source.attributes).map(([name, value]) => {
    return [name, value, destination.attributes[name as keyof Attributes] ?? value] as const
  })
  const tagsOf = ({ tags }: Settings) => Object.entries(tags).sort()
  const pairs = [
    ...attributes,
    ['RedrivePolicy', source.redrive, destination.redrive] as const,
    ['tags', tagsOf(source), tagsOf(destination)] as const,
  ]
  return pairs.flatMap(([name, ...values]) => {
    const [wanted, found] = values.map((value) => JSON.stringify(value) ?? 'none')
    return wanted === found ? [] : `${name}: the source has ${wanted}, and the destination ${found}`
  })
}
