/** Functions that wait for news about a key. A key without listeners takes no memory. */
export class Listeners<K> {
  readonly byKey = new Map<K, Set<() => void>>()

  /** Returns a function that removes the listener. */
  add(key: K, act: () => void): () => void {
    const listeners = this.byKey.get(key) ?? new Set()
    this.byKey.set(key, listeners.add(act))
    return () => {
      if (listeners.delete(act) && listeners.size === 0) this.byKey.delete(key)
    }
  }

  call(key: K): void {
    for (const act of [...(this.byKey.get(key) ?? [])]) act()
  }
}
