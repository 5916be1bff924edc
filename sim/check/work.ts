/**
 * Checks G7 for selectors, sticky groups and atomic commits.
 * See docs/internals/simulator.md, "Workloads".
 */

import { markOf } from '../disks/history.ts'
import { type CommitAttempt, type Order, queueOf } from '../workload/work/history.ts'
import { isWanted } from '../workload/work/selectors.ts'
import { type Coverage, tally } from './coverage.ts'
import { type Confirmation, copiesCoverage, earlyConfirmations, excuseOfLoss, lossOf } from './durability.ts'
import { type Evidence, type Judge, type Recorded, some, type Violation } from './judge.ts'
import { queueLostAt } from './majority.ts'

const journal = '$commits'

export class Work implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  coverage(): Coverage[] {
    const orders = confirmedOrders(this.#evidence)
    const commits = this.#evidence.history.work.commits.filter(hasHappened)
    return [
      copiesCoverage(this.#evidence, 'messages of queues', orders.map(confirmationOf)),
      copiesCoverage(this.#evidence, 'commits', this.#confirmedCommits()),
      tally('G7', 'confirmed messages survive', orders, (order) => this.#whyLost(order)),
      tally('G7', 'whole commits survive', commits, (commit) => this.#whyTorn(commit)),
    ]
  }

  verdict(): Violation[] {
    const { commits, wrongs } = this.#evidence.history.work
    const refused = commits.filter(({ outcome, received }) => outcome === 'refused' && received.size > 0)
    const texts = [
      ...wrongs,
      ...refused.map((each) => `${nameOf(each)} was refused, but has sent`),
      ...this.#doubled(),
      ...this.#takenTwice(),
    ]
    return [
      ...earlyConfirmations(this.#evidence, confirmedOrders(this.#evidence).map(confirmationOf)),
      ...earlyConfirmations(this.#evidence, this.#confirmedCommits()),
      ...some(texts, (text) => text).map((text): Violation => ({ promise: 'G7', at: 0, text, ids: [] })),
    ]
  }

  pending(): string[] {
    const { plan, history } = this.#evidence
    const { kinds } = plan.workload
    if (!kinds.includes('selectors') && !kinds.includes('commits')) return []
    const senders = plan.peers.filter(({ name }) => !history.work.finished.has(name))
    const waits = senders.map(({ name }) => `${name} has not sent its last orders`)
    if (kinds.includes('commits')) return [...waits, ...this.#unfinishedCommits()]
    const describe = (order: Order) =>
      `order ${order.id} from ${order.peer}, which ${isWanted(plan, order) ? 'a' : 'no'} consumer selects, is lost or stalled`
    return [...waits, ...some(openOrders(this.#evidence), describe)]
  }

  #unfinishedCommits(): string[] {
    const { commits } = this.#evidence.history.work
    const isWhole = ({ received, queues }: CommitAttempt) => received.size === queues.length
    const halves = commits.filter((commit) => hasHappened(commit) && !isWhole(commit) && !this.#whyTorn(commit))
    const processed = new Set(commits.filter(isWhole).map(({ input }) => input))
    const open = confirmedOrders(this.#evidence).filter((order) => !processed.has(order.id) && !this.#whyLost(order))
    return [
      ...some(halves, (commit) => `${nameOf(commit)} has sent ${commit.received.size} of its messages`),
      ...some(open, ({ id, peer }) => `order ${id} from ${peer} has no whole commit`),
    ]
  }

  #confirmedCommits(): Confirmation[] {
    return this.#evidence.history.work.commits.flatMap((commit) => commitConfirmationOf(commit) ?? [])
  }

  /** A commit may stay partial only if its record in the journal was destroyed, or one of its queues has stopped. */
  #whyTorn({ id, queues, input }: CommitAttempt): string | undefined {
    const evidence = this.#evidence
    const needed = input === undefined ? queues : [...queues, 'orders']
    const hasStopped = needed.some((queue) => queueLostAt(evidence, queue) <= evidence.history.now)
    if (hasStopped) return 'half of the voters lost data'
    return [journal, ...queues].map((topic) => lossOf(evidence, markOf(topic, id))).find(Boolean)
  }

  #whyLost(order: Order): string | undefined {
    const commits = this.#evidence.history.work.commits.filter(({ input }) => input === order.id)
    return (
      excuseOfLoss(this.#evidence, confirmationOf(order)) ?? commits.map((each) => this.#whyTorn(each)).find(Boolean)
    )
  }

  /** No fault lets two commits take one message, while the queue's log keeps a majority of its data. */
  #takenTwice(): string[] {
    const { history } = this.#evidence
    if (queueLostAt(this.#evidence, 'orders') <= history.now) return []
    const happened = history.work.commits.filter((commit) => commit.input !== undefined && hasHappened(commit))
    return [...Map.groupBy(happened, ({ input }) => input)]
      .filter(([, its]) => its.length > 1)
      .map(([input, its]) => `order ${input} was taken twice: by the commits ${its.map(({ id }) => id).join(' and ')}`)
  }

  /** After the faults, each order is processed once, and each message of a commit is stored once. */
  #doubled(): string[] {
    const { orders, commits } = this.#evidence.history.work
    const late = commits.filter(({ input, received }) => received.size > 0 && orders[input ?? -1]?.isLate)
    return [...Map.groupBy(late, ({ input }) => input)]
      .filter(
        ([, its]) => its.length > 1 || its.some(({ received }) => [...received.values()].some(({ size }) => size > 1)),
      )
      .map(([input]) => `order ${input} has led to two sets of messages, without any fault`)
  }
}

/** Whether all orders are sent, and all orders that a consumer selects are acknowledged. */
export function isServed({ plan, history }: Recorded): boolean {
  const isSent = plan.peers.every(({ name }) => history.work.finished.has(name))
  return isSent && !openOrders({ plan, history }).some((order) => isWanted(plan, order))
}

function confirmedOrders({ history }: Recorded): Order[] {
  return history.work.orders.filter(({ confirmedAt }) => confirmedAt !== undefined)
}

function openOrders(evidence: Recorded): Order[] {
  return confirmedOrders(evidence).filter((order) => !order.isDone && !excuseOfLoss(evidence, confirmationOf(order)))
}

function confirmationOf(order: Order): Confirmation {
  const { id, peer: sender, at, confirmedAt = at, copies } = order
  return { name: `order ${id}`, mark: markOf(queueOf(order), id), at, confirmedAt, disks: 1 + copies, sender }
}

/** A commit that only sends to one queue skips the journal. */
function commitConfirmationOf({ id, at, confirmedAt, input, queues }: CommitAttempt): Confirmation | undefined {
  if (confirmedAt === undefined) return undefined
  const isDirect = input === undefined && new Set(queues).size === 1
  return { name: `commit ${id}`, mark: markOf(isDirect ? (queues[0] as string) : journal, id), at, confirmedAt }
}

function hasHappened({ outcome, received }: CommitAttempt): boolean {
  return outcome === 'confirmed' || received.size > 0
}

function nameOf({ id, peer, at }: CommitAttempt): string {
  return `commit ${id}, begun on ${peer} at ${Math.round(at)} ms,`
}
