/** Notifies the operator when the registry skips or refuses entries, or may have missed deletions. */
import { GrapevineError } from '../../base/errors.ts'
import { limits } from '../../base/limits.ts'
import type { Clock } from '../../base/ports.ts'
import type { PeerId } from '../../base/types.ts'
import { setBounded } from '../../base/wire/maps.ts'
import type { Entry } from './entry.ts'

export interface AlertOptions {
  clock: Clock
  /** Reports that a limit was reached. Call the returned function when the problem ends. */
  onLimit(limit: string, reason: string): () => void
  onSkipped(skipped: { entry: string; author?: PeerId; reason: string }): () => void
}

const advice = 'Delete queues, exchanges, bindings or logs that are not needed.'
const nameShownMax = 300

export class RegistryAlerts {
  readonly #options: AlertOptions
  #endFull: (() => void) | undefined
  #endOverfull: (() => void) | undefined
  #lateToldAt = Number.NEGATIVE_INFINITY
  /** Ends the report of each skipped entry. */
  readonly #skipped = new Map<string, () => void>()

  constructor(options: AlertOptions) {
    this.#options = options
  }

  skipped({ name, author }: { name: string; author?: PeerId }, reason: string): void {
    this.onUsable(name)
    const end = this.#options.onSkipped({ entry: shownName(name), ...(author && { author }), reason })
    setBounded(this.#skipped, name, end, limits.troublesMax)
  }

  onUsable(name: string): void {
    this.#skipped.get(name)?.()
    this.#skipped.delete(name)
  }

  /** Reports that the registry is full, and returns the error to throw to the caller that tried to write. */
  full(name: string): GrapevineError<'RegistryFull'> {
    const { registryEntriesMax: limit, registryBytesMax: limitBytes } = limits
    const state = `registry is full: the cluster can store at most ${limit} settings and bindings, with a total size of ${limitBytes} bytes`
    this.#endFull ??= this.#options.onLimit('registryEntriesMax', `The ${state}. ${advice}`)
    const message = `${shownName(name)} was not saved, because the ${state}. ${advice}`
    return new GrapevineError('RegistryFull', message, { entry: name, limit, limitBytes })
  }

  overfull({ name, author }: Entry): void {
    const reason = `The registry is far beyond its limit, so this peer refuses settings and bindings from other peers, such as ${shownName(name)}, written by ${author}. ${advice}`
    this.#endOverfull ??= this.#options.onLimit('registryOverfillMax', reason)
  }

  onRoom(): void {
    this.#endFull?.()
    this.#endOverfull?.()
    this.#endFull = undefined
    this.#endOverfull = undefined
  }

  stale(from: number, to: number): void {
    const [since, until] = [from, to].map((time) => new Date(time).toISOString())
    const reason = `This peer was offline or was restored from a backup, and the cluster no longer remembers what was deleted between ${since} and ${until}. The peer drops deleted settings and bindings automatically, but it may still store topics and queues that were deleted in that period. Check \`grapevine topic list\` and \`grapevine queue list\`, and delete those topics and queues again.`
    this.#options.onLimit('registryEndedMax', reason)
  }

  /** Reports a live entry that has arrived only now, although it is older than the deletions that we remember. */
  late({ name, author }: Entry): void {
    const now = this.#options.clock.now()
    if (Math.abs(now - this.#lateToldAt) < limits.registryEndedMsMin) return
    this.#lateToldAt = now
    const reason = `A peer that was cut off from the cluster has returned with settings or bindings that are older than all remembered deletions, such as ${shownName(name)}, written by ${author}. These are now in effect. If you had deleted any of them, delete them again.`
    this.#options.onLimit('registryEndedMax', reason)
  }
}

/** Makes a name safe to print on a terminal. The name of a damaged entry can contain any characters. */
function shownName(name: string): string {
  return name.slice(0, nameShownMax).replace(/\p{C}/gu, '?')
}
