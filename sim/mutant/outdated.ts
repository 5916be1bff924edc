/** Bugs in which a peer acts on an outdated view of a delivery, a connection or a producer. */
import type { Mutant } from './mutant.ts'

export const outdatedMutants: readonly Mutant[] = [
  {
    name: 'commit-without-a-reservation',
    file: 'node/messaging/commit/commits.ts',
    find: 'receipt !== undefined && isLent(receipt)',
    replace: 'false',
    breaks: 'G7',
    workload: 'commits',
    why: 'two workers commit results for one message of a queue',
  },
  {
    name: 'take-back-a-record-that-another-consumer-has',
    file: 'node/messaging/log-sharing/lender.ts',
    find: 'return free.ranges()',
    replace: 'return [...ranges]',
    breaks: 'G9',
    workload: 'pulsar',
    why: 'a return that is repeated at a new leader lends a record twice',
  },
  {
    name: 'accept-the-ticket-of-an-earlier-connection',
    file: 'node/messaging/log/replica/turn-order.ts',
    find: 'if (ticket.term !== term) return false',
    replace: 'if (term >= 0) return true',
    breaks: 'G9',
    workload: 'pulsar',
    why: "a message from an abandoned connection is stored after the messages of its producer's next connection",
  },
  {
    name: 'commit-offsets-without-a-ticket',
    file: 'node/messaging/coordinator/subjects.ts',
    find: 'return rules[operation]?.(request) ?? []',
    replace: "return operation === 'commit' ? [] : (rules[operation]?.(request) ?? [])",
    breaks: 'G9',
    workload: 'kafka',
    why: "an abandoned commit moves a group's offset back",
  },
  {
    name: 'store-entries-behind-a-failed-entry',
    file: 'node/messaging/log/access/appender.ts',
    find: 'if (!isOverdue && !stopped.has(sender)) continue',
    replace: 'if (!isOverdue) continue',
    breaks: 'G9',
    workload: 'pulsar',
    why: 'later messages of a producer overtake the messages that it must send again',
  },
]
