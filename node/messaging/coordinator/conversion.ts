/** Converts a group with members to the other protocol, so that its consumers can change theirs one at a time. */
import type { AssignedGroup, StoredAssignedGroup } from './assigned-group.ts'
import type { StoredClassicGroup } from './classic-group.ts'
import { refuse } from './refusal.ts'

/** Each member keeps its partitions. Throws if the members do something that the coordinator's assignors cannot. */
export function upgraded({ generation, members }: StoredClassicGroup): StoredAssignedGroup {
  const converted = members.map(({ protocols, logs, names, isCustom, assignment: _, protocolType: __, ...member }) => ({
    ...member,
    names: names === undefined || isCustom ? refuse('other-protocol') : names,
    pattern: '',
    generation,
    previous: generation,
    assignor: null,
    revoking: [],
    target: member.partitions,
    classic: { protocols, logs },
  }))
  return { type: 'consumer', state: 'Reconciling', generation, assignor: 'uniform', members: converted }
}

/**
 * Returns undefined unless all members are classic. It also waits until all have reached the group's epoch, which then
 * becomes the generation, so that their commits stay valid.
 */
export function downgraded(group: AssignedGroup): StoredClassicGroup | undefined {
  if (!group.isClassic) return undefined
  const { state, generation, members } = group.stored
  const converted = members.flatMap(({ classic, id, instance, client, host, peer, names, partitions, ...times }) => {
    const { sessionMs = 0, rebalanceMs } = times
    const member = { id, instance, client, host, peer, names, partitions, sessionMs, rebalanceMs }
    return classic === undefined ? [] : { ...member, ...classic, protocolType: 'consumer', assignment: '' }
  })
  if (state !== 'Stable') return undefined
  const [protocolType, protocol] = ['consumer', converted[0]?.protocols[0]?.name ?? '']
  return {
    type: 'classic',
    state: 'PreparingRebalance',
    generation,
    protocolType,
    protocol,
    leader: '',
    members: converted,
  }
}
