/** Records what the senders of a linked run were told, and judges what a destination has stored. */

interface Sent {
  readonly flow: string
  readonly value: string
  readonly sender: string
  readonly sentAt: number
  /** The number of times that the sender has started. */
  readonly start: number
  isConfirmed: boolean
}

export interface Expectation {
  /** The mesh that has the destination. */
  readonly mesh: string
  readonly flow: string
  /** If false, the destination has no leader, so it promises neither single copies nor order. */
  readonly isExact: boolean
  /**
   * The order that the source keeps through faults. In a mesh of several peers, subjects keep it only until their
   * sender restarts (G3).
   */
  readonly sourceOrder: 'always' | 'until-restart'
}

type Excuse = (sent: Sent, destination: string) => boolean

export class Ledger {
  readonly #excuses: Excuse[] = []
  /** The messages of each flow and sender, in the order in which they were sent. */
  readonly #flows = new Map<string, Map<string, Sent[]>>()
  /** The latest turn of each sender in each flow. */
  readonly turns = new Map<string, Promise<void>>()
  readonly violations: string[] = []
  /** The confirmed messages that arrived, that were lost with a disk, and that overtook others at their source. */
  readonly counts = { arrived: 0, excused: 0, overtaking: 0 }
  readonly #starts = new Map<string, number>()

  onStart(sender: string): void {
    this.#starts.set(sender, (this.#starts.get(sender) ?? 0) + 1)
  }

  /** Sends the sender's next value. A rejection leaves open whether the message is stored. */
  async send(flow: string, sender: string, now: number, act: (value: string) => Promise<unknown>): Promise<void> {
    const senders = this.#flows.get(flow) ?? new Map<string, Sent[]>()
    const own = senders.get(sender) ?? []
    this.#flows.set(flow, senders.set(sender, own))
    const start = this.#starts.get(sender) ?? 0
    const sent = { flow, value: `${sender} ${own.length}`, sender, sentAt: now, start, isConfirmed: false }
    own.push(sent)
    await act(sent.value)
    sent.isConfirmed = true
  }

  /** A disk that had the only copy of these messages is gone. They may be missing, but must not be stored twice. */
  excuse(isLost: Excuse): void {
    this.#excuses.push(isLost)
  }

  /** Returns the confirmed values that `stored` lacks. */
  missing({ flow, mesh }: Expectation, stored: readonly string[]): string[] {
    const has = new Set(stored)
    const isMissing = (sent: Sent) => !has.has(sent.value) && !this.#excuses.some((isLost) => isLost(sent, mesh))
    return this.#confirmed(flow).flatMap((sent) => (isMissing(sent) ? sent.value : []))
  }

  judge(expectation: Expectation, stored: readonly string[]): void {
    const { flow, mesh, isExact, sourceOrder } = expectation
    const place = `${flow} in ${mesh}`
    const violate = (what: string, values: readonly string[]) => {
      if (values.length > 0)
        this.violations.push(`${place} ${what}: ${values.slice(0, 5).join(', ')} (${values.length})`)
    }
    const known = new Set([...(this.#flows.get(flow)?.values() ?? [])].flat().map(({ value }) => value))
    const places = new Map(stored.map((value, at) => [value, at]))
    const missing = this.missing(expectation, stored)
    const arrived = this.#confirmed(flow).filter(({ value }) => places.has(value))
    this.counts.arrived += arrived.length
    this.counts.excused += this.#confirmed(flow).length - arrived.length - missing.length
    violate('lacks confirmed messages', missing)
    const strange = stored.filter((value) => !known.has(value))
    violate('has messages that nobody sent', strange)
    if (!isExact) return
    const repeated = stored.filter((value, at) => places.get(value) !== at)
    violate('has messages twice', repeated)
    for (const own of Map.groupBy(arrived, ({ sender }) => sender).values()) {
      const placeAt = (at: number) => places.get(own[at]?.value ?? '') ?? -1
      const all = [...own.entries()].filter(([at]) => placeAt(at) < placeAt(at - 1))
      const early = all.flatMap(([at, { value, start }]) =>
        sourceOrder === 'always' || (sourceOrder === 'until-restart' && start === own[at - 1]?.start) ? value : [],
      )
      this.counts.overtaking += all.length - early.length
      violate('has messages before earlier ones of their sender', early)
    }
  }

  #confirmed(flow: string): Sent[] {
    return [...(this.#flows.get(flow)?.values() ?? [])].flat().filter(({ isConfirmed }) => isConfirmed)
  }
}
