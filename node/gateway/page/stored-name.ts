/**
 * Splits a stored name such as `vhost-shop.orders` into its namespace and its name. `node/base/wire/namespace.ts`
 * defines the format. That file cannot be used here, because it imports Node.js modules that a browser lacks.
 */
export function splitName(stored: string): { namespace: string; name: string } {
  const [, namespace, name] = /^vhost-([^.]*)\.(.*)$/.exec(stored) ?? []
  if (namespace === undefined || name === undefined) return { namespace: '/', name: stored }
  return { namespace: unescaped(namespace), name: unescaped(name) }
}

/** Returns the name as people know it, such as `orders (shop)`. */
export function nameText(stored: string): string {
  const { namespace, name } = splitName(stored)
  return namespace === '/' ? name : `${name} (${namespace})`
}

export function isSameNamespace(one: string, other: string): boolean {
  return splitName(one).namespace === splitName(other).namespace
}

/**
 * Returns the searchable text for a topic, queue, exchange or log. For example, the name `vhost-shop.orders` gives
 * `vhost-shop.orders shop orders`.
 */
export function searchText({ name }: { name: string }): string {
  return `${name} ${Object.values(splitName(name)).join(' ')}`
}

function unescaped(text: string): string {
  return text.replace(/(?:_[0-9a-f]{2})+/g, (codes) =>
    new TextDecoder().decode(Uint8Array.from(codes.slice(1).split('_'), (code) => Number.parseInt(code, 16))),
  )
}
