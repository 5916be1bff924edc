/**
 * Checks G7 for selectors, sticky groups and atomic commits.
 * See docs/architecture/simulator.md, "How the simulator judges selectors and commits".
 */
import type { History } from '../history.ts'
import type { Plan } from '../plan.ts'
import type { CommitAttempt, Order } from '../workload/work/history.ts'
import { isWanted } from '../workload/work/selectors.ts'
import { type Evidence, type Judge, some, type Violation } from './judge.ts'

export class Work implements Judge {
  readonly #evidence: Evidence

  constructor(evidence: Evidence) {
    this.#evidence = evidence
  }

  verdict(): Violation[] {
    const { commits, wrongs } = this.#evidence.history.work
    const refused = commits.filter(({ outcome, received }) => outcome === 'refused' && received.size > 0)
    const texts = [...wrongs, ...refused.map((each) => `${nameOf(each)} was refused, but has sent`), ...this.#doubled()]
    return some(texts, (text) => text).map((text) => ({ promise: 'G7', at: 0, text, ids: [] }))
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
    return [...waits, ...some(openOrders(history), describe)]
  }

  #unfinishedCommits(): string[] {
    const { history } = this.#evidence
    const { orders, commits } = history.work
    const isWhole = ({ received, queues }: CommitAttempt) => received.size === queues.length
    // The peer that finishes a commit can be any peer, and may have held the only copy of a message.
    const isOpen = (commit: CommitAttempt) =>
      commit.outcome === 'confirmed'
        ? !hasLost(history, commit.at, commit.peer)
        : commit.received.size > 0 && !hasLost(history, commit.at)
    const halves = commits.filter((commit) => !isWhole(commit) && isOpen(commit))
    const processed = new Set(commits.filter(isWhole).map(({ input }) => input))
    const mayBeLost = ({ id, at, peer }: Order) =>
      hasLost(history, at, peer) || commits.some((commit) => commit.input === id && hasLost(history, commit.at))
    const open = orders.filter((order) => order.isConfirmed && !processed.has(order.id) && !mayBeLost(order))
    return [
      ...some(halves, (commit) => `${nameOf(commit)} has sent ${commit.received.size} of its messages`),
      ...some(open, ({ id, peer }) => `order ${id} from ${peer} has no whole commit`),
    ]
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
export function isServed(plan: Plan, history: History): boolean {
  const isSent = plan.peers.every(({ name }) => history.work.finished.has(name))
  return isSent && !openOrders(history).some((order) => isWanted(plan, order))
}

function openOrders(history: History): Order[] {
  return history.work.orders.filter(
    ({ isConfirmed, isDone, at, peer }) => isConfirmed && !isDone && !hasLost(history, at, peer),
  )
}

/** Whether the peer, or any peer, has lost stored data since the time `since`. */
function hasLost({ peerNotes }: History, since: number, peer?: string): boolean {
  return peerNotes.some((note) => note.what === 'lost' && note.at >= since && note.peer === (peer ?? note.peer))
}

function nameOf({ id, peer, at }: CommitAttempt): string {
  return `commit ${id}, begun on ${peer} at ${Math.round(at)} ms,`
}
