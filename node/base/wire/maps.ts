/** Returns the value of `key`. A missing value is created and stored first. */
export function getOrAdd<K, V>(
  map: { get(key: K): V | undefined; set(key: K, value: V): unknown },
  key: K,
  create: (key: K) => NoInfer<V>,
): V {
  const known = map.get(key)
  if (known !== undefined) return known
  const value = create(key)
  map.set(key, value)
  return value
}

/** Sets a value, and evicts the first key if the map then has more than `max` keys. */
export function setBounded<K, V>(map: Map<K, V>, key: K, value: V, max: number): void {
  map.set(key, value)
  if (map.size > max) map.delete(map.keys().next().value as K)
}

/**
 * A full cache shrinks to this share of its limit in one pass. A new iterator of a `Map` steps over all entries that
 * were deleted at its front, so evicting one entry at a time is slow.
 */
export const keptShare = 31 / 32

/** Like `setBounded`, but moves a known key to the end, so the least recently set key is evicted. */
export function setRecent<K, V>(map: Map<K, V>, key: K, value: V, max: number): void {
  map.delete(key)
  setBounded(map, key, value, max)
}

const memoizedMax = 1_024

/** Remembers the recent results of a pure function. A `Map` must hash a newly joined string for each lookup. */
export function memoized<K, V>(compute: (key: K) => V): (key: K) => V {
  const results = new Map<K, V>()
  return (key) => {
    if (results.size > memoizedMax) results.clear()
    return getOrAdd(results, key, compute)
  }
}

/**
 * Returns V8's shared copy of a text. A `Map` compares such keys by their addresses, whereas it compares a slice or a
 * joined string through a slow call.
 */
export function interned<T extends string>(text: T): T {
  return Object.keys({ [text]: true })[0] as T
}
