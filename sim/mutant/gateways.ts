import type { Mutant } from './mutant.ts'

const faults: Omit<Mutant, 'breaks' | 'workload'>[] = [
  {
    name: 'expire-nothing-after-a-change-of-leader',
    file: 'node/messaging/lending/leader/sends.ts',
    find: 'const expires = this.expiryOf(headers, time)\n',
    replace: "const expires = kind === 'new' ? this.expiryOf(headers, time) : undefined\n",
    why: 'after a restart, delayed jobs stay in their queue',
  },
  {
    name: 'delete-by-the-own-consumers-alone',
    file: 'node/messaging/queue/usage.ts',
    find: 'return [...new Set([me, ...asked, ...users])]',
    replace: 'return [me]',
    why: 'a rule deletes a queue under a consumer of another peer',
  },
  {
    name: 'admit-an-exclusive-consumer-on-each-peer',
    file: 'node/broker/durable-queue.ts',
    find: 'consumers.enter(this.#name, isExclusive)',
    replace: 'consumers.enter(this.#name, isExclusive && queues.rules.usage.consumersHere(this.#name) > 0)',
    why: 'a queue has two exclusive consumers',
  },
  {
    name: 'confirm-what-a-full-queue-elsewhere-refuses',
    file: 'node/messaging/queue/temporary/queues.ts',
    find: 'return { copies, isTaken }\n',
    replace: 'return { copies, isTaken: true }\n',
    why: 'a confirmed message is in no queue',
  },
  {
    name: 'stop-in-a-backlog',
    file: 'node/gateway/kit/outbox.ts',
    find: 'if (this.#isRoomAwaited) this.#parts.clock',
    replace: 'if (false) this.#parts.clock',
    why: 'a consumer gets nothing more after a megabyte',
  },
  {
    name: 'reserve-jobs-for-a-busy-worker',
    file: 'node/gateway/amqp091/consumer.ts',
    find: "if (this.#state === 'running') this.#core?.grant(this.#credit)",
    replace: 'this.#core?.grant(Number.POSITIVE_INFINITY)',
    why: 'jobs wait behind a worker that has no credit',
  },
  {
    name: 'give-a-time-to-live-to-amqp-senders-only',
    file: 'node/messaging/queue/queue.ts',
    find: '...intake.headersFor(this.name, { ...asked, delayMs: options.delayMs }, heldMs),',
    replace: "...intake.headersFor('' as TopicName, { ...asked, delayMs: options.delayMs }, heldMs),",
    why: 'messages that came through SQS never expire',
  },
  {
    name: 'route-no-dead-letters-through-internal-exchanges',
    file: 'node/messaging/routing/dead-letters.ts',
    find: 'const exchange = route.exchange as TopicName | undefined\n',
    replace:
      'const exchange = route.exchange as TopicName | undefined\n    if (exchange && routing.flags(exchange)?.isInternal) return\n',
    why: 'dead letters for an internal exchange are lost',
  },
  {
    name: 'keep-the-messages-of-a-lost-connection',
    file: 'node/gateway/amqp091/channel.ts',
    find: 'void returned.push(record.nack())',
    replace: 'void record',
    why: 'unacknowledged messages do not come back',
  },
  {
    name: 'hide-a-queue-of-amqp-from-sqs',
    file: 'node/gateway/sqs/queues.ts',
    find: '    return this.#catalog.has(name)\n',
    replace: '    return this.#catalog.has(name) && !this.#catalog.isDeclared(name)\n',
    why: 'SQS answers that a declared queue does not exist',
  },
  {
    name: 'declare-a-queue-in-memory-on-each-peer',
    file: 'node/messaging/queue/temporary/queues.ts',
    find: "if (entry !== undefined && entry.value !== '')\n",
    replace: "if (entry?.author === this.#options.me && entry.value !== '')\n",
    why: 'each peer makes a queue of its own under one name',
  },
  {
    name: 'keep-two-queues-of-one-name-apart',
    file: 'node/messaging/queue/temporary/queues.ts',
    find: 'if (queue === undefined || id === undefined || entry === undefined || entry.author === me) return',
    replace: 'if (true) return',
    why: 'two queues of one name stay apart, and confirmed messages never reach the consumer',
  },
  {
    name: 'drop-expired-messages-without-a-dead-letter',
    file: 'node/messaging/lending/rules.ts',
    find: 'keepDropped: true,',
    replace: 'keepDropped: false,',
    why: 'expired and surplus messages do not reach the dead-letter exchange',
  },
]

/** Bugs that the gateways of the second release (98695bed) really had, and other bugs of the same kinds. */
export const gatewayMutants: Mutant[] = faults.map((fault) => ({ ...fault, breaks: 'G7', workload: 'gateways' }))
