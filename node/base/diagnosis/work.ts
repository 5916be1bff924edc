import type { Member } from '../types.ts'
import { commandText } from '../wire/shell.ts'
import type { Facts } from './facts.ts'
import { type Finding, peerText, risk, wrong } from './finding.ts'

export function workFindings({ inventory, status, members = [] }: Facts): Finding[] {
  const classic = inventory?.queues.flatMap(({ storedName, shouldMigrate }) => (shouldMigrate ? storedName : []))
  return [...confirmationFindings(status, members), ...classicFindings(classic ?? [])]
}

function confirmationFindings(status: Facts['status'], members: readonly Member[]): Finding[] {
  const isJoining = status?.troubles.some(({ type }) => type === 'not-joined')
  if (status?.waiting !== undefined && !isJoining)
    return [wrong('waiting', 'This peer reaches too few members, so it confirms no messages.', status.waiting)]
  const partner = members.find(({ id }) => id === status?.sharesDiskWith)
  if (partner === undefined) return []
  const says = `This peer and ${peerText(partner)} keep their copies on one disk, whose failure loses both.`
  return [risk('one-disk', says, 'Move one data directory to another disk, or add a peer on another machine.')]
}

function classicFindings(names: readonly string[]): Finding[] {
  if (names.length === 0) return []
  const listed = `${names.slice(0, 10).join(', ')}${names.length > 10 ? ` and ${names.length - 10} more` : ''}`
  const says = `These quorum or FIFO queues are on the classic engine, which delivers on both sides of a network partition: ${listed}.`
  return [
    risk(
      'classic-quorum',
      says,
      `Move each of them to a log, as in ${commandText('queue migrate', names.slice(0, 1))}.`,
    ),
  ]
}
