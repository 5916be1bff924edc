/**
 * A tree with one node for each level of a name. It stores either filters, and finds the filters that match a subject,
 * or subjects, and finds the subjects that match a filter. As in MQTT, a filter that begins with a wildcard does not
 * match a subject that begins with `$`.
 */

import { getOrAdd } from '../../base/wire/maps.ts'

class TreeNode<V> {
  children: Map<string, TreeNode<V>> | undefined
  value: V | undefined
}

export class SubjectTree<V> {
  readonly #root = new TreeNode<V>()
  size = 0

  get(path: string): V | undefined {
    let node: TreeNode<V> | undefined = this.#root
    for (const level of path.split('/')) node = node?.children?.get(level)
    return node?.value
  }

  set(path: string, value: V): void {
    let node = this.#root
    for (const level of path.split('/')) {
      node.children ??= new Map()
      const child = getOrAdd(node.children, level, () => new TreeNode())
      node = child
    }
    if (node.value === undefined) this.size++
    node.value = value
  }

  delete(path: string): void {
    this.#delete(this.#root, path.split('/'), 0)
  }

  /** Calls `visit` with the value of each stored filter that matches the subject. */
  forFiltersOf(name: string, visit: (value: V) => void): void {
    if (this.size > 0) visitFilters(this.#root, name, 0, visit)
  }

  /** Yields the value of each stored subject that the filter matches. The tree may change between the values. */
  matchedBy(filter: string): Generator<V> {
    return matchedBy(this.#root, filter.split('/'), 0)
  }

  *values(node = this.#root): Generator<V> {
    if (node.value !== undefined) yield node.value
    for (const child of node.children?.values() ?? []) yield* this.values(child)
  }

  #delete(node: TreeNode<V>, levels: readonly string[], depth: number): void {
    const level = levels[depth]
    if (level === undefined) {
      if (node.value !== undefined) this.size--
      node.value = undefined
      return
    }
    const child = node.children?.get(level)
    if (child === undefined) return
    this.#delete(child, levels, depth + 1)
    if (child.value === undefined && child.children === undefined) node.children?.delete(level)
    if (node.children?.size === 0) node.children = undefined
  }
}

/** `start` is the index in `name` at which the next level begins. It is beyond the end if no level remains. */
function visitFilters<V>(
  { children, value }: TreeNode<V>,
  name: string,
  start: number,
  visit: (value: V) => void,
): void {
  const takesWildcards = start > 0 || !name.startsWith('$')
  const rest = takesWildcards ? children?.get('#')?.value : undefined
  if (rest !== undefined) visit(rest)
  if (start > name.length) {
    if (value !== undefined) visit(value)
    return
  }
  if (children === undefined) return
  const slash = name.indexOf('/', start)
  const end = slash < 0 ? name.length : slash
  const exact = children.get(name.slice(start, end))
  if (exact !== undefined) visitFilters(exact, name, end + 1, visit)
  const any = takesWildcards ? children.get('+') : undefined
  if (any !== undefined) visitFilters(any, name, end + 1, visit)
}

function* matchedBy<V>(node: TreeNode<V>, levels: readonly string[], depth: number): Generator<V> {
  const level = levels[Math.min(depth, levels.at(-1) === '#' ? levels.length - 1 : depth)]
  if ((level === undefined || level === '#') && node.value !== undefined) yield node.value
  if (level === '+' || level === '#') {
    for (const [name, child] of node.children ?? [])
      if (depth > 0 || !name.startsWith('$')) yield* matchedBy(child, levels, depth + 1)
  } else if (level !== undefined) {
    const child = node.children?.get(level)
    if (child !== undefined) yield* matchedBy(child, levels, depth + 1)
  }
}

/** Stores any number of values under each filter. */
export class FilterIndex<V> {
  readonly #tree = new SubjectTree<Set<V>>()

  get isEmpty(): boolean {
    return this.#tree.size === 0
  }

  add(filter: string, value: V): void {
    const values = this.#tree.get(filter)
    if (values === undefined) this.#tree.set(filter, new Set([value]))
    else values.add(value)
  }

  delete(filter: string, value: V): void {
    const values = this.#tree.get(filter)
    if (values?.delete(value) && values.size === 0) this.#tree.delete(filter)
  }

  /** Returns the values of all filters that match the subject. */
  match(name: string): V[] {
    const found: V[] = []
    this.#tree.forFiltersOf(name, (values) => {
      for (const value of values) found.push(value)
    })
    return found
  }
}
