/**
 * A priority queue of the lanes whose first record is ready for delivery. A lane is a sequence of records that must be
 * delivered in order, such as the records of one key. Lanes of equal priority are ordered by their places. The file is
 * pure.
 *
 * Two rules prevent starvation:
 * - Unless priorities are strict, every tenth turn goes to the oldest lane of any priority.
 * - Tenants (labels that senders put on records) take turns. Only one lane of each tenant is in the main queue. When
 *   that lane is taken, the tenant's next lane joins at the back.
 */
import { limits } from '../../../base/limits.ts'

/** Records are sorted by `stamp`, and then by their offsets in the log. */
export interface Place {
  /** In a queue, the sender's hybrid clock. See `FeedMerge`. */
  readonly stamp?: number
  readonly offset: number
}

export const nowhere: Place = { stamp: 0, offset: 0 }

export function byPlace(one: Place, other: Place): number {
  return (one.stamp ?? 0) - (other.stamp ?? 0) || one.offset - other.offset
}

function laterOf(one: Place, other: Place): Place {
  return byPlace(one, other) < 0 ? other : one
}

/** A node of an intrusive linked list. The queue uses such lists because iterating over a map allocates objects. */
export interface QueueNode {
  list: List | undefined
  /**
   * The tenant that the sender set on the node's records. Tenants take turns at delivery, and each node without a
   * tenant is treated like a separate tenant. This field must not change while the node is queued.
   */
  tenant: string | undefined
  /**
   * The sort key among the nodes of one tenant. It is normally the place of the node's first record. A node that
   * is sent to the back of its list may get a higher value.
   */
  place: Place
  /**
   * The sort key within the list that currently holds the node. It normally equals `place`. The exception is a node
   * that moves from its tenant's list to the back of the main queue. That node gets the `turn` of the node ahead of it,
   * so that the main queue stays sorted.
   */
  turn: Place
  previous: QueueNode | undefined
  next: QueueNode | undefined
}

interface List {
  first: QueueNode | undefined
  last: QueueNode | undefined
  /**
   * The node that was most recently inserted anywhere but at the end. The next such insertion usually belongs directly
   * after it.
   */
  recent: QueueNode | undefined
}

interface Level extends List {
  size: number
  /**
   * The main queue holds only one node for each tenant (a label that senders put on records). This map holds each
   * tenant's other nodes. It is created on demand to keep idle queues small.
   */
  tenantQueues: Map<string, TenantQueue> | undefined
}

interface TenantQueue extends List {
  readonly level: Level
  /** The node that currently represents this tenant in the main queue. */
  active: QueueNode
}

export class ReadyQueue<Node extends QueueNode> {
  /** The main queue for each priority. Entries are created on demand to keep idle queues small. */
  readonly #levels: (Level | undefined)[] = []
  readonly #isStrict: () => boolean
  #size = 0
  #crowded = 0
  #turn = 0

  /** If `isStrict` returns true, a node is never taken while a node of higher priority is queued. */
  constructor(isStrict = () => false) {
    this.#isStrict = isStrict
  }

  get size(): number {
    return this.#size
  }

  /**
   * The number of nodes that are waiting behind another node of the same tenant. The main queue holds only one node for
   * each tenant, so these nodes are in separate lists.
   */
  get crowded(): number {
    return this.#crowded
  }

  /** Counts the nodes that have at least this priority. */
  sizeFrom(priority: number): number {
    return this.#levels.slice(priority).reduce((sum, level) => sum + (level?.size ?? 0), 0)
  }

  /**
   * Queues a node. Nodes of equal priority are sorted by `place`. If `goesLast` is true, the node goes to the back of
   * its list instead.
   */
  add(node: Node, priority: number, place: Place, goesLast = false): void {
    if (node.list !== undefined) return
    const level = this.#levelOf(priority)
    if (level === undefined) return
    this.#size++
    level.size++
    const { tenant } = node
    const tenantQueue = tenant === undefined ? undefined : level.tenantQueues?.get(tenant)
    const last = tenantQueue === undefined ? level.last : (tenantQueue.last ?? tenantQueue.active)
    node.place = node.turn = goesLast && last !== undefined ? laterOf(place, last.turn) : place
    if (tenantQueue !== undefined) {
      this.#crowded++
      if (byPlace(node.place, tenantQueue.active.place) < 0) swap(node, tenantQueue)
      else insert(node, tenantQueue)
      return
    }
    if (tenant !== undefined) {
      level.tenantQueues ??= new Map()
      level.tenantQueues.set(tenant, { level, active: node, first: undefined, last: undefined, recent: undefined })
    }
    insert(node, level)
  }

