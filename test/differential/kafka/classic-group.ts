/** The steps of a classic group. A step that starts a rebalance also finishes it, and probes each phase. */
import { Writer } from '../../../node/gateway/kafka/wire.ts'
import { drawOffsets, offsetSteps } from './offsets.ts'
import type { Run } from './run.ts'

interface Member {
  readonly alias: string
  id: string
  readonly instance: string | null
  protocols: { name: string; metadata: Buffer }[]
}

export interface ClassicGroup {
  members: Member[]
  /** The number of members that have ever joined. */
  joined: number
  generation: number
  leader: string
  protocol?: string
  readonly protocolType: string
}

const timeoutMs = 120_000
const memberIdRequired = 79

export const classicSteps = {
  async join(run: Run, state) {
    const { classic } = state
    if (classic.members.length === 3) return classicSteps.leave(run, state)
    const alias = `m${classic.joined++}`
    const member = {
      alias,
      id: '',
      instance: run.rng.chance(0.35) ? `${alias}-instance` : null,
      protocols: drawProtocols(run, state),
    }
    const isConfirmed = member.instance === null && run.rng.chance(0.6)
    if (isConfirmed) await join(run, state, member, { min: 4 }).finish()
    const joining = join(run, state, member, member.instance === null && !isConfirmed ? { max: 3 } : {})
    classic.members.push(member)
    await rebalance(run, state, new Map([[member, joining]]))
  },

  async leave(run: Run, state) {
    const { classic, group: groupId } = state
    if (classic.members.length === 0) return classicSteps.join(run, state)
    // Kafka may choose any member as the next leader, so the first member only leaves if there is no choice.
    const member = run.rng.pick(classic.members.slice(classic.members.length > 2 ? 1 : 0))
    const isByInstance = member.instance !== null && run.rng.chance(0.5)
    const members = [
      { memberId: isByInstance ? '' : member.id, groupInstanceId: member.instance },
      { memberId: 'stranger' },
    ]
    await run.ask('leaveGroup', { groupId, memberId: member.id, members }, { min: isByInstance ? 3 : 0 })
    classic.members = classic.members.filter((each) => each !== member)
    if (classic.members.length > 0) await rebalance(run, state, new Map())
  },

  /** A member joins again. This starts a rebalance if the member has new metadata or is the leader. */
  async rejoin(run: Run, state) {
    const { members, leader } = state.classic
    if (members.length === 0) return classicSteps.join(run, state)
    const member = run.rng.pick(members)
    const isChanged = run.rng.chance(0.5)
    if (isChanged) member.protocols = drawProtocols(run, state)
    const joining = join(run, state, member)
    if (isChanged || member.id === leader) await rebalance(run, state, new Map([[member, joining]]))
    else await joining.finish()
  },

  /** A static member restarts, and its previous process is fenced. */
  async restart(run: Run, state) {
    const member = state.classic.members.find(({ instance }) => instance !== null)
    if (member === undefined) return classicSteps.join(run, state)
    const ref = refOf(state, member)
    run.alias('id', member.id, `${member.alias} before`)
    const wasLeader = state.classic.leader === member.id
    member.id = ''
    await join(run, state, member).finish()
    if (wasLeader) state.classic.leader = member.id
    await run.ask('syncGroup', refOf(state, member), { min: 3 })
    await run.ask(run.rng.pick(['heartbeat', 'syncGroup']), ref)
  },

  /** Sends a request that leaves the members as they are. */
  async probe(run: Run, state, isStable = true) {
    const { rng } = run
    const known = state.classic.members.filter(({ id }) => id !== '')
    const member = known.length > 0 ? rng.pick(known) : { id: 'stranger', instance: null }
    const right = refOf(state, member)
    const mistakes = [{ generationId: right.generationId + 1 }, { memberId: 'stranger' }, { groupInstanceId: 'other' }]
    const ref = { ...right, ...(rng.chance(0.35) && rng.pick(mistakes)) }
    const commit = () => ({
      ...ref,
      generationIdOrMemberEpoch: ref.generationId,
      topics: drawOffsets(run, state.topics),
    })
    const probes = [
      () => run.ask('heartbeat', ref),
      () => run.ask('offsetCommit', commit()),
      () => run.ask('leaveGroup', { ...ref, memberId: 'stranger', members: [{ ...ref, memberId: 'stranger' }] }),
      () => run.ask('syncGroup', { ...right, generationId: right.generationId + 1 }),
      () => joinWrongly(run, state),
      // Kafka may or may not list a group before its first rebalance has ended.
      () => isStable && offsetSteps.listGroups(run),
      () => offsetSteps.commit(run, state),
    ]
    const whenStable = [
      () => run.ask('syncGroup', { ...ref, protocolName: rng.pick([state.classic.protocol, null, 'other']) }),
      () => run.ask('consumerGroupDescribe', { groupIds: [state.group] }),
    ]
    await rng.pick(isStable ? [...probes, ...whenStable] : probes)()
  },
}

