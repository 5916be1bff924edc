import { limits } from '../../node/index.ts'
import type { GroupPlan } from '../plan.ts'
import { controlTopicOf, groupOf } from '../workload/group/history.ts'
import { isHonest, type Recorded } from './judge.ts'

type Losses = readonly { peer: string; at: number }[]

/** Returns whether these losses of whole disks have left a quorum group without a majority of its voters for good. */
export function isStopped({ plan, history }: Recorded, group: GroupPlan, losses: Losses): boolean {
  const sessions = history.groups.sessions.filter(
    ({ group: of, peer }) => of === groupOf(group) && isHonest(plan, peer),
  )
  const gone = losses.filter(({ peer, at }) =>
    sessions.some((session) => session.peer === peer && session.openedAt <= at),
  )
  const isMost = (lost: typeof gone, at: number) => {
    // An exclusive group turns the other members away, so its consumer is its only lasting voter.
    const last = sessions.findLast(({ peer, openedAt }) => peer === lost.at(-1)?.peer && openedAt <= at)
    if (group.type === 'exclusive' && last?.failure === undefined && last?.drainedAt === undefined) return true
    // A member that joined less than one heartbeat interval earlier is not a voter yet.
    const listedBy = at - limits.groupBeatMs
    const listed = sessions.filter(({ openedAt }) => openedAt <= listedBy)
    const joined = new Set(listed.map(({ peer }) => peer))
    // A member that has drained is no longer a voter.
    const voters = new Set(listed.flatMap(({ peer, drainedAt = at }) => (drainedAt < at ? [] : [peer])))
    const size = lost.every(({ peer }) => voters.has(peer)) ? voters.size : joined.size
    const again = lost.filter(({ peer }, i) => lost.findIndex((other) => other.peer === peer) < i).length
    return lost.length >= Math.ceil((size + again) / 2)
  }
  return (
    group.quorum &&
    (gone.some(({ at }, i) => isMost(gone.slice(0, i + 1), at)) || isHalfLost({ plan, history }, group, losses, 0))
  )
}

/** Returns whether the group changed its voters before it could notice a loss, and thereby gave up its majority. */
export function hasStoppedItself(recorded: Recorded, group: GroupPlan, losses: Losses): boolean {
  return !isStopped(recorded, group, losses) && isHalfLost(recorded, group, losses, 2 * limits.groupBeatMs)
}

/** Uses the voters that heartbeats listed `afterMs` after each loss. Only simulated runs record them. */
function isHalfLost({ history }: Recorded, group: GroupPlan, losses: Losses, afterMs: number): boolean {
  const lists = history.groups.voters.get(controlTopicOf(group)) ?? []
  const gone = new Set<string | undefined>()
  return losses.some(({ peer, at }) => {
    // Each loss ends one identity of the peer, from the oldest on.
    gone.add([...history.names].find(([id, name]) => name === peer && !gone.has(id))?.[0])
    const voters = lists.findLast((list) => list.at <= at + afterMs)?.peers ?? []
    return voters.length > 0 && 2 * voters.filter((id) => gone.has(id)).length >= voters.length
  })
}