  delete(node: Node): void {
    const { list, tenant } = node
    if (list === undefined) return
    remove(node, list)
    const level = isTenantQueue(list) ? list.level : (list as Level)
    level.size--
    this.#size--
    if (tenant === undefined) return
    if (isTenantQueue(list)) this.#crowded--
    else this.#admitNext(level, tenant)
  }

  #levelOf(priority: number): Level | undefined {
    if (!Number.isInteger(priority) || priority < 0 || priority > limits.queueLevelMax) return undefined
    this.#levels[priority] ??= {
      size: 0,
      first: undefined,
      last: undefined,
      recent: undefined,
      tenantQueues: undefined,
    }
    return this.#levels[priority]
  }

  #admitNext(level: Level, tenant: string): void {
    const tenantQueue = level.tenantQueues?.get(tenant)
    const next = tenantQueue?.first
    if (tenantQueue === undefined || next === undefined) {
      level.tenantQueues?.delete(tenant)
      return
    }
    remove(next, tenantQueue)
    this.#crowded--
    tenantQueue.active = next
    next.turn = laterOf(next.place, level.last?.turn ?? nowhere)
    insert(next, level)
  }

  take(node: Node): void {
    this.delete(node)
    this.#turn++
  }

  /**
   * Yields the nodes in delivery order. During the iteration, the caller may call `take` on the node that was just
   * yielded. The caller must not remove any other node.
   */
  *inOrder(): Iterable<Node> {
    const heads: QueueNode[] = []
    for (let priority = this.#levels.length - 1; priority >= 0; priority--) {
      const first = this.#levels[priority]?.first
      if (first !== undefined) heads.push(first)
    }
    for (;;) {
      const isOldestFirst = this.#turn % limits.queueFairEvery === limits.queueFairEvery - 1 && !this.#isStrict()
      let best = 0
      if (isOldestFirst)
        for (let i = 1; i < heads.length; i++)
          if (byPlace((heads[i] as QueueNode).place, (heads[best] as QueueNode).place) < 0) best = i
      const node = heads[best]
      if (node === undefined) return
      const { list, previous } = node
      yield node as Node
      // Look up the next node only after the yield. If the caller took the yielded node, the same tenant's next node
      // may have joined the queue.
      const next = node.list === undefined ? (previous === undefined ? list?.first : previous.next) : node.next
      if (next === undefined) heads.splice(best, 1)
      else heads[best] = next
    }
  }
}

function isTenantQueue(list: List): list is TenantQueue {
  return 'level' in list
}

/**
 * Puts `node` into the main queue in place of its tenant's active node, and moves the replaced node to `tenantQueue`.
 * Called when a requeued node is due for delivery before the active node.
 */
function swap(node: QueueNode, tenantQueue: TenantQueue): void {
  const { level, active } = tenantQueue
  const { turn, previous } = active
  remove(active, level)
  node.turn = turn
  link(node, level, previous)
  tenantQueue.active = node
  active.turn = active.place
  insert(active, tenantQueue)
}

/** Inserts the node after all nodes whose `turn` is the same or earlier. */
function insert(node: QueueNode, list: List): void {
  const { last, recent } = list
  if (last === undefined || byPlace(last.turn, node.turn) <= 0) {
    link(node, list, last)
    return
  }
  // A requeued node usually belongs near the front, or just after the previously requeued node, so search from there.
  let next: QueueNode | undefined = recent?.list === list ? recent : list.first
  while (next?.previous !== undefined && byPlace(next.previous.turn, node.turn) > 0) next = next.previous
  while (next !== undefined && byPlace(next.turn, node.turn) <= 0) next = next.next
  link(node, list, next?.previous)
  list.recent = node
}

function link(node: QueueNode, list: List, previous: QueueNode | undefined): void {
  const next = previous === undefined ? list.first : previous.next
  node.list = list
  node.previous = previous
  node.next = next
  if (previous === undefined) list.first = node
  else previous.next = node
  if (next === undefined) list.last = node
  else next.previous = node
}

function remove(node: QueueNode, list: List): void {
  const { previous, next } = node
  if (previous === undefined) list.first = next
  else previous.next = next
  if (next === undefined) list.last = previous
  else next.previous = previous
  node.list = node.previous = node.next = undefined
}
