import type { Member, Shortfall } from '../types.ts'
import type { Facts } from './facts.ts'
import { type Finding, many, peerText, queueText, risk, wrong } from './finding.ts'

const subjects = {
  topic: ['few-copies', 'Replicas are missing for'],
  log: ['few-voters', 'Voters or replicas are missing for'],
  council: ['few-arbiters', 'Members are missing from'],
} as const

/** A finding names at most this many topics or partitions. */
const namedMax = 3

export function shortfallFindings({ shortfalls = [], members = [], inventory }: Facts): Finding[] {
  const isDiskLow = inventory?.peers.some(({ disk }) => disk !== undefined && disk.freeBytes < disk.freeBytesMin)
  return [...Map.groupBy(shortfalls, ({ kind }) => kind)].map(([kind, all]) => {
    const [cause, sentence] = subjects[kind]
    const worstFirst = all.toSorted((a, b) => a.has - b.has)
    return wrong(
      cause,
      `${sentence} ${listOf(worstFirst.map(textOf))}.`,
      isDiskLow && members.every(({ state }) => state === 'running')
        ? 'A peer that is low on disk does not count as a replica. Free some space there.'
        : adviceOf(members, all),
    )
  })
}

export function singleReplicaFindings({ status, mesh = [], topics = [], members = [] }: Facts): Finding[] {
  const inMemory = members.flatMap(({ id, isInMemory }) => (isInMemory ? id : []))
  const noReplicas = inMemory.length < members.length ? inMemory : []
  const peers = mesh.filter(({ id, role }) => role === 'peer' && !noReplicas.includes(id)).length
  const single = topics.filter(({ held, records, carriers }) => held !== 'none' && records > 0 && carriers <= 1)
  if (peers < 2 || single.length === 0) return []
  const names = listOf(single.map(({ name }) => name))
  return [
    risk(
      'single-copy',
      `Only one peer stores ${single.length === 1 ? 'topic' : 'the topics'} ${names}, although the cluster has other peers.`,
      (status?.settings.keep ?? 3) < 2
        ? 'The replication factor (--keep) is below 2. Restart the peers with --keep 3, which is the default.'
        : 'Other peers normally create replicas within seconds. If they do not, run `grapevine doctor` on those peers.',
    ),
  ]
}

export function removalFindings({ members = [] }: Facts): Finding[] {
  return members
    .filter(({ isRemoving }) => isRemoving)
    .map((member) =>
      risk(
        'being-removed',
        `Peer ${peerText(member)} is being removed. Its ${many(member.left?.votes ?? 0, 'vote')} and ${many(member.left?.topics ?? 0, 'topic')} still have to move to other peers.`,
        'Run `grapevine peer delete` again to wait until the removal is complete. The removal needs another running member that has a data directory.',
      ),
    )
}

export function exclusionFindings({ members = [] }: Facts): Finding[] {
  return members
    .filter(({ isExcluded, isRemoving }) => isExcluded && !isRemoving)
    .map((member) =>
      risk(
        'excluded',
        `Peer ${peerText(member)} is still a member, but every rotation of the cluster secret locks it out.`,
        'Remove the peer with `grapevine peer delete`. To use its machine again, invite it with an empty data directory.',
      ),
    )
}

function listOf(names: readonly string[]): string {
  return `${names.slice(0, namedMax).join(', ')}${names.length > namedMax ? ` and ${names.length - namedMax} more` : ''}`
}

function textOf({ kind, name, partition, queue, has, wanted }: Shortfall): string {
  const subject = {
    topic: `topic ${name}`,
    log: queue === undefined ? `partition ${partition} of log ${name}` : queueText(queue),
    council: 'the council, the peers that vote on who owns a name',
  }
  return `${subject[kind]} (${has} of ${wanted})`
}

function adviceOf(members: readonly Member[], shortfalls: readonly Shortfall[]): string {
  const missing = members.filter(({ state }) => state !== 'running')
  const down = missing.filter(({ isExcluded }) => !isExcluded).map(peerText)
  if (down.length === 0 && missing.length > 0)
    return `Locked out: ${missing.map(peerText).join(', ')}. Remove each with \`grapevine peer delete\`.`
  if (down.length === 0 && shortfalls.some(({ kind, has, wanted }) => kind === 'log' && 2 * has < wanted))
    return 'All members are running. Check with `grapevine friends` on each peer that they can reach each other. If they can, the missing voters will not return: run `grapevine log recover`.'
  if (down.length === 0)
    return 'All members are running and should catch up by themselves. If the problem persists, run `grapevine doctor` on each peer.'
  const network = members.some(({ state }) => state === 'absent')
    ? ' A peer that still runs is cut off from this peer: check the network and the relays.'
    : ''
  return `Not running: ${down.join(', ')}. Restart ${down.length === 1 ? 'that peer' : 'those peers'}.${network} If a peer is permanently lost, remove it with \`grapevine peer delete\`.`
}
