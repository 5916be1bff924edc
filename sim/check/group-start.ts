/** Decides which records lie after the start position of a group. */
import { never } from '../disks/history.ts'
import type { GroupPlan } from '../plan.ts'
import { groupOf } from '../workload/group/history.ts'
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
  const sessions = groups.sessions.filter((each) => each.group === groupOf(group))
  const first = Math.min(...sessions.map(({ openedAt }) => openedAt))
  const chosenAt = Math.min(...sessions.map(({ answeredAt = never }) => answeredAt))
  const timeOf = (id: number) => publications[id]?.at ?? 0
  return {
    due: all.filter((id) => timeOf(id) >= first),
    whySkipped: (id) => (timeOf(id) <= chosenAt ? 'the group was still being created' : undefined),
  }
}
