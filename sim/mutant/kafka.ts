import type { Mutant } from './mutant.ts'

const faults: Omit<Mutant, 'breaks' | 'workload'>[] = [
  {
    name: 'remember-one-batch-of-a-producer',
    file: 'node/messaging/log/state/producers.ts',
    find: '[...recent.slice(1 - recentMax), [sequence, span, offset] as const]',
    replace: '[[sequence, span, offset] as const]',
    why: 'a producer with several batches in flight cannot repeat the first batch',
  },
  {
    name: 'store-a-repeated-batch',
    file: 'node/messaging/log/state/producers.ts',
    find: 'if (repeated !== undefined) return repeated[2]',
    replace: 'if (repeated !== undefined) return undefined',
    why: 'a batch that is sent again through another peer is stored twice',
  },
  {
    name: 'read-beyond-the-stable-offset',
    file: 'node/messaging/log/access/block-reads.ts',
    find: 'isStableOnly ? bounds.stable : bounds.end',
    replace: 'bounds.end',
    why: 'consumers receive the records of open transactions',
  },
  {
    name: 'list-only-the-first-aborted-transaction',
    file: 'node/messaging/log/state/producers.ts',
    find: 'if (range.laterFrom >= to) break',
    replace: 'break',
    why: 'consumers receive aborted records',
  },
  {
    name: 'mark-only-the-first-partition',
    file: 'node/messaging/coordinator/transactions.ts',
    find: 'ending.partitions.map(mark)',
    replace: 'ending.partitions.slice(0, 1).map(mark)',
    why: 'a transaction ends in only one of its partitions',
  },
  {
    name: 'commit-the-offsets-of-an-aborted-transaction',
    file: 'node/messaging/coordinator/transactions.ts',
    find: "outcome === 'commit' ? known.offsets",
    replace: 'true ? known.offsets',
    why: 'a group skips the records whose results were discarded',
  },
  {
    name: 'never-time-out-a-transaction',
    file: 'node/messaging/coordinator/transactions.ts',
    find: "this.#end(known, { outcome: 'abort', raisesEpoch: true })",
    replace: 'continue',
    why: 'the transaction of a producer that has died blocks consumers for ever',
  },
  {
    name: 'keep-offsets-only-in-memory',
    file: 'node/messaging/coordinator/state.ts',
    find: 'this.#offsets.restore(value)',
    replace: 'continue',
    why: 'a new coordinator has no offsets',
  },
  {
    name: 'accept-offsets-from-a-former-member',
    file: 'node/messaging/coordinator/state.ts',
    find: 'group?.checkCommit(member, isTransactional)',
    replace: '',
    why: "a member that has lost a partition overwrites its successor's offset",
  },
  {
    name: 'report-a-timeout-as-a-refusal',
    file: 'node/gateway/kafka/errors.ts',
    find: "ConfirmTimeout: 'REQUEST_TIMED_OUT'",
    replace: "ConfirmTimeout: 'NOT_ENOUGH_REPLICAS'",
    why: 'a batch is stored although its producer was told that it failed',
  },
]

const ofShares: typeof faults = [
  {
    name: 'answer-a-share-member-before-the-commit',
    file: 'node/gateway/kafka/share/partition.ts',
    find: 'finished.length > 0 && this.#borrower.ack(finished),',
    replace: 'finished.length > 0 && this.#inBackground(this.#borrower.ack(finished)),',
    why: 'a record of a share group returns after its confirmed acknowledgement',
  },
  {
    name: 'finish-a-released-record',
    file: 'node/gateway/kafka/share/partition.ts',
    find: 'deliveries >= this.#member.settings.deliveriesMax',
    replace: 'deliveries >= 2',
    why: 'a share group loses a record before the delivery limit',
  },
]

export const kafkaMutants: readonly Mutant[] = [
  ...faults.map((fault): Mutant => ({ ...fault, breaks: 'G9', workload: 'kafka' })),
  ...ofShares.map((fault): Mutant => ({ ...fault, breaks: 'G9', workload: 'shares' })),
]
