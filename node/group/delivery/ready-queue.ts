/**
 * Lanes with a record to deliver, by priority and place. Unless priorities are strict, every tenth turn goes to the
 * earliest place of all, so that urgent records do not starve the others. Tenants take turns: one lane of each has a
 * place in the queue, and when that is taken, the next one gets a place behind all others. Pure.
 */
import { limits } from '../../limits.ts'

/** A link of its own list, because iterating a map creates objects. */
export interface QueueNode {
  list: List | undefined
  /** Undefined: takes turns by itself. Must not change while the node is in the queue. */
  tenant: string | undefined
  /** Orders the lanes of a tenant: the log's offset of the record, or that of the one behind which it went. */
  place: number
  /** Orders the queue: `place`, or that of the last one when its tenant got its turn. */
  turn: number
  previous: QueueNode | undefined
  next: QueueNode | undefined
}

interface List {
  first: QueueNode | undefined
  last: QueueNode | undefined
  /** The last node that was inserted before others. The next one mostly belongs right behind it. */
  recent: QueueNode | undefined
}

interface Level extends List {
  /** Lanes without a place, by tenant. Empty if the only lane of a tenant has its place. Idle queues have no map. */
  crowds: Map<string, Crowd> | undefined
}

interface Crowd extends List {
  readonly level: Level
  /** The lane of this tenant that has a place in the queue. */
  seat: QueueNode
}

export class ReadyQueue<Node extends QueueNode> {
  /** By priority. Idle queues have none. */
  readonly #levels: (Level | undefined)[] = []
  readonly #isStrict: () => boolean
  #size = 0
  #crowded = 0
  #turn = 0

  /** `isStrict`: less urgent lanes get no turn before all others. */
  constructor(isStrict = () => false) {
    this.#isStrict = isStrict
  }

  get size(): number {
    return this.#size
  }

  /** Lanes that wait for others of their tenant. */
  get crowded(): number {
    return this.#crowded
  }

  /** `goesLast`: behind all of its priority that wait now, whatever its place. */
  add(node: Node, priority: number, place: number, goesLast = false): void {
    if (node.list !== undefined) return
    const level = this.#levelOf(priority)
    if (level === undefined) return
    this.#size++
    const { tenant } = node
    const crowd = tenant === undefined ? undefined : level.crowds?.get(tenant)
    const last = crowd === undefined ? level.last : (crowd.last ?? crowd.seat)
    node.place = node.turn = goesLast && last !== undefined ? Math.max(place, last.turn) : place
    if (crowd !== undefined) {
      this.#crowded++
      if (node.place < crowd.seat.place) swap(node, crowd)
      else insert(node, crowd)
      return
    }
    if (tenant !== undefined) {
      level.crowds ??= new Map()
      level.crowds.set(tenant, { level, seat: node, first: undefined, last: undefined, recent: undefined })
    }
    insert(node, level)
  }

  delete(node: Node): void {
    const { list, tenant } = node
    if (list === undefined) return
    remove(node, list)
    this.#size--
    if (tenant === undefined) return
    if (isCrowd(list)) this.#crowded--
    else this.#admitNext(list as Level, tenant)
  }

  #levelOf(priority: number): Level | undefined {
    if (!Number.isInteger(priority) || priority < 0 || priority > limits.queueLevelMax) return undefined
    this.#levels[priority] ??= { first: undefined, last: undefined, recent: undefined, crowds: undefined }
    return this.#levels[priority]
  }

  #admitNext(level: Level, tenant: string): void {
    const crowd = level.crowds?.get(tenant)
    const next = crowd?.first
    if (crowd === undefined || next === undefined) {
      level.crowds?.delete(tenant)
      return
    }
    remove(next, crowd)
    this.#crowded--
    crowd.seat = next
    next.turn = Math.max(next.place, level.last?.turn ?? 0)
    insert(next, level)
  }

  take(node: Node): void {
    this.delete(node)
    this.#turn++
  }

  /** A node may be taken when it is yielded; all others must stay until the iteration ends. */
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
          if ((heads[i] as QueueNode).place < (heads[best] as QueueNode).place) best = i
      const node = heads[best]
      if (node === undefined) return
      const { list, previous } = node
      yield node as Node
      // Only now, because the next one of its tenant may have got a place.
      const next = node.list === undefined ? (previous === undefined ? list?.first : previous.next) : node.next
      if (next === undefined) heads.splice(best, 1)
      else heads[best] = next
    }
  }
}

function isCrowd(list: List): list is Crowd {
  return 'level' in list
}

/** Gives a record that came back the turn of the later one of its tenant. */
function swap(node: QueueNode, crowd: Crowd): void {
  const { level, seat } = crowd
  const { turn, previous } = seat
  remove(seat, level)
  node.turn = turn
  link(node, level, previous)
  crowd.seat = node
  seat.turn = seat.place
  insert(seat, crowd)
}

/** Behind all whose turn is not later. */
function insert(node: QueueNode, list: List): void {
  const { last, recent } = list
  if (last === undefined || last.turn <= node.turn) {
    link(node, list, last)
    return
  }
  // What comes back was taken from the front, or lies behind what came back before.
  let next: QueueNode | undefined = recent?.list === list ? recent : list.first
  while (next?.previous !== undefined && next.previous.turn > node.turn) next = next.previous
  while (next !== undefined && next.turn <= node.turn) next = next.next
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
