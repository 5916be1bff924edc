/**
 * Each view of the web console has its own address in the URL fragment, such as `#/topics/orders?key=a`. This makes
 * reloading, the back button and links work.
 */
import { computed, signal } from '@preact/signals'

interface Place {
  view: string
  names: string[]
  query: URLSearchParams
}

const hash = signal(location.hash)

addEventListener('hashchange', () => {
  hash.value = location.hash
})

export const place = computed<Place>(() => {
  const [, path = '', query] = /^#?\/?([^?]*)(?:\?(.*))?$/s.exec(hash.value) ?? []
  const [view, ...names] = path.split('/').map(decoded)
  // `mesh` is the former address of the peers view.
  return { view: view === 'mesh' ? 'peers' : view || 'overview', names, query: new URLSearchParams(query) }
})

export function linkTo(view: string, ...names: string[]): string {
  return `#/${[view, ...names.map(encodeURIComponent)].join('/')}`
}

/** Returns the address of a list, with this text in its search box. */
export function findIn(view: string, find: string): string {
  return `${linkTo(view)}?${new URLSearchParams({ find })}`
}

export function goTo(view: string, ...names: string[]): void {
  location.hash = linkTo(view, ...names)
}

/**
 * Changes the query of the current address, and removes parameters with empty values. With `isNew`, the change adds an
 * entry to the browser's history.
 */
export function setQuery(changes: Record<string, string | undefined>, { isNew = false } = {}): void {
  const { view, names, query } = place.value
  const changed = new URLSearchParams(query)
  for (const [name, value] of Object.entries(changes)) {
    if (value) changed.set(name, value)
    else changed.delete(name)
  }
  const text = String(changed)
  const address = `${linkTo(view, ...names)}${text && `?${text}`}`
  if (address === hash.value) return
  if (isNew) history.pushState(null, '', address)
  else history.replaceState(null, '', address)
  hash.value = address
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part)
  } catch {
    // The address was typed by hand and contains a stray `%`.
    return part
  }
}
