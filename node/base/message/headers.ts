/** The names of the headers that Grapevine itself writes. All begin with `ownPrefix`, and all values are strings. */
import { subjectHeaders } from '../wire/subject.ts'

export const ownPrefix = 'grapevine-'

export const sendHeaders = {
  /** `notBefore` and `expires` are absolute times, in ms. */
  notBefore: 'grapevine-not-before',
  expires: 'grapevine-expires',
  /** The time at which the message expires once it is a dead letter. The value `true` means the time in `expires`. */
  expiresDead: 'grapevine-expires-dead',
  /** Set if `expires` follows later changes of the queue's SQS retention period. See `Retained`. */
  retained: 'grapevine-retained',
  /** The priority, from 0 to 9. */
  priority: 'grapevine-priority',
  /** A priority from 0 to 255. Replaces `priority` in a queue with more than ten priority levels. */
  level: 'grapevine-level',
  /** The priority that the sender requested, from 0 to 255. Only a queue with `maxPriority` uses it. */
  rank: 'grapevine-rank',
  tenant: 'grapevine-tenant',
  /** The message group. All messages of a group go to one consumer, in order. */
  group: 'grapevine-group',
  dedup: 'grapevine-dedup',
  dedupScope: 'grapevine-dedup-scope',
  job: 'grapevine-job',
} as const

/**
 * Asks the leader to drop the message if it knows the job. The leader removes this header, so a consumer that sends a
 * received message again never loses it as a duplicate of itself.
 */
export const newJobHeader = 'grapevine-job-new'
/** Marks a record of a queue's log that is no message, but says how a job or a job's child has ended. */
export const jobEndHeader = 'grapevine-job-end'
/** These tie a parent to its children. See `flow.ts`. */
export const flowHeaders = { children: 'grapevine-job-children', parent: 'grapevine-job-parent' } as const

/** The header `retained` holds these numbers, in this order, with spaces between them. */
export interface Retained {
  /** When the retention period that the sender knew was set. */
  readonly since: number
  /** The time from the send to `expires`. */
  readonly ms: number
  /** The time to live from the sender or from a policy, which no change of the retention period extends. */
  readonly ownMs?: number | undefined
}

export function retainedText({ since, ms, ownMs }: Retained): string {
  return [since, ms, ...(ownMs === undefined ? [] : [ownMs])].map(Math.ceil).join(' ')
}

export function retainedIn(headers: Readonly<Record<string, string>>): Retained | undefined {
  const [, since, ms, own] = /^(\d{1,15}) (\d{1,15})(?: (\d{1,21}))?$/.exec(headers[sendHeaders.retained] ?? '') ?? []
  if (ms === undefined) return undefined
  return { since: Number(since), ms: Number(ms), ownMs: own === undefined ? undefined : Number(own) }
}

/** The sequence number of a message that an SQS client has sent to a FIFO queue. */
export const fifoSequenceHeader = 'grapevine-sqs-sequence'

/** On a message for an HTTP subscription of SNS: its type or `Raw`, a space, and its message id. */
export const snsHeader = 'grapevine-sns'

/** The prefix of the deduplication ids that an atomic commit gives to its messages. */
export const commitDedupPrefix = 'grapevine-commit-'
/** The prefix of the deduplication ids that let a client repeat a send on another peer. */
export const clientDedupPrefix = 'grapevine-client-'

/** On a message that has moved from a queue's topic into its log: its number of deliveries so far, or `finished`. */
export const movedHeader = 'grapevine-moved'

export const scheduleHeaders = {
  id: 'grapevine-schedule',
  /** The number of messages that the schedule has sent before this one. */
  occurrence: 'grapevine-occurrence',
} as const

export const routingHeaders = {
  exchange: 'grapevine-exchange',
  route: 'grapevine-route',
  /** Additional routing keys, as a JSON array. */
  moreRoutes: 'grapevine-more-routes',
} as const

