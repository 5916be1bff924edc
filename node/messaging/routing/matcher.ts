/** Finds the bindings of one exchange that match a message. Each exchange type has a matcher that follows RabbitMQ. */

import { applicationProperty, type Property } from '../../base/message/properties.ts'
import type { Random } from '../../base/ports.ts'
import type { ExchangeType, Headers, PeerId } from '../../base/types.ts'
import type { Work } from '../../base/wire/work.ts'
import type { Binding } from './entries.ts'
import { hashText, mix } from './hash.ts'
import { TopicTrie } from './topic-trie.ts'

export interface Routable {
  route: string
  /** The value that a consistent-hash exchange hashes to choose a binding. */
  key: string
  headers: Headers
  work?: Work | undefined
}

export interface Matcher {
  add(binding: Binding): void
  remove(binding: Binding): void
  match(message: Routable, found: Set<Binding>): void
}

/** The peer that routes. */
export interface Chooser {
  me: PeerId
  random: Random
}

const matchers: Record<ExchangeType, (chooser: Chooser) => Matcher> = {
  direct: () => new DirectMatcher(),
  fanout: () => new FanoutMatcher(),
  topic: () => new TopicMatcher(),
  headers: () => new HeadersMatcher(),
  'consistent-hash': () => new HashMatcher(),
  'local-random': (chooser) => new LocalRandomMatcher(chooser),
}

export function matcherOf(type: ExchangeType, chooser: Chooser): Matcher {
  return matchers[type](chooser)
}

class DirectMatcher implements Matcher {
  readonly #byRoute = new Map<string, Set<Binding>>()

  add(binding: Binding): void {
    const known = this.#byRoute.get(binding.route)
    if (known === undefined) this.#byRoute.set(binding.route, new Set([binding]))
    else known.add(binding)
  }

  remove(binding: Binding): void {
    const known = this.#byRoute.get(binding.route)
    known?.delete(binding)
    if (known?.size === 0) this.#byRoute.delete(binding.route)
  }

  match({ route }: Routable, found: Set<Binding>): void {
    for (const binding of this.#byRoute.get(route) ?? []) found.add(binding)
  }
}

class FanoutMatcher implements Matcher {
  protected readonly bindings = new Set<Binding>()

  add(binding: Binding): void {
    this.bindings.add(binding)
  }

  remove(binding: Binding): void {
    this.bindings.delete(binding)
  }

  match(_message: Routable, found: Set<Binding>): void {
    for (const binding of this.bindings) found.add(binding)
  }
}

class TopicMatcher implements Matcher {
  readonly #trie = new TopicTrie<Binding>()

  add(binding: Binding): void {
    this.#trie.add(binding.route, binding)
  }

  remove(binding: Binding): void {
    this.#trie.remove(binding.route, binding)
  }

  match({ route, work }: Routable, found: Set<Binding>): void {
    this.#trie.match(route, found, work)
  }
}

class HeadersMatcher extends FanoutMatcher {
  override match({ headers }: Routable, found: Set<Binding>): void {
    for (const binding of this.bindings) if (matchesHeaders(binding, headers)) found.add(binding)
  }
}

/** If the binding has no headers to compare, `all` matches every message and `any` matches no message. */
export function matchesHeaders(binding: Pick<Binding, 'headers' | 'match' | 'types'>, given: Headers): boolean {
  const { headers = {}, match = 'all', types } = binding
  const isAll = match.startsWith('all')
  const countsX = match.endsWith('-with-x')
  for (const name in headers) {
    if (!countsX && name.startsWith('x-')) continue
    const wanted = headers[name]
    const found = types === undefined ? untypedHeader(given, name) : applicationProperty(given, name)
    const hasType = found?.type === undefined || found.type === (types?.[name] ?? 'string')
    const has = found !== undefined && (wanted === true || (found.text === wanted && hasType))
    if (has !== isAll) return has
  }
  return isAll
}

function untypedHeader(headers: Headers, name: string): Property | undefined {
  return Object.hasOwn(headers, name) ? { text: headers[name] as string, type: undefined } : undefined
}

/**
 * Chooses one binding by weighted rendezvous hashing. Each binding computes a score from the key and its own weight,
 * and the best score wins. All peers choose the same binding, and a new binding takes over only its share of the keys.
 */
class HashMatcher implements Matcher {
  readonly #bindings = new Map<Binding, { seed: number; weight: number }>()

  add(binding: Binding): void {
    // For a temporary queue, `name` is the peer's id, which all queues of that peer share. Hash the entry's name
    // instead, which is different for each queue.
    const seed = hashText(binding.to === 'peer' ? binding.entry : `${binding.to}/${binding.name}`)
    this.#bindings.set(binding, { seed, weight: weightOf(binding.route) ?? 1 })
  }

  remove(binding: Binding): void {
    this.#bindings.delete(binding)
  }

  match({ key, work }: Routable, found: Set<Binding>): void {
    work?.spend(this.#bindings.size + key.length)
    const hash = hashText(key)
    let best: Binding | undefined
    let bestDraw = Number.POSITIVE_INFINITY
    for (const [binding, { seed, weight }] of this.#bindings) {
      const draw = -Math.log((mix(hash ^ seed) + 0.5) / 2 ** 32) / weight
      if (draw >= bestDraw) continue
      best = binding
      bestDraw = draw
    }
    if (best !== undefined) found.add(best)
  }
}

/** Chooses one binding at random. A durable queue is local to every peer, and a temporary queue only to its host. */
class LocalRandomMatcher implements Matcher {
  readonly #chooser: Chooser
  #bindings: Binding[] = []

  constructor(chooser: Chooser) {
    this.#chooser = chooser
  }

  add(binding: Binding): void {
    if (binding.to !== 'peer' || binding.name === this.#chooser.me) this.#bindings.push(binding)
  }

  remove(binding: Binding): void {
    this.#bindings = this.#bindings.filter((each) => each !== binding)
  }

  match(_message: Routable, found: Set<Binding>): void {
    const binding = this.#bindings[Math.floor(this.#chooser.random.float() * this.#bindings.length)]
    if (binding !== undefined) found.add(binding)
  }
}

/** Parses the weight of a consistent-hash binding from its `route`. Returns undefined if the weight is invalid. */
export function weightOf(route: string): number | undefined {
  if (route === '') return 1
  return /^[1-9]\d{0,3}$/.test(route) ? Number(route) : undefined
}
