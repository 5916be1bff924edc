/**
 * A place in a partition's log: batch number `seq` in the feed that the leader of `term` wrote. Positions are ordered
 * by term, then by `seq`. Batches are numbered from 1, so `seq` 0 means "before the first batch".
 */
export interface Position {
  readonly term: number
  readonly seq: number
}

export const beginning: Position = { term: 0, seq: 0 }

/** Returns a negative number if `a` is earlier than `b`. */
function order(a: Position, b: Position): number {
  return a.term - b.term || a.seq - b.seq
}

export function isLater(a: Position, b: Position): boolean {
  return order(a, b) > 0
}

export function latest(a: Position, b: Position): Position {
  return isLater(b, a) ? b : a
}
