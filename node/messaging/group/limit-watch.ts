/**
 * Notifies the user when a limit stalls a group on this peer or makes it lose data. Each condition is reported once.
 */
import { limits } from '../../base/limits.ts'
import type { TopicName } from '../../base/types.ts'
import { passingKindOf } from '../../base/wire/topic.ts'
import { type OnLimit, type Stall, StallAlerts } from '../topic/stall-alerts.ts'
import type { Duplicates } from './delivery/duplicates.ts'
import type { StoppedAt } from './delivery/read-limit.ts'
import type { Reader } from './delivery/reader.ts'
import type { Progress } from './progress/progress.ts'
import { queueGroup } from './settings.ts'

interface Place {
  topic: TopicName
  group: string
}

export interface WatchedParts {
  reader: Reader
  duplicates: Duplicates
  progress: Progress
}

/**
 * How long a group must be stalled before we warn the user. The delay is meant to outlast a short burst of load, and
 * its value is an estimate.
 */
const patienceMs = 10_000

export class LimitWatch {
  readonly #place: Place
  readonly #onLimit: OnLimit
  readonly #stallAlerts: StallAlerts
  readonly #reportedLosses = new Set<Stall['limit'] | 'retention'>()
  #hasTooManyMembers = false
  #isChecking = false

  constructor(place: Place, onLimit: OnLimit) {
    this.#place = place
    this.#onLimit = onLimit
    this.#stallAlerts = new StallAlerts(onLimit)
  }

  onIgnoredMember(): void {
    this.#hasTooManyMembers = true
  }

  async check({ reader, duplicates, progress }: WatchedParts, sinceMs: number): Promise<void> {
    if (this.#isChecking) return
    this.#isChecking = true
    try {
      const found = new Map<object, Stall>()
      const add = (part: object, limit: Exclude<keyof typeof sentences, 'retention'>, afterMs: number) =>
        found.set(part, { ...this.#about(limit), limit, step: 0, patienceMs: afterMs })
      const stopped: StoppedAt | undefined = await reader.stoppedAt()
      if (stopped !== undefined) add(reader, stopped, patienceMs)
      if (progress.isForgetting) add(progress, 'groupAttemptsMax', patienceMs)
      if (this.#hasTooManyMembers) add(this, 'groupMembersMax', limits.groupSweepMs)
      this.#hasTooManyMembers = false
      this.#stallAlerts.look(found, sinceMs)
      if (duplicates.hasForgotten) this.#reportLoss('queueDedupMax')
      if (reader.hasMissed()) this.#reportLoss(this.#isPassing ? 'passingBytesMax' : 'retention')
    } finally {
      this.#isChecking = false
    }
  }

  get #isPassing(): boolean {
    return passingKindOf(this.#place.topic) !== undefined
  }

  #reportLoss(limit: 'queueDedupMax' | 'passingBytesMax' | 'retention'): void {
    if (this.#reportedLosses.has(limit)) return
    this.#reportedLosses.add(limit)
    const { topic, reason } = this.#about(limit)
    this.#onLimit(limit, reason, topic)
  }

  #about(limit: keyof typeof sentences): { topic: TopicName; reason: string } {
    return { topic: this.#place.topic, reason: `${nameOf(this.#place)} ${sentences[limit]}` }
  }
}

const sentences = {
  queueDelayedMax: `has stopped delivering on this peer: ready messages are behind ${limits.queueDelayedMax} delayed messages, which is the most that a peer keeps in memory. Receive on more peers to spread the delayed messages, or send messages closer to their due time.`,
  groupBlockedMax: `has stopped delivering on this peer: ${limits.groupBlockedMax} records are waiting for earlier records with the same key, and records with other keys are behind them. Acknowledge the records in flight, or use more keys.`,
  groupAttemptsMax: `is losing delivery counts: ${limits.groupAttemptsMax} delivered records are unacknowledged, so some may never become dead letters. Find out why they fail, or pause the consumers until they can process records again.`,
  groupMembersMax: `has more than ${limits.groupMembersMax} members: additional members are ignored, and receive either no records or duplicates. Run fewer members with a higher \`concurrency\`.`,
  queueDedupMax: `may deliver duplicates: more than ${limits.queueDedupMax} deduplication ids arrived within ${limits.queueDedupMs / 60_000} minutes, so the oldest were forgotten. Set \`dedupId\` only on messages that may be sent twice, or use several queues.`,
  passingBytesMax: `lost requests: more than ${limits.passingBytesMax / 2 ** 20} MiB of requests were waiting, and the oldest were removed unread. Start more responders, or send smaller requests.`,
  retention:
    'missed records: retention removed them before they were delivered. Start more consumers, or increase the retention of the topic.',
} as const

function nameOf({ topic, group }: Place): string {
  if (group === queueGroup) return `Queue ${topic}`
  const kind = passingKindOf(topic)
  return kind === undefined ? `Group ${group} on ${topic}` : `The responders on ${topic.slice(kind.length)}`
}

/**
 * Returns the warning that a group has lost control messages, because no snapshot covered them before they were
 * removed. `place` has the names of the group and its topic, and is undefined if we do not know them.
 */
export function lostMessagesReason(control: TopicName, place: Place | undefined): string {
  const name = place === undefined ? `The group with the control topic ${control}` : nameOf(place)
  return `${name} may redeliver acknowledged records: its control topic grew beyond ${limits.groupNoticeBytesMax / 2 ** 20} MiB without a snapshot, so the oldest control messages were removed. Run at least one member on a peer that is not overloaded.`
}
