import type { Facts } from './facts.ts'
import { type Finding, many, peerText, risk } from './finding.ts'

export function balanceFindings({ balance }: Facts): Finding[] {
  if (balance?.isUneven !== true) return []
  const peers = balance.peers
    .filter(({ isRunning }) => isRunning)
    .sort((a, b) => a.now.bytes - b.now.bytes || a.now.replicas - b.now.replicas)
  const [least, most] = [peers[0], peers.at(-1)].map(
    (peer) =>
      peer && `${peerText(peer)} has ${many(peer.now.replicas, 'replica')} with ${many(peer.now.bytes, 'byte')}`,
  )
  return [
    risk(
      'uneven-load',
      `The partitions of logs are spread unevenly: peer ${most}, and peer ${least}.`,
      'Run `grapevine peer rebalance --dry-run` to see a plan, and `grapevine peer rebalance` to carry it out.',
    ),
  ]
}
