/**
 * Checks G1 against the disks, for every kind of client. The promised copies must exist when a message is confirmed. A
 * loss is excused only if they did, and faults have destroyed them all. Otherwise an early confirmation excuses itself.
 */
import { markOf, never } from '../disks/history.ts'
import { isQueued, type Publication } from '../history.ts'
import { type Coverage, tally } from './coverage.ts'
import type { Recorded, Violation } from './judge.ts'
import { type Verdict, verdictOf } from './server-disks.ts'

export interface Confirmation {
  /** Names the message in a violation. */
  readonly name: string
  readonly mark: string
  readonly at: number
  readonly confirmedAt: number
  /** The number of disks that the client was told of, or has asked for. Default: 1. */
  readonly disks?: number
  /** The peer that has sent the message to a queue. It counts among `disks`, although it need not store the queue. */
  readonly sender?: string
  /** Set if the client has chosen a number. By default, the guarantees give the number. */
  readonly isExact?: boolean
  /** That number. It is 0 if the publish has timed out. */
  readonly asked?: number
}

export function confirmationOf(publication: Publication): Confirmation | undefined {
  const { id, topic, at, outcome, confirm = 0 } = publication
  if (outcome === undefined || outcome.type === 'failed') return undefined
  const asked = outcome.type === 'confirmed' ? confirm : 0
  const disks = 1 + Math.max(outcome.copies, asked === 'auto' ? 0 : asked)
  const mark = isQueued(publication) ? markOf(topic, id) : markOf(outcome.feed, outcome.seq)
  return {
    name: `record ${id} of ${topic}`,
    mark,
    at,
    confirmedAt: outcome.at,
    disks,
    ...(isQueued(publication) && { sender: publication.peer }),
    isExact: asked !== 'auto',
    ...(asked !== 'auto' && { asked }),
  }
}

export function earlyConfirmations(evidence: Recorded, all: readonly Confirmation[]): Violation[] {
  const { disks } = evidence.history
  const early = disks.isWatched ? all.filter((each) => isEarly(evidence, each)) : []
  return early.slice(0, 5).map(({ name, mark, confirmedAt: at }) => {
    const holders = disks.syncedBy(mark, at).map(({ peer }) => peer)
    const text = `${name} was confirmed before its copies existed: synced on ${holders.join(', ') || 'no disk'}`
    return { promise: 'G1', at, text, ids: [] }
  })
}

/** `noun` names the messages, in the plural. */
export function copiesCoverage(evidence: Recorded, noun: string, all: readonly Confirmation[]): Coverage {
  const { disks } = evidence.history
  return tally('G1', `${noun} are replicated when confirmed`, all, (each) => {
    if (!disks.isWatched) return 'real disks are not inspected'
    const verdict = judge(evidence, each)
    return verdict === 'kept' || verdict === 'early' ? undefined : verdict
  })
}

/** Returns the reason why a confirmed message may be lost. */
export function excuseOfLoss(evidence: Recorded, confirmation: Confirmation): string | undefined {
  const loss = lossOf(evidence, confirmation.mark)
  return loss === undefined || isEarly(evidence, confirmation) ? undefined : loss
}

/** Returns the reason why a stored message may be lost. A dishonest peer may confirm a copy and never serve it. */
export function lossOf({ plan, history }: Recorded, mark: string): string | undefined {
  if (plan.damage === 'survivable') {
    const isInMemory = (name: string) => plan.peers.some((peer) => peer.name === name && peer.ephemeral)
    const isVolatile = history.disks.syncedBy(mark, history.now).every(({ peer }) => isInMemory(peer))
    return isVolatile && history.disks.lossOf(mark, isInMemory) ? 'only peers in memory had it' : undefined
  }
  const partitions = history.disks.batchesOf(mark).flatMap(({ topic }) => history.partitions.get(topic) ?? [])
  if (partitions.length > 0)
    return partitions.some(({ lostAt }) => lostAt < never) ? 'half of the voters lost data' : undefined
  const { hostile, amnesic = [] } = plan.workload
  return history.disks.lossOf(mark, (peer) => !hostile.includes(peer) && !amnesic.includes(peer))
}

function isEarly(evidence: Recorded, confirmation: Confirmation): boolean {
  return judge(evidence, confirmation) === 'early'
}

function judge(evidence: Recorded, confirmation: Confirmation): Verdict {
  const { mark, at, confirmedAt, disks = 1, sender, isExact, asked } = confirmation
  const synced = evidence.history.disks.syncedBy(mark, confirmedAt).map(({ peer }) => peer)
  const counted = sender === undefined || synced.includes(sender) ? synced.length : synced.length + 1
  if (synced.length === 0 || counted < disks) return 'early'
  return isExact && !asked ? 'kept' : verdictOf(evidence, synced, at, confirmedAt)
}
