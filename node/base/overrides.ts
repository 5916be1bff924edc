/**
 * Returns a proxy of `thing` in which `changes` replace some members. The other methods are wrapped in ordinary
 * functions instead of using `bind`, because `await using` rejects bound functions (V8 in Node 24).
 */
export function withOverrides<T extends object>(thing: T, changes: Partial<T>): T {
  return new Proxy(thing, {
    get(inner, name) {
      if (name in changes) return changes[name as keyof T]
      const value = inner[name as keyof T]
      return typeof value === 'function' ? (...given: unknown[]) => value.apply(inner, given) : value
    },
  })
}
