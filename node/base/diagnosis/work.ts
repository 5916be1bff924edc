import type { Member } from '../types.ts'
import { commandText } from '../wire/shell.ts'
import type { Facts } from './facts.ts'
import { type Finding, many, risk } from './finding.ts'

export function workFindings({ inventory, status, members = [] }: Facts): Finding[] {
  const classic = inventory?.queues.flatMap(({ storedName, shouldMigrate }) => (shouldMigrate ? storedName : []))
  return [...loneFindings(status), ...productionFindings(status, members), ...classicFindings(classic ?? [])]
}

function loneFindings(status: Facts['status']): Finding[] {
  if (!status?.confirmedAlone || status.neverAlone) return []
  const says = `This peer has confirmed ${many(status.confirmedAlone, 'record')} without a second disk. A single failure at such a time loses them.`
  const advice = 'To make the whole cluster wait for a second disk, restart any peer with `grapevine up --never-alone`.'
  return [risk('confirmed-alone', says, advice)]
}

function productionFindings(status: Facts['status'], members: readonly Member[]): Finding[] {
  const servers = members.filter(({ isInMemory }) => !isInMemory)
  if (status?.production !== false || servers.length < 3 || !servers.some(({ id }) => id === status.id)) return []
  const says = `The cluster has ${servers.length} members with disks, but this peer runs without --production.`
  const advice =
    'Restart the peers one at a time with a cluster secret and `grapevine up --production`. Confirmations then wait for two disks, and limits refuse messages instead of dropping them.'
  return [risk('not-production', says, advice)]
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
