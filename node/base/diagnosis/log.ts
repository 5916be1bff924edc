import type { LogPartition } from '../types.ts'
import { commandText } from '../wire/shell.ts'
import type { Facts } from './facts.ts'
import { type Finding, peerText, queueText, wrong } from './finding.ts'

export function logFindings({ logs = [], mesh = [], members = [] }: Facts): Finding[] {
  const nameOf = (id: string) => [...members, ...mesh].find((peer) => peer.id === id)?.name
  return logs.flatMap(({ name, state, queue }) => {
    const stuck = state.filter(lacksQuorum)
    if (stuck.length === 0) return []
    const absent = stuck.flatMap(({ voters }) => voters.flatMap(({ peer, isThere }) => (isThere ? [] : [peer])))
    const peers = [...new Set(absent)].map((id) => peerText({ id, name: nameOf(id) }))
    // The list of members is empty if the call for it has failed.
    const canReturn =
      members.length === 0 || members.some(({ id, state }) => state !== 'running' && absent.includes(id))
    const numbers = stuck.map(({ partition }) => partition).join(', ')
    const where =
      stuck.length === state.length ? '' : ` in ${stuck.length === 1 ? 'partition' : 'partitions'} ${numbers}`
    const fault =
      queue === undefined
        ? `Log ${name} has no quorum${where}, so appends fail. Reads still work`
        : `The ${queueText(queue)} (log ${name}) has no quorum, so it neither accepts nor delivers messages`
    return wrong(
      'log-waits',
      `${fault}. Unreachable voters: ${peers.join(', ')}.`,
      canReturn
        ? 'Restart these peers with their data directories. If a peer is lost for good, run `grapevine peer delete PEER --force`.'
        : 'These peers were removed, or now run with other data directories. Run `grapevine log recover`.',
    )
  })
}

export function supersededFindings({ logs = [] }: Facts): Finding[] {
  return logs
    .filter(({ isReadOnly }) => isReadOnly)
    .map(({ name }) =>
      wrong(
        'log-superseded',
        `Two separate clusters each created log ${name.split('@')[0]}. The records of the newer log are now in ${name}, where consumers do not see them.`,
        `Copy the records that you need from ${commandText('log read', [name], '--from', 'earliest')}, and then run ${commandText('log delete', [name])}.`,
      ),
    )
}

function lacksQuorum({ voters }: LogPartition): boolean {
  return voters.length > 0 && 2 * voters.filter(({ isThere }) => isThere).length <= voters.length
}
