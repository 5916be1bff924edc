import type { PeerStatus } from '../types.ts'
import type { Facts } from './facts.ts'
import { type Finding, many, wrong } from './finding.ts'

export function diskFindings({ status }: Facts): Finding[] {
  const found = status === undefined ? [] : stateFindings(status)
  const lost = status?.troubles.filter(({ type }) => type === 'damage-lost').length ?? 0
  if (lost > 0)
    found.push(
      wrong(
        'damage-lost',
        `The records in ${many(lost, 'damaged area')} of the disk are lost, because no connected peer has a replica of them.`,
        'Check the disk with `dmesg` and `smartctl`. A higher replication factor (--keep) protects against such losses.',
      ),
    )
  return found
}

function stateFindings({ state, troubles, data }: PeerStatus): Finding[] {
  const effect = 'Publishing fails, and records from other peers are not stored.'
  switch (state) {
    case 'open':
      return []
    case 'failing': {
      const failed = troubles.findLast((trouble) => trouble.type === 'storage-failed')
      return [
        wrong(
          'disk-failing',
          `Writes to the disk fail${failed === undefined ? '' : ` (${failed.reason})`}. ${effect}`,
          'Check `dmesg` and `mount`, because a disk with errors may have become read-only. Repair or replace the disk, then restart the peer.',
        ),
      ]
    }
    case 'full':
      return [
        wrong(
          'disk-full',
          `The disk is full. ${effect}`,
          `Free some space${data === null ? '' : ` on the disk of ${data}`}, or restart the peer with a lower --max-age or --max-bytes, so that it stores less of each topic.`,
        ),
      ]
    case 'draining':
      return [
        wrong(
          'draining',
          'The peer is shutting down and accepts no new records.',
          'Start the peer again after it has stopped.',
        ),
      ]
    default:
      return state satisfies never
  }
}
