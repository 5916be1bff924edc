/** The steps that commit, fetch and delete offsets, and that administer groups. */
import type { Run } from './run.ts'
import { placeIn } from './topics.ts'

/** Draws the `topics` of a commit. */
export function drawOffsets(run: Run, topics) {
  const { rng } = run
  const places = Array.from({ length: rng.int(1, 3) }, () => placeIn(run, topics))
  return [...Map.groupBy(places, ({ topic }) => topic.name)].map(([name, all]) => ({
    name,
    partitions: [...new Set(all.map(({ index }) => index))].map((partitionIndex) => ({
      partitionIndex,
      committedOffset: rng.pick([0, rng.int(1, 50), rng.int(1, 50), 2 ** 40, -1]),
      committedMetadata: rng.chance(0.04) ? 'x'.repeat(4_097) : rng.pick([null, '', 'note', 'größe']),
    })),
  }))
}

export const offsetSteps = {
  /** Commits as a consumer that is not a member. */
  async commit(run: Run, state) {
    const generationIdOrMemberEpoch = run.rng.chance(0.1) ? 1 : -1
    const topics = drawOffsets(run, state.topics)
    await run.ask('offsetCommit', { groupId: groupOf(run, state), generationIdOrMemberEpoch, topics })
  },

  async fetchOffsets(run: Run, state) {
    const { rng } = run
    const groupId = groupOf(run, state)
    const { topic } = placeIn(run, state.topics)
    const topics = rng.chance(0.4) ? null : [{ name: topic.name, partitionIndexes: [0, 1, 2] }]
    const request = { groupId, topics, groups: [{ groupId, topics }], requireStable: rng.chance(0.6) }
    await run.ask('offsetFetch', request, { min: topics === null ? 2 : 1 })
  },

  async deleteOffsets(run: Run, state) {
    const { topic, index } = placeIn(run, state.topics)
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: index }] }]
    await run.ask('offsetDelete', { groupId: groupOf(run, state), topics })
  },

  async deleteGroup(run: Run, state) {
    await run.ask('deleteGroups', { groupsNames: [groupOf(run, state)] })
  },

  async describeGroup(run: Run, state) {
    const request = { groups: [groupOf(run, state)], includeAuthorizedOperations: false }
    await run.ask('describeGroups', request)
  },

  async listGroups(run: Run) {
    const statesFilter = run.rng.pick([[], [], ['Stable'], ['empty', 'PreparingRebalance'], ['Unknown']])
    const typesFilter = run.rng.pick([[], [], ['classic'], ['Consumer']])
    const view = ({ errorCode, groups }) => ({
      errorCode,
      groups: groups.filter(({ groupId }) => groupId.startsWith(run.prefix)),
    })
    await run.ask('listGroups', { statesFilter, typesFilter }, { view })
  },

  async findCoordinator(run: Run, { group }) {
    await run.ask('findCoordinator', { key: group, coordinatorKeys: [group, `${group}2`], keyType: run.rng.int(0, 1) })
  },
}

function groupOf(run: Run, { group }): string {
  return run.rng.chance(0.1) ? `${run.prefix}other` : group
}
