/** Tells a client's pattern consumers about new and deleted topics, so that they need not poll for them. */
import { limits } from '../../base/limits.ts'
import { crc32c } from '../../base/wire/block.ts'
import { NamePattern, patternWork } from '../../base/wire/name-pattern.ts'
import type { Long } from '../../base/wire/pulsar-fields.ts'
import type { Work } from '../../base/wire/work.ts'
import type { Timer } from '../contract.ts'
import { fail } from './errors.ts'
import type { Command } from './frames.ts'
import { coreNamespaceOf, splitPartition } from './names.ts'
import type { Session } from './session.ts'

interface Watcher {
  readonly namespace: string
  readonly pattern: NamePattern
  /** The topics that the client knows. Undefined until the client has its response. */
  known?: ReadonlySet<string>
}

const scheme = 'persistent://'

/** `watch` and `unwatch` handle the commands of the same name. */
export class Watchers {
  readonly #session: Session
  readonly #watchers = new Map<Long, Watcher>()
  #stopListening: (() => void) | undefined
  #timer: Timer | undefined
  #updatedAt = Number.NEGATIVE_INFINITY

  constructor(session: Session) {
    this.#session = session
  }

  /** After an error, the client polls instead. */
  async watch({ requestId, watcherId, ...request }: Command<'watch'>): Promise<void> {
    const { topics, send } = this.#session
    if (this.#watchers.size >= limits.pulsarWatchersMax)
      fail('NotAllowedError', `a connection can watch ${limits.pulsarWatchersMax} patterns`)
    const watcher: Watcher = { namespace: coreNamespaceOf(request.namespace), pattern: patternOf(request.pattern) }
    this.#watchers.set(watcherId, watcher)
    this.#stopListening ??= topics.onChange(watcher.namespace, () => this.#updateSoon())
    try {
      await topics.requireNamespace(watcher.namespace)
      const matching = this.#matching(watcher, newWork())
      watcher.known = new Set(matching)
      send('watchResponse', { requestId, watcherId, topics: matching, hash: hashOf(matching) })
    } catch (error) {
      this.#watchers.delete(watcherId)
      throw error
    }
  }

  unwatch({ requestId, watcherId }: Command<'unwatch'>): void {
    this.#watchers.delete(watcherId)
    this.#session.send('success', { requestId })
  }

  close(): void {
    this.#watchers.clear()
    this.#stopListening?.()
    this.#timer?.cancel()
  }

  #updateSoon(): void {
    const { clock } = this.#session.broker
    const waitMs = Math.min(limits.pulsarWatchMs, this.#updatedAt + limits.pulsarWatchMs - clock.now())
    this.#timer ??= clock.after(Math.max(0, waitMs), () => {
      this.#timer = undefined
      this.#updatedAt = clock.now()
      try {
        const work = newWork()
        for (const [watcherId, watcher] of this.#watchers) this.#update(watcherId, watcher, work)
      } catch (error) {
        // The user has lost the namespace, or the patterns take too long. The client connects again.
        this.#session.client.force(Object(error).message)
      }
    })
  }

  #update(watcherId: Long, watcher: Watcher, work: Work): void {
    const { known } = watcher
    if (known === undefined) return
    const matching = this.#matching(watcher, work)
    const current = new Set(matching)
    const added = matching.filter((name) => !known.has(name))
    const deleted = [...known].filter((name) => !current.has(name))
    watcher.known = current
    if (added.length + deleted.length > 0)
      this.#session.send('watchUpdate', { watcherId, added, deleted, hash: hashOf(matching) })
  }

  /** A partition matches if its topic does. */
  #matching({ namespace, pattern }: Watcher, work: Work): string[] {
    const matches = (name: string) => pattern.matches((splitPartition(name)?.base ?? name).slice(scheme.length), work)
    return this.#session.topics.known(namespace).filter((name) => name.startsWith(scheme) && matches(name))
  }
}

function newWork(): Work {
  return patternWork((why) => fail('NotAllowedError', why))
}

/** As in Pulsar, a pattern must match the whole name, and its scheme is ignored. */
function patternOf(text: string): NamePattern {
  try {
    return new NamePattern(`^(?:${text.replace(/^.*?:\/\//, '')})$`)
  } catch (error) {
    return fail('NotAllowedError', `the pattern cannot be watched: ${Object(error).message}`)
  }
}

function hashOf(topics: readonly string[]): string {
  return crc32c(Buffer.from(topics.toSorted().join(',')))
    .toString(16)
    .padStart(8, '0')
}
