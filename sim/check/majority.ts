/** Checks G9 against the disks: a commit needs a majority. Also tells the judges of logs where G9 has ended. */
import { markOf, never } from '../disks/history.ts'
import type { History } from '../history.ts'
import { isServer } from '../shape.ts'
import { type Coverage, tally } from './coverage.ts'
import type { Evidence, Recorded, Violation } from './judge.ts'
import { verdictOf } from './server-disks.ts'

export interface Commit {
  /** The name or the id of the log. */
  readonly log: string
  readonly partition: number
  readonly id: number
  readonly confirmedAt: number
}

/** Returns when half of the voters of the partition, or by default of any partition, had lost data. */
export function lostAt({ plan, history }: Recorded, log: string, partition?: number): number {
  if (plan.damage === 'survivable') return never
  const ids = idsOf(history, log)
  const times = [...history.partitions].flatMap(([topic, stored]) => {
    const [, id = '', index] = topic.split('.')
    return ids.includes(id) && (partition === undefined || partition === Number(index)) ? stored.lostAt : []
  })
  return Math.min(...times)
}

/** Like `lostAt`, for the logs of a queue or group. With real processes, any server may be one of three voters. */
export function queueLostAt(recorded: Recorded, queue: string): number {
  const { plan, history } = recorded
  if (history.disks.isWatched) return Math.min(...history.groups.logsOf(queue).map((log) => lostAt(recorded, log)))
  const voters = Math.min(3, plan.peers.filter(isServer).length)
  const losers = new Set<string>()
  const last = history.peerNotes.find(({ peer, what }) => what === 'lost' && 2 * losers.add(peer).size >= voters)
  return last?.at ?? never
}

export function minorityCommits(evidence: Evidence, commits: readonly Commit[]): Violation[] {
  const { history } = evidence
  const hadMajority = ({ log, id, confirmedAt }: Commit) =>
    idsOf(history, log)
      .flatMap((logId) => history.disks.batchesOf(markOf(logId, id)))
      .some((batch) => history.partitions.get(batch.topic)?.hadMajority(batch, confirmedAt))
  const hadCopies = ({ log, id, confirmedAt }: Commit) => {
    const synced = idsOf(history, log).flatMap((logId) => history.disks.syncedBy(markOf(logId, id), confirmedAt))
    const peers = synced.map(({ peer }) => peer)
    return verdictOf(evidence, peers, confirmedAt, confirmedAt) !== 'early'
  }
  return commits
    .filter(
      (commit) =>
        history.disks.isWatched &&
        !(hadMajority(commit) && hadCopies(commit)) &&
        !isLostBy(evidence, commit, commit.confirmedAt),
    )
    .slice(0, 5)
    .map(({ log, id, confirmedAt: at }) => {
      const text = `record ${id} of ${log} was confirmed before a majority of the voters, and two members, had synced it`
      return { promise: 'G9', at, text, ids: [id] }
    })
}

/** `otherExcuse` returns a further reason why a committed record may be missing. */
export function commitCoverage<T extends Commit>(
  evidence: Evidence,
  commits: readonly T[],
  otherExcuse?: (commit: T) => string | undefined,
): Coverage[] {
  const excuse = (commit: T, at: number) =>
    isLostBy(evidence, commit, at) ? 'half of the voters lost data' : undefined
  return [
    tally('G9', 'appends have a majority when confirmed', commits, (commit) => excuse(commit, commit.confirmedAt)),
    tally(
      'G9',
      'confirmed appends survive',
      commits,
      (commit) => excuse(commit, evidence.history.now) ?? otherExcuse?.(commit),
    ),
  ]
}

function isLostBy(evidence: Evidence, { log, partition }: Commit, at: number): boolean {
  return lostAt(evidence, log, partition) <= at
}

function idsOf({ logNames }: History, log: string): string[] {
  return [...logNames.logs.values()].filter(({ name, id }) => name === log || id === log).map(({ id }) => id)
}