export const deadLetterHeaders = {
  reason: 'grapevine-dead-reason',
  /** The reason that a consumer gave last. */
  error: 'grapevine-dead-error',
  group: 'grapevine-dead-group',
  topic: 'grapevine-dead-topic',
  /**
   * Replaces `topic` if the record came from a log. `feed` then holds the partition's topic, and `index` the offset.
   */
  log: 'grapevine-dead-log',
  feed: 'grapevine-dead-feed',
  index: 'grapevine-dead-index',
  publisher: 'grapevine-dead-publisher',
  time: 'grapevine-dead-time',
  attempts: 'grapevine-dead-attempts',
  /** Marks a record whose value really is empty. See `queue/redrive.ts`. */
  isEmpty: 'grapevine-dead-empty',
} as const

/**
 * When a dead letter is dead-lettered again, its existing `grapevine-dead-` headers get this prefix. Headers that
 * already have the prefix are dropped.
 */
export const earlierPrefix = 'grapevine-earlier-'
/** The dead-letter history. See `deaths.ts`. */
export const deathsHeader = 'grapevine-deaths'
/** The types of the application properties. See `properties.ts`. */
export const typesHeader = 'grapevine-types'
/** The widths of the properties that are numbers, where the text alone implies another width. See `properties.ts`. */
export const widthsHeader = 'grapevine-widths'
/** The fields of a JMS message that no other header holds. See `jms.ts`. */
export const jmsHeaders = {
  timestamp: 'grapevine-jms-timestamp',
  expiration: 'grapevine-jms-expiration',
  isTransient: 'grapevine-jms-transient',
  groupSequence: 'grapevine-jms-group-sequence',
} as const
/** The length of the body in bytes. Set only if the value has more headers after the body. See `overflow.ts`. */
export const bodyBytesHeader = 'grapevine-body-bytes'
/** On a copy that compaction has made: the identity of the original. */
export const copyHeader = 'grapevine-copy-of'
/** On a redriven record: the only group that receives it. */
export const recipientHeader = 'grapevine-for'
/** On a record that is redriven to a group: lets the group skip it after a seek. See `topic/recipient.ts`. */
export const redrivenHeader = 'grapevine-redriven'
/** The user who has sent a message through SQS. */
export const senderHeader = 'grapevine-sqs-sender'

export const linkHeaders = {
  /** The meshes that a message has left, after a hash of the queue, topic, log or subject that it travels in. */
  via: 'grapevine-via',
  /** On a record of a log: where a link first read it. See `forward/birth.ts`. */
  birth: 'grapevine-birth',
  /** On a message of a subject: the ids of the bound logs that a link has already stored it in. */
  storedIn: 'grapevine-stored-in',
} as const

/** A link writes these for consumers. Only a destination without a leader gets the stable id. */
export const stampHeaders = { link: 'x-link', id: 'x-link-id' } as const

/**
 * Returns the stamps of a message that has crossed a link. A protocol that keeps its properties in their own encoding
 * must put the stamps in place of the sender's properties with these names, and remove those that are undefined.
 */
export function stampsIn(headers: Readonly<Record<string, string>>): Record<string, string | undefined> | undefined {
  const [link, id] = [headers[stampHeaders.link], headers[stampHeaders.id]]
  // The readers of subjects do not get `via`.
  if (link === undefined || (id ?? headers[linkHeaders.via]) === undefined) return undefined
  return { [stampHeaders.link]: link, [stampHeaders.id]: id }
}

/** These headers say where a message has been, and the peer acts on them with its own rights. */
const provenanceHeaders: ReadonlySet<string> = new Set([
  ...[deadLetterHeaders, routingHeaders, scheduleHeaders, subjectHeaders, linkHeaders, flowHeaders].flatMap((each) =>
    Object.values(each),
  ),
  ...[deathsHeader, movedHeader, copyHeader, recipientHeader, redrivenHeader, senderHeader],
])
const isProvenance = (name: string): boolean => provenanceHeaders.has(name) || name.startsWith(earlierPrefix)

/** Removes the headers that only a peer may write. A refusal would break clients that resend received headers. */
export function withoutProvenance<V>(headers: Record<string, V>): Record<string, V> {
  if (!Object.keys(headers).some(isProvenance)) return headers
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !isProvenance(name)))
}
