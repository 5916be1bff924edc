/**
 * Checks G7: other members take over a member's slots within a few heartbeats after the member drains, or within one
 * lease plus a few heartbeats after it dies. A takeover is checked only if no other fault or membership change overlaps
 * it.
 */
import { limits } from '../../node/index.ts'
import { noDisk, type PeerNote, wiped } from '../history.ts'
import type { GroupPlan } from '../plan.ts'
import { type GroupSession, groupOf } from '../workload/group/history.ts'
import { Exemptions } from './exemptions.ts'
import { type Evidence, some, type Violation } from './judge.ts'

/**
 * The time allowed for a takeover (a guess): `beats` heartbeats for the other members to notice, claim and obtain a
 * slot, plus `workMs` for network trips and commits.
 */
const beats = 4
const workMs = 1_000

interface Gone {
  session: GroupSession
  at: number
  how: 'drained' | 'died'
}

export function takeovers(evidence: Evidence, group: GroupPlan): Violation[] {
  const { groups } = evidence.history
  const exemptions = new Exemptions(evidence, group)
  const sessions = groups.sessions.filter((session) => session.group === groupOf(group))
  const beatMs = Math.min(1_000, group.leaseMs / 5)
  const late = sessions.flatMap((session) => {
    const gone = goneOf(evidence, session)
    if (gone === undefined || group.type === 'exclusive') return []
    const until = gone.at + beats * beatMs + workMs + (gone.how === 'died' ? group.leaseMs : 0)
    if (until > evidence.history.now) return []
    const since = (session.drainAt ?? gone.at) - group.leaseMs - workMs
    const stay = sessions.filter(
      (other) => other.peer !== session.peer && other.openedAt < since && leftAt(other) >= until,
    )
    const moves = sessions.some(
      (other) => other !== session && !stay.includes(other) && leftAt(other) >= since && other.openedAt <= until,
    )
    if (stay.length === 0 || moves || !exemptions.isCalm(since, until, session.peer)) return []
    if (gone.how === 'died' && !areMajority(evidence, group, stay, since)) return []
    return heldBy(evidence, session, session.drainAt ?? gone.at)
      .filter((slot) => !isTaken(evidence, session, slot, until))
      .map(
        (slot) =>
          `slot ${slot} of ${session.group} was taken by nobody by ${Math.round(until)} ms, when ${session.peer} ${gone.how} at ${Math.round(gone.at)} ms`,
      )
  })
  return some(late, (text) => text).map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
}

/**
 * Returns whether the remaining members are a majority of the voters. Always true if the group needs no quorum. A peer
 * that lost its disk counts as two voters, because its old identity remains as a dead voter.
 */
function areMajority(
  { history, plan }: Evidence,
  group: GroupPlan,
  stay: readonly GroupSession[],
  since: number,
): boolean {
  if (!group.quorum) return true
  const voterMs = plan.strain?.bounds?.groupVoterMs ?? limits.groupVoterMs
  const members = history.groups.sessions.filter(
    ({ group: its, drainedAt, endedAt = Number.POSITIVE_INFINITY }) =>
      its === groupOf(group) && drainedAt === undefined && endedAt >= since - voterMs,
  )
  const identityOf = ({ peer, openedAt }: GroupSession) => {
    const lost = history.peerNotes.filter((note) => note.peer === peer && note.at < openedAt && isNewAfter(note))
    return `${peer}/${lost.length}`
  }
  const identities = (sessions: readonly GroupSession[]) => new Set(sessions.map(identityOf)).size
  return 2 * identities(stay) > identities(members)
}

function isNewAfter({ what, text }: PeerNote): boolean {
  return what === 'lost' && (text === wiped || text === noDisk)
}

/**
 * Returns when the member stopped taking slots. A draining member has stopped, even if it is still processing records.
 */
function leftAt({ drainAt, endedAt }: GroupSession): number {
  return drainAt ?? endedAt ?? Number.POSITIVE_INFINITY
}

function goneOf({ history }: Evidence, session: GroupSession): Gone | undefined {
  const { drainedAt, drainAt, endedAt, peer } = session
  if (drainedAt !== undefined) return { session, at: drainedAt, how: 'drained' }
  const died = history.peerNotes.some(
    (note) => note.peer === peer && note.at === endedAt && (note.what === 'killed' || note.what === 'power'),
  )
  return died && drainAt === undefined && endedAt !== undefined ? { session, at: endedAt, how: 'died' } : undefined
}

function heldBy({ history }: Evidence, { peer, group, openedAt }: GroupSession, at: number): number[] {
  const held = new Set<number>()
  for (const reported of history.groups.reported) {
    if (reported.peer !== peer || reported.group !== group || reported.at < openedAt || reported.at > at) continue
    if (reported.event.type === 'slot-taken') held.add(reported.event.slot)
    if (reported.event.type === 'slot-lost') held.delete(reported.event.slot)
  }
  return [...held]
}

function isTaken(
  { history }: Evidence,
  { peer, group, drainAt, endedAt = 0 }: GroupSession,
  slot: number,
  until: number,
): boolean {
  return history.groups.reported.some(
    (reported) =>
      reported.peer !== peer &&
      reported.group === group &&
      reported.event.type === 'slot-taken' &&
      reported.event.slot === slot &&
      reported.at >= (drainAt ?? endedAt) &&
      reported.at <= until,
  )
}
