/** Says whose connections the coordinator orders for a request. See docs/internals/logs.md, "Abandoned requests". */
import type { Operation, RequestOf } from './coordination.ts'
import type { PartitionKey } from './member.ts'
import type { TransactionRef } from './transactions.ts'

const ofMember = (group: string, id: string | null) => (id ? [`member/${id}/${group}`] : [])
/** Consumers without a membership share a group, but not their partitions. */
const ofOffsets = (group: string, keys: readonly PartitionKey[]) => keys.map((key) => `offset/${key}/${group}`)
/** The epoch belongs to the subject, so that a fenced producer is told so, and does not disturb its successor. */
const ofProducer = ({ id, epoch }: TransactionRef) => [`producer/${epoch}/${id}`]

const rules: { [O in Operation]?: (request: RequestOf<O>) => string[] } = {
  // A static member's late request to join would replace the member itself.
  join: ({ group, id, instance }) => ofMember(group, instance ?? id),
  beat: ({ group, id }) => ofMember(group, id),
  shareBeat: ({ group, id }) => ofMember(group, id),
  commit: ({ group, member, offsets }) =>
    member.id === ''
      ? ofOffsets(
          group,
          offsets.map(({ partition }) => partition),
        )
      : ofMember(group, member.id),
  deleteOffsets: ({ group, partitions }) => ofOffsets(group, partitions),
  deleteGroup: ({ group }) => [`group/${group}`],
  startProducer: ({ id }) => [`start/${id}`],
  addPartitions: ofProducer,
  endTransaction: ofProducer,
  // Clients send this request on their connection to the group's coordinator.
  commitInTransaction: (request) => ofProducer(request).map((subject) => `offsets/${subject}`),
}

/** Returns no subject for a request that is harmless when it is late. */
export function subjectsOf<O extends Operation>(operation: O, request: RequestOf<O>): string[] {
  return rules[operation]?.(request) ?? []
}
