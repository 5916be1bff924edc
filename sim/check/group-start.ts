/** Decides which records lie after the start position of a group. */
import { hits } from '../history.ts'
import type { GroupPlan } from '../plan.ts'
import { controlTopicOf, type GroupSession, groupOf } from '../workload/group/history.ts'
import { wasDeleted } from './deletions.ts'
import { type Evidence, expected } from './judge.ts'

export interface GroupRecords {
  /** The ids of the publications that the group may have to deliver. */
  due: number[]
  /** Returns the reason why the group may have started after this publication, if there is one. */
  whySkipped(id: number): string | undefined
}

export function recordsOf(evidence: Evidence, group: GroupPlan): GroupRecords {
  const all = [...(expected(evidence).get(group.topic) ?? [])]
  if (group.from !== 'latest') return { due: all, whySkipped: () => undefined }
  const { groups, publications } = evidence.history
  const creators = groups.sessions.filter((each) => each.group === groupOf(group) && mayCreate(evidence, group, each))
  const first = Math.min(...creators.map(({ openedAt }) => openedAt))
  // A member has chosen the start position by the time that its first control message reaches another peer.
  const chosen = creators.map(({ peer, openedAt }) =>
    Math.min(...evidence.plan.peers.map(({ name }) => groups.heardAt(group, name, peer, openedAt))),
  )
  const last = Math.max(...chosen.filter(Number.isFinite))
  const timeOf = (id: number) => publications[id]?.at ?? 0
  return {
    due: all.filter((id) => timeOf(id) >= first),
    whySkipped: (id) => (timeOf(id) <= last ? 'members were still choosing the start position' : undefined),
  }
}

/** A member creates the group unless its peer stores control messages of the group. */
function mayCreate({ plan, history }: Evidence, group: GroupPlan, { peer, openedAt }: GroupSession): boolean {
  if (wasDeleted(history, { topic: group.topic, group: group.name }, 0, openedAt)) return true
  const loss = history.peerNotes.findLast(
    (note) => note.peer === peer && note.at <= openedAt && hits(note, controlTopicOf(group)),
  )
  const hasHeard = (reader: string, author: string) =>
    history.groups.heardAt(group, reader, author, loss?.at) < openedAt
  return !plan.peers.some(({ name }) => hasHeard(peer, name) || hasHeard(name, peer))
}
