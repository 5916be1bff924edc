import type { Facts } from './facts.ts'
import { type Finding, peerText, risk, wrong } from './finding.ts'

export function workFindings({ status, members = [] }: Facts): Finding[] {
  const isJoining = status?.troubles.some(({ type }) => type === 'not-joined')
  if (status?.waiting !== undefined && !isJoining)
    return [wrong('waiting', 'This peer reaches too few members, so it confirms no messages.', status.waiting)]
  const partner = members.find(({ id }) => id === status?.sharesDiskWith)
  if (partner === undefined) return []
  const says = `This peer and ${peerText(partner)} keep their copies on one disk, whose failure loses both.`
  return [risk('one-disk', says, 'Move one data directory to another disk, or add a peer on another machine.')]
}
