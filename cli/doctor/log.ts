import type { LogPartition } from '../../node/index.ts'
import { peerText } from '../output.ts'
import type { Facts } from './facts.ts'
import { type Finding, wrong } from './finding.ts'

export function logFindings({ logs = [], mesh = [], members = [] }: Facts): Finding[] {
  return logs.flatMap(({ name, state }) => {
    const waiting = state.filter(isWaiting)
    if (waiting.length === 0) return []
    const away = waiting.flatMap(({ voters }) => voters.flatMap(({ peer, isThere }) => (isThere ? [] : [peer])))
    const peers = [...new Set(away)].map((id) => peerText({ id, name: mesh.find((peer) => peer.id === id)?.name }))
    // Peers of earlier versions list no members.
    const canReturn = members.length === 0 || members.some(({ id, state }) => state !== 'running' && away.includes(id))
    const where = waiting.length === state.length ? '' : ` partition ${waiting.map(({ partition }) => partition)} of`
    return wrong(
      'log-waits',
      `Nothing can be appended to${where} log ${name}: it waits for ${peers.join(', ')}, and most of its voters have to be there.`,
      canReturn
        ? 'Start these peers again, with their data folders. If they are gone for good, run `grapevine log recover`. Reading goes on.'
        : 'These peers were removed, or run on other data folders now. Run `grapevine log recover`. Reading goes on.',
    )
  })
}

function isWaiting({ voters }: LogPartition): boolean {
  return voters.length > 0 && 2 * voters.filter(({ isThere }) => isThere).length <= voters.length
}