async function rebalance(run: Run, state, joins: Map<Member, ReturnType<Run['begin']>>): Promise<void> {
  const { classic, group } = state
  const probe = async () => run.rng.chance(0.7) && classicSteps.probe(run, state, false)
  if (joins.size < classic.members.length) {
    const isCurrent = ({ groups }) => groups[0].groupState === 'PreparingRebalance'
    await run.send('describeGroups', { groups: [group] }, { isCurrent })
    await probe()
    for (const member of classic.members) if (!joins.has(member)) joins.set(member, join(run, state, member))
  }
  for (const [member, { response }] of joins) identify(run, member, await response)
  for (const { finish } of joins.values()) {
    const { generationId, leader, protocolName } = await finish()
    Object.assign(classic, { generation: generationId, leader, protocol: protocolName })
  }
  await probe()
  const shares = classic.members.filter(() => run.rng.chance(0.9))
  const assignments = shares.map(({ id, alias }) => ({
    memberId: id,
    assignment: Buffer.from(`${alias} ${classic.generation}`),
  }))
  const syncs = classic.members.map((member) =>
    run.begin('syncGroup', { ...refOf(state, member), assignments: member.id === classic.leader ? assignments : [] }),
  )
  for (const { finish } of syncs) await finish()
}

function join(run: Run, state, member: Member, versions = {}) {
  const view = (response) => {
    identify(run, member, response)
    // Before version 9, a static leader that restarts must not assign, so it is told of a leader that is not a member.
    if (!state.classic.members.some(({ id }) => id === response.leader))
      run.alias('id', response.leader, `${member.alias} before`)
    return response.errorCode === memberIdRequired ? { ...response, protocolName: null } : response
  }
  return run.begin('joinGroup', joinOf(state, member), { min: member.instance === null ? 0 : 5, ...versions, view })
}

function joinWrongly(run: Run, state) {
  const member = { id: '', instance: null, protocols: drawProtocols(run, state) }
  const always = [
    { sessionTimeoutMs: 5_999 },
    { sessionTimeoutMs: 1_800_001 },
    { groupId: '' },
    { memberId: 'stranger' },
  ]
  const withMembers = [
    { protocolType: 'other' },
    { protocolType: '' },
    { protocols: [] },
    { protocols: [{ name: 'other' }] },
  ]
  const mistake = run.rng.pick(state.classic.members.length > 0 ? [...always, ...withMembers] : always)
  return run.ask('joinGroup', { ...joinOf(state, member), ...mistake })
}

function joinOf(state, member) {
  const { protocolType } = state.classic
  const timeouts = { sessionTimeoutMs: timeoutMs, rebalanceTimeoutMs: timeoutMs }
  return { ...refOf(state, member), ...timeouts, protocolType, protocols: member.protocols }
}

function identify(run: Run, member: Member, { memberId }): void {
  member.id = memberId
  run.alias('id', memberId, member.alias)
}

function refOf({ group, classic }, { id, instance }) {
  return {
    groupId: group,
    memberId: id,
    groupInstanceId: instance,
    generationId: classic.generation,
    protocolType: classic.protocolType,
    protocolName: classic.protocol ?? 'range',
  }
}

/** All members prefer the protocols in the same order, because Kafka does not say how it breaks a tie. */
function drawProtocols(run: Run, { topics }): Member['protocols'] {
  const subscription = new Writer()
  const name = Buffer.from(topics[0].name)
  subscription.short(0)
  subscription.long(1)
  subscription.short(name.length)
  subscription.raw(name)
  // The user data differs each time.
  subscription.long(4)
  subscription.long(run.rng.uint32())
  const metadata = Buffer.from(subscription.take())
  return run.rng.pick([['range'], ['sticky', 'range']]).map((name) => ({ name, metadata }))
}
