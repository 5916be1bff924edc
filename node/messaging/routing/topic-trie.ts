/**
 * Finds the patterns that match a routing key, word by word. `*` matches one word, and `#` matches zero or more words.
 *
 * The cost depends on the length of the key and on the number of patterns that match its beginning. It does not depend
 * on the total number of patterns.
 */
import { getOrAdd } from '../../base/wire/maps.ts'
import type { Work } from '../../base/wire/work.ts'

interface Node<T> {
  readonly words: Map<string, Node<T>>
  readonly values: Set<T>
  /** True if this node stands for `#`, and can therefore consume further words. */
  readonly isOpen: boolean
}

function nodeOf<T>(isOpen: boolean): Node<T> {
  return { words: new Map(), values: new Set(), isOpen }
}

export class TopicTrie<T> {
  readonly #root = nodeOf<T>(false)

  add(pattern: string, value: T): void {
    let node = this.#root
    for (const word of wordsOf(pattern)) node = getOrAdd(node.words, word, () => nodeOf(word === '#'))
    node.values.add(value)
  }

  remove(pattern: string, value: T): void {
    const words = wordsOf(pattern)
    const path = [this.#root]
    for (const word of words) {
      const next = path.at(-1)?.words.get(word)
      if (next === undefined) return
      path.push(next)
    }
    path.at(-1)?.values.delete(value)
    for (let at = words.length; at > 0; at--) {
      const { words: below, values } = path[at] as Node<T>
      if (below.size + values.size > 0) return
      path[at - 1]?.words.delete(words[at - 1] as string)
    }
  }

  match(route: string, found: Set<T>, work?: Work): void {
    // Use a set, because a pattern with several `#` can reach the same node in many ways.
    let reached = new Set<Node<T>>()
    reach(this.#root, reached)
    for (const word of wordsOf(route)) {
      const next = new Set<Node<T>>()
      for (const node of reached) {
        if (node.isOpen) reach(node, next)
        reach(node.words.get(word), next)
        reach(node.words.get('*'), next)
      }
      work?.spend(1 + next.size)
      reached = next
    }
    for (const { values } of reached) {
      work?.spend(values.size)
      for (const value of values) found.add(value)
    }
  }
}

/** Adds the node to `reached`. Also adds the `#` nodes that directly follow it, because `#` can match zero words. */
function reach<T>(node: Node<T> | undefined, reached: Set<Node<T>>): void {
  for (let next = node; next !== undefined && !reached.has(next); next = next.words.get('#')) reached.add(next)
}

/** Splits a routing key into words. The empty key has no words, and `a..b` has three. */
function wordsOf(text: string): string[] {
  return text === '' ? [] : text.split('.')
}
